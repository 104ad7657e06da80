// The handle of a received message: its lock and its subscription, which let any node acknowledge it. A MAC covers
// them, because a new leader trusts a lock that it has never seen.
//
//   base64url( MAC, 16 bytes │ JSON array of the fields )

import { createHmac, createSecretKey, type KeyObject, timingSafeEqual } from 'node:crypto'
import type { MessageLock, Subscription } from '../../broker/delivery/sessionless/calls.ts'

/** The purpose of the MAC key. Another layout needs another purpose. */
export const HANDLE_KEY = 'queue-handle-1'
const MAC_SIZE = 16
const ROOM_FOR_MAC = ' '.repeat(MAC_SIZE)
const expectedMac = Buffer.alloc(MAC_SIZE)

/** Release 0.2 neither writes nor reads the last field. */
type Fields = [string, string, number, number, string, number, number, number, (number | undefined)?]

export interface Handle {
  readonly subscription: Subscription
  readonly lock: MessageLock
  /** As the receive chose it. */
  readonly lockDurationMs: number | undefined
}

/**
 * Most handles soon return to the node that has issued them, which then need not compute the MAC again. Two characters
 * of the MAC choose one of 4,096 slots, and a new handle replaces the one that is there.
 */
const recent = new Array<{ key: Uint8Array; text: string; fields: Fields } | undefined>(128 * 128)
const slotOf = (text: string): number => text.charCodeAt(1) * 128 + text.charCodeAt(2)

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
  const bytes = Buffer.from(ROOM_FOR_MAC + JSON.stringify(fields))
  writeMac(key, bytes.subarray(MAC_SIZE), bytes)
  const text = bytes.toString('base64url')
  recent[slotOf(text)] = { key, text, fields }
  return text
}

/** null unless this cluster has issued the handle. */
export function decodeHandle(key: Uint8Array, text: string): Handle | null {
  const fields = takeRecent(key, text) ?? verifiedFields(key, text)
  if (fields === null) return null
  const [groupId, topicId, partition, offset, memberId, stateEpoch, leaderEpoch, expiresAtMs, lockDurationMs] = fields
  return {
    subscription: { groupId, topicId },
    lock: { partition, offset, memberId, stateEpoch, leaderEpoch, expiresAtMs },
    // JSON has null in place of a field that was left out.
    lockDurationMs: lockDurationMs ?? undefined,
  }
}

function takeRecent(key: Uint8Array, text: string): Fields | null {
  const issued = recent[slotOf(text)]
  if (issued?.key !== key) return null
  const [given, expected] = [Buffer.from(text), Buffer.from(issued.text)]
  if (given.length !== expected.length || !timingSafeEqual(given, expected)) return null
  recent[slotOf(text)] = undefined
  return issued.fields
}

function verifiedFields(key: Uint8Array, text: string): Fields | null {
  const bytes = Buffer.from(text, 'base64url')
  // The decoder skips characters that do not belong to its alphabet.
  if (bytes.length <= MAC_SIZE || bytes.toString('base64url') !== text) return null
  const payload = bytes.subarray(MAC_SIZE)
  writeMac(key, payload, expectedMac)
  return timingSafeEqual(bytes.subarray(0, MAC_SIZE), expectedMac) ? JSON.parse(payload.toString()) : null
}

/** In Node 24 an HMAC takes five times as long if its key is given as bytes. */
const keyObjects = new WeakMap<Uint8Array, KeyObject>()

function writeMac(key: Uint8Array, payload: Uint8Array, into: Buffer): void {
  if (!keyObjects.has(key)) keyObjects.set(key, createSecretKey(key))
  // As bytes, each digest would get memory of its own outside the heap.
  into.write(createHmac('sha256', keyObjects.get(key)!).update(payload).digest('binary'), 0, MAC_SIZE, 'binary')
  // The handle then begins with a letter, and never with a hyphen, which a command line would take for an option.
  into[0]! &= 0x7f
}
