// Strings of any length as keys of a Map or Set.

import { createHash } from 'node:crypto'

/** V8 hashes longer strings by their length alone, so all of one length collide and are compared in full. */
const MAX_HASHED_LENGTH = 16_383
const MAX_PART_LENGTH = 256
/** Marks a digest; no other key starts with it. */
const MARK = '\u0000'

/** The text, or a digest in its place. */
export function textKey(text: string, maxLength = MAX_HASHED_LENGTH): string {
  if (text.length <= maxLength && !text.startsWith(MARK)) return text
  return MARK + createHash('sha256').update(text).digest('base64')
}

let lastPart = { text: '', key: '' }

/** For a text that many keys contain, each of which holds a copy. Calls in a row with one text compute one digest. */
export function keyPart(text: string): string {
  if (text !== lastPart.text) lastPart = { text, key: textKey(text, MAX_PART_LENGTH) }
  return lastPart.key
}
