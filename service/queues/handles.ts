// The handle of a received message: its lock and its subscription, which let any node acknowledge it. A MAC covers
// them, because a new leader trusts a lock that it has never seen.
//
//   base64url( MAC, 16 bytes │ JSON array of the fields )

import { createHmac, createSecretKey, type KeyObject, timingSafeEqual } from 'node:crypto'
import type { MessageLock, Subscription } from '../../broker/delivery/sessionless/calls.ts'

/** The purpose of the MAC key. Another layout needs another purpose. */
export const HANDLE_KEY = 'queue-handle-1'
const MAC_SIZE = 16

/** Release 898b9a1e neither writes nor reads the last field. */
type Fields = [string, string, number, number, string, number, number, number, (number | undefined)?]

export interface Handle {
  readonly subscription: Subscription
  readonly lock: MessageLock
  /** As the receive chose it. */
  readonly lockDurationMs: number | undefined
}

export function encodeHandle(
  key: Uint8Array,
  { groupId, topicId }: Subscription,
  lock: MessageLock,
  lockDurationMs?: number,
): string {
  const { partition, offset, memberId, stateEpoch, leaderEpoch, expiresAtMs } = lock
  const fields: Fields = [
    groupId,
    topicId,
    partition,
    offset,
    memberId,
    stateEpoch,
    leaderEpoch,
    expiresAtMs,
    lockDurationMs,
  ]
  const payload = Buffer.from(JSON.stringify(fields))
  return Buffer.concat([macOf(key, payload), payload]).toString('base64url')
}

/** null unless this cluster has issued the handle. */
export function decodeHandle(key: Uint8Array, text: string): Handle | null {
  const bytes = Buffer.from(text, 'base64url')
  // The decoder skips characters that do not belong to its alphabet.
  if (bytes.length <= MAC_SIZE || bytes.toString('base64url') !== text) return null
  const payload = bytes.subarray(MAC_SIZE)
  if (!timingSafeEqual(bytes.subarray(0, MAC_SIZE), macOf(key, payload))) return null
  const fields: Fields = JSON.parse(payload.toString())
  const [groupId, topicId, partition, offset, memberId, stateEpoch, leaderEpoch, expiresAtMs, lockDurationMs] = fields
  return {
    subscription: { groupId, topicId },
    lock: { partition, offset, memberId, stateEpoch, leaderEpoch, expiresAtMs },
    // JSON has null in place of a field that was left out.
    lockDurationMs: lockDurationMs ?? undefined,
  }
}

/** In Node 24 an HMAC takes five times as long if its key is given as bytes. */
const keyObjects = new WeakMap<Uint8Array, KeyObject>()

function macOf(key: Uint8Array, payload: Uint8Array): Buffer {
  if (!keyObjects.has(key)) keyObjects.set(key, createSecretKey(key))
  const mac = createHmac('sha256', keyObjects.get(key)!).update(payload).digest().subarray(0, MAC_SIZE)
  // The handle then begins with a letter, and never with a hyphen, which a command line would take for an option.
  mac[0]! &= 0x7f
  return mac
}
