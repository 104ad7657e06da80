// The ids of queues, groups, messages, keys, instances and tasks.

import type { Random } from '../host/host.ts'

const DIGITS = Buffer.from('0123456789abcdef')
/** Where the two digits of each byte go. */
const POSITIONS = [0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34]

/** Both are reused, because SQS needs a UUID for each message. */
const bytes = new Uint8Array(POSITIONS.length)
const text = Buffer.alloc(36, '-')

/** A version 4 UUID in the usual form, with hyphens. */
export function newUuid(random: Random): string {
  random.fill(bytes)
  bytes[6] = (bytes[6]! & 0x0f) | 0x40
  bytes[8] = (bytes[8]! & 0x3f) | 0x80
  for (let index = 0; index < bytes.length; index++) {
    text[POSITIONS[index]!] = DIGITS[bytes[index]! >> 4]!
    text[POSITIONS[index]! + 1] = DIGITS[bytes[index]! & 0x0f]!
  }
  return text.toString('latin1')
}
