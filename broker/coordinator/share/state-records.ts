// Makes the records of `__share_group_state`. A snapshot that is too large for one record is written in parts:
//
//   snapshot, with the first batches │ update │ … │ update, with the last batches
//   tag 10001: the end offset                       tag 10001, empty
//
// Kafka skips the tags, and arrives at the same state after the last part.

import type { ShareSnapshotKey } from '../../../protocol/messages/share-state/share-partitions.ts'
import type { ShareRecordInput } from '../../../protocol/messages/share-state/share-records.ts'
import type { StateBatch } from '../../../protocol/share-record-state.ts'
import { type Tagged, tagRemovals } from '../../../protocol/share-removals.ts'
import { hasOffsets, type ShareState, UNKNOWN_EPOCH } from './share-state.ts'
import { fromBatch, maxEncodedSize } from './state-batch-format.ts'

const PARTS_TAG = 10_001
const END_OFFSET_SIZE = 8
/** Half of the default of message.max.bytes. */
const MAX_PART_SIZE = 512 * 1024

export function nextSnapshot(state: ShareState, now: number): ShareState {
  return { ...state, snapshotEpoch: state.snapshotEpoch + 1, writeTimestamp: now }
}

export function snapshotRecords(key: ShareSnapshotKey, state: ShareState): ShareRecordInput[] {
  const [first, ...rest] = partsOf(state.batches)
  if (rest.length === 0) return [snapshotRecord(key, state, first!, {})]
  const bytes = Buffer.alloc(END_OFFSET_SIZE)
  bytes.writeBigInt64BE(BigInt(state.batches.at(-1)!.lastOffset + 1))
  const last = { unknownTaggedFields: [{ tag: PARTS_TAG, bytes: new Uint8Array(0) }] }
  return [
    snapshotRecord(key, state, first!, { unknownTaggedFields: [{ tag: PARTS_TAG, bytes }] }),
    ...rest.map((part, index) => updateRecord(key, state, part, index === rest.length - 1 ? last : {})),
  ]
}

export function updateRecords(
  key: ShareSnapshotKey,
  state: ShareState,
  batches: readonly StateBatch[],
): ShareRecordInput[] {
  return partsOf(batches).map((part) => updateRecord(key, state, part, {}))
}

/** The offset after the last batch of a snapshot that has further parts; null if the snapshot is whole. */
export function partedSnapshotEnd({ unknownTaggedFields }: Tagged): number | null {
  const bytes = unknownTaggedFields?.find(({ tag }) => tag === PARTS_TAG)?.bytes
  return bytes?.length === END_OFFSET_SIZE ? Number(Buffer.from(bytes).readBigInt64BE()) : null
}

export function endsSnapshot({ unknownTaggedFields }: Tagged): boolean {
  return unknownTaggedFields?.some(({ tag }) => tag === PARTS_TAG) === true
}

/** There is at least one part. */
function partsOf(batches: readonly StateBatch[]): StateBatch[][] {
  const parts: StateBatch[][] = [[]]
  let size = 0
  for (const batch of batches) {
    if (size > MAX_PART_SIZE) {
      parts.push([])
      size = 0
    }
    parts.at(-1)!.push(batch)
    size += maxEncodedSize(batch)
  }
  return parts
}

function snapshotRecord(
  key: ShareSnapshotKey,
  state: ShareState,
  batches: readonly StateBatch[],
  tags: Tagged,
): ShareRecordInput {
  return {
    type: 'ShareSnapshot',
    version: 0,
    key,
    value: {
      snapshotEpoch: state.snapshotEpoch,
      stateEpoch: state.stateEpoch,
      leaderEpoch: state.leaderEpoch,
      startOffset: BigInt(state.startOffset),
      createTimestamp: BigInt(state.createTimestamp),
      writeTimestamp: BigInt(state.writeTimestamp),
      stateBatches: batches.map(fromBatch),
      offsetsEpoch: hasOffsets(state) ? state.offsetsEpoch : UNKNOWN_EPOCH,
      deliveryCompleteCount: state.deliveryCompleteCount,
      ...tagRemovals(state.removals, tags),
    },
  }
}

function updateRecord(
  key: ShareSnapshotKey,
  state: ShareState,
  batches: readonly StateBatch[],
  tags: Tagged,
): ShareRecordInput {
  return {
    type: 'ShareUpdate',
    version: 0,
    key,
    value: {
      snapshotEpoch: state.snapshotEpoch,
      leaderEpoch: state.leaderEpoch,
      startOffset: BigInt(state.startOffset),
      stateBatches: batches.map(fromBatch),
      deliveryCompleteCount: state.deliveryCompleteCount,
      ...tagRemovals(state.removals, tags),
    },
  }
}

export function deletionRecord(key: ShareSnapshotKey): ShareRecordInput {
  return { type: 'ShareSnapshot', key, value: null }
}
