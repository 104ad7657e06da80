// The values that the schemas of this API share. The console imports the types of the files named schemas.ts, so these
// import nothing that needs Node.js.

import { type TSchema, Type } from 'typebox'
import { matching } from '../../http/route.ts'

export const nullable = <Schema extends TSchema>(schema: Schema) => Type.Union([schema, Type.Null()])
/** An offset or another 64-bit number, as text, because JSON parsers round beyond 2^53. */
export const Decimal = Type.String({ ...matching('^\\d{1,18}$', 'must be a whole number of up to 18 digits') })
