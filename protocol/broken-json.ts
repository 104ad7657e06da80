// Recognizes text that was meant as JSON and is not. Sent as a string, it would reach a worker without its fields.

import { tryJson } from './json.ts'

/** An object with a name in any quotes or none, or an array that begins with one, a string, or a value and a comma. */
const JSON_START =
  /^\s*(\[\s*)*\{\s*(["'“„\\]|[\w$]+\s*:|$)|^\s*(\[\s*)+(["'“„]|([-\d.]+|NaN|None|null|true|false)\s*,)/i

export const isBrokenJson = (text: string): boolean => JSON_START.test(text) && tryJson(text) === undefined
