// What the routes of keys and of data keys share.

import * as Type from 'typebox'
import { badRequest } from '../../http/failure.ts'
import { failsWith } from '../../http/route.ts'
import { KMS_ERROR } from './errors.ts'

export const pathOf = (action: string): string[] => [`/v1.0/{project_id}/kms/${action}`]

export const KeyId = Type.String({ maxLength: 64, ...failsWith(KMS_ERROR.unknownKey) })

/** The API specifies numbers as strings, and some clients send them as numbers. */
export const Digits = (code: number) =>
  Type.Union([Type.String({ pattern: '^\\d{1,9}$' }), Type.Integer({ minimum: 0 })], failsWith(code))

export function numberWithin(value: string | number, name: string, min: number, max: number, code: number): number {
  const number = Number(value)
  if (number < min || number > max) throw badRequest(code, `${name} must be from ${min} to ${max}.`)
  return number
}

export const auditOfKey = (name: string) => ({
  name,
  resources: ({ body }: { body: { key_id: string } }) => [{ type: 'cmk', id: body.key_id }],
})
