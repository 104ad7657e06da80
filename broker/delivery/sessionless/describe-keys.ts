// The keys with the largest backlog in one partition of a fair group, as its look-ahead knows them.

import { Heap } from '../../../host/scheduling/heap.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { KEY_HEADER } from '../../../protocol/records/queue-headers.ts'
import { SourceRecords } from '../share/dead-letters/source-records.ts'
import type { FairKey } from '../share/order/fair-key.ts'
import type { FairOrder } from '../share/order/fair-order.ts'
import { NO_KEY } from '../share/order/key-index.ts'
import type { SharePartition } from '../share/share-partition.ts'
import { type KeyBacklogs, MAX_LISTED_KEYS, type Subscription } from './calls.ts'
import type { LeaderContext } from './leader-context.ts'

/** Holds the longest key of a REST send. A Kafka producer's key may be longer, and is cut off. */
const MAX_TEXT_SIZE = 512

export function keysError(errorCode: number): KeyBacklogs {
  return { errorCode, keys: [], isComplete: false }
}

export async function describeKeys(context: LeaderContext, of: Subscription, index: number): Promise<KeyBacklogs> {
  const share = await context.partitions.open(of, index)
  if (typeof share === 'number') return keysError(share)
  share.followLogStart()
  await share.orders?.lookAhead?.catchUp()
  const lookAhead = share.orders?.lookAhead ?? null
  if (lookAhead === null) return keysError(share.errorCode)
  const { order, isComplete } = lookAhead
  const largest = order === null ? [] : largestOf(order)
  await readTexts(
    share,
    largest.map(({ key }) => key),
  )
  const keys = largest.flatMap(({ key: { text }, ...counts }) => (text === null ? [] : { key: text, ...counts }))
  return { errorCode: ErrorCode.NONE, keys, isComplete: isComplete && keys.length === largest.length }
}

function largestOf(order: FairOrder) {
  const heap = new Heap<{ key: FairKey; backlog: number; inFlight: number }>((a, b) => a.backlog < b.backlog)
  let count = 0
  for (const key of order.keys()) {
    const { backlog } = key
    if (key.hash === NO_KEY || (count === MAX_LISTED_KEYS && backlog <= heap.first!.backlog)) continue
    if (count === MAX_LISTED_KEYS) heap.take()
    else count++
    heap.add({ key, backlog, inFlight: key.inFlightCount })
  }
  return Array.from({ length: count }, () => heap.take()!)
}

/** The look-ahead holds only hashes. A key whose record has just been deleted stays without a text. */
async function readTexts({ partition }: SharePartition, keys: readonly FairKey[]): Promise<void> {
  const unread = keys
    .filter(({ text }) => text === null)
    .map((key) => ({ key, firstOffset: key.lastOffset, lastOffset: key.lastOffset }))
    .sort((a, b) => a.firstOffset - b.firstOffset)
  const source = new SourceRecords(partition, unread)
  for (const { key, firstOffset } of unread) {
    if (!source.has(firstOffset)) await source.read(firstOffset)
    const value = source.get(firstOffset)?.headers.findLast((header) => header.key === KEY_HEADER)?.value
    key.text = value ? Uint8Array.from(value.subarray(0, MAX_TEXT_SIZE)) : null
  }
}
