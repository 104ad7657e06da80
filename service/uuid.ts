// The ids of queues, groups, messages, keys, instances and tasks.

import type { Random } from '../host/host.ts'

/** A version 4 UUID in the usual form, with hyphens. */
export function newUuid(random: Random): string {
  const bytes = random.fill(new Uint8Array(16))
  bytes[6] = (bytes[6]! & 0x0f) | 0x40
  bytes[8] = (bytes[8]! & 0x3f) | 0x80
  return Buffer.from(bytes)
    .toString('hex')
    .replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}
