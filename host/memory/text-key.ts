// Strings of any length as keys of a Map or Set.

import { createHash } from 'node:crypto'

/** V8 hashes longer strings by their length alone, so all of one length collide and are compared in full. */
const MAX_HASHED_LENGTH = 16_383
/** Marks a digest; no other key starts with it. */
const MARK = '\u0000'

/** The text, or a digest in its place. */
export function textKey(text: string): string {
  if (text.length <= MAX_HASHED_LENGTH && !text.startsWith(MARK)) return text
  return MARK + createHash('sha256').update(text).digest('base64')
}
