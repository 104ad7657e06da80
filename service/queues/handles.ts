// The handle of a received message: its lock and its subscription, which let any node acknowledge it. A MAC covers
// them, because a new leader trusts a lock that it has never seen.
//
//   base64url( MAC, 16 bytes │ JSON array of the fields )
//
// In a response, consecutive messages with the same lock share one MAC. Their fields end with their number, and each
// handle has a suffix with its place among them: a dot and three digits, which are written twice, so that a damaged
// handle does not stand for its neighbour.

import { createHmac, createSecretKey, type KeyObject, timingSafeEqual } from 'node:crypto'
import type { MessageLock, Subscription } from '../../broker/delivery/sessionless/calls.ts'

/** The purpose of the MAC key. Another layout needs another purpose. */
export const HANDLE_KEY = 'queue-handle-1'
const MAC_SIZE = 16
const ROOM_FOR_MAC = ' '.repeat(MAC_SIZE)
const expectedMac = Buffer.alloc(MAC_SIZE)

const MAX_SHARING = 500
const SUFFIXES = Array.from({ length: MAX_SHARING }, (_, place) => `.${String(place).padStart(3, '0').repeat(2)}`)
const PLACES = new Map(SUFFIXES.map((suffix, place) => [suffix, place]))
const SUFFIX_LENGTH = SUFFIXES[0]!.length

type Fields = [string, string, number, number, string, number, number, number, (number | undefined)?, number?]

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
  count = 1,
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
  if (count > 1) fields.push(count)
  const bytes = Buffer.from(ROOM_FOR_MAC + JSON.stringify(fields))
  writeMac(key, bytes.subarray(MAC_SIZE), bytes)
  const text = bytes.toString('base64url')
  recent[slotOf(text)] = { key, text, fields }
  return text
}

/** One handle for each lock. */
export function encodeSharingHandles(
  key: Uint8Array,
  subscription: Subscription,
  locks: readonly MessageLock[],
  lockDurationMs?: number,
): string[] {
  const handles: string[] = []
  while (handles.length < locks.length) {
    const start = handles.length
    let count = 1
    while (count < MAX_SHARING && isFollowedBy(locks[start + count - 1]!, locks[start + count])) count++
    const shared = encodeHandle(key, subscription, locks[start]!, lockDurationMs, count)
    for (let place = 0; place < count; place++) handles.push(count === 1 ? shared : shared + SUFFIXES[place])
  }
  return handles
}

const isFollowedBy = (lock: MessageLock, next: MessageLock | undefined): boolean =>
  next?.offset === lock.offset + 1 &&
  next.partition === lock.partition &&
  next.memberId === lock.memberId &&
  next.stateEpoch === lock.stateEpoch &&
  next.leaderEpoch === lock.leaderEpoch &&
  next.expiresAtMs === lock.expiresAtMs

/** null unless this cluster has issued the handle. */
export const decodeHandle = (key: Uint8Array, text: string): Handle | null => decodeHandles([key], [text])[0]!

/** As `decodeHandle`, with any of the keys. A MAC that neighbouring handles share is checked once. */
export function decodeHandles(keys: readonly Uint8Array[], texts: readonly string[]): (Handle | null)[] {
  let signed: string | null = null
  let fields: Fields | null = null
  return texts.map((text) => {
    const place = PLACES.get(text.slice(-SUFFIX_LENGTH))
    const own = place === undefined ? text : text.slice(0, -SUFFIX_LENGTH)
    if (own !== signed) {
      fields = keys.reduce<Fields | null>(
        (found, key) => found ?? takeRecent(key, own) ?? verifiedFields(key, own),
        null,
      )
      signed = own
    }
    const count = fields?.[9] ?? 1
    // A handle that has lost its suffix must not stand for the first message.
    const isWhole = place === undefined ? count === 1 : place < count
    return fields !== null && isWhole ? handleOf(fields, place ?? 0) : null
  })
}

function handleOf(fields: Fields, place: number): Handle {
  const [groupId, topicId, partition, offset, memberId, stateEpoch, leaderEpoch, expiresAtMs, lockDurationMs] = fields
  return {
    subscription: { groupId, topicId },
    lock: { partition, offset: offset + place, memberId, stateEpoch, leaderEpoch, expiresAtMs },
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
