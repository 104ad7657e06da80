// The schema of a string with a fixed set of values.

import * as Type from 'typebox'
import { DMS_ERROR } from './failure.ts'
import { failsWith } from './route.ts'

export function oneOf<const Value extends string>(values: readonly Value[], code: number = DMS_ERROR.invalidField) {
  return Type.Unsafe<Value>({ type: 'string', enum: values, ...failsWith(code) })
}
