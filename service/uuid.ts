// The ids of queues, groups, messages, keys, instances and tasks.

import type { Host, Random } from '../host/host.ts'

const DIGITS = Buffer.from('0123456789abcdef')
/** Where the two digits of each byte go. */
const POSITIONS = [0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34]
const TIME_SIZE = 6

/** Both are reused, because a send needs a UUID for each message. */
const bytes = Buffer.alloc(POSITIONS.length)
const text = Buffer.alloc(36, '-')

/** A version 4 UUID in the usual form, with hyphens. */
export function newUuid(random: Random): string {
  random.fill(bytes)
  return format(4)
}

/** A version 7 UUID. It begins with the time, by which a search finds its message in the log. */
export function newMessageId({ clock, random }: Pick<Host, 'clock' | 'random'>): string {
  random.fill(bytes)
  bytes.writeUIntBE(Math.max(0, Math.floor(clock.now())), 0, TIME_SIZE)
  return format(7)
}

function format(version: number): string {
  bytes[6] = (bytes[6]! & 0x0f) | (version << 4)
  bytes[8] = (bytes[8]! & 0x3f) | 0x80
  for (let index = 0; index < bytes.length; index++) {
    text[POSITIONS[index]!] = DIGITS[bytes[index]! >> 4]!
    text[POSITIONS[index]! + 1] = DIGITS[bytes[index]! & 0x0f]!
  }
  return text.toString('latin1')
}
