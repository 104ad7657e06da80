// Short ways to parse schemas and to look at what they refuse.

import { parseSchema } from '../../schemas/parse.ts'
import { SchemaError } from '../../schemas/schema.ts'

export const textOf = (value) => (typeof value === 'string' ? value : JSON.stringify(value))
export const hex = (bytes) => Buffer.from(bytes).toString('hex')
export const bytes = (text) => Buffer.from(text.replaceAll(' ', ''), 'hex')

/** A schema, and each reference, is its text or a value to write as JSON. */
export const parser =
  (type) =>
  (schema, { references = {}, stored = false } = {}) => {
    const texts = new Map(Object.entries(references).map(([name, one]) => [name, textOf(one)]))
    return parseSchema({ type, text: textOf(schema), references: texts }, { stored })
  }

/** `reason: message` of the SchemaError that the action throws. */
export async function refusal(action) {
  try {
    await action()
    return 'nothing was refused'
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
    return `${error.reason}: ${error.message}`
  }
}
