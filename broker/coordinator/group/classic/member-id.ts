// Generates the member ids of classic groups in Kafka's format.

import type { Random } from '../../../../host/host.ts'

/** The most characters taken from the client id. A full-length one would not fit into a record or a response. */
const MAX_PREFIX_LENGTH = 10_000

/** `prefix` is the instance id or the client id. A random UUID of version 4 follows it. */
export function newMemberId(random: Random, prefix: string): string {
  const bytes = random.fill(new Uint8Array(16))
  bytes[6] = (bytes[6]! & 0x0f) | 0x40
  bytes[8] = (bytes[8]! & 0x3f) | 0x80
  const hex = Buffer.from(bytes).toString('hex')
  const parts = [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)]
  return `${prefix.slice(0, MAX_PREFIX_LENGTH)}-${parts.join('-')}`
}
