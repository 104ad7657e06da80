// The state machine of one partition of `__share_group_state`: the delivery state of share partitions, by group, topic
// and partition. A snapshot now and then, updates between them; a snapshot without value deletes. Source:
// ShareCoordinatorShard. state-records.ts writes these records.

import type { Host } from '../../../host/host.ts'
import { textSize } from '../../../host/memory/heap-size.ts'
import { type ShareRecordInput, shareRecords } from '../../../protocol/messages/share-state/share-records.ts'
import { Reader } from '../../../protocol/reader.ts'
import { isReservedGroupId, type StateBatch } from '../../../protocol/share-record-state.ts'
import { type Removals, type Tagged, taggedRemovals, unknownBelow } from '../../../protocol/share-removals.ts'
import { isSubscriber, owningGroup, SUBSCRIBER_IDLE_MS } from '../../../protocol/subscribers.ts'
import type { ShardTimers } from '../runtime/shard.ts'
import type { Outcome, RecordFormat, StateMachine } from '../runtime/state-machine.ts'
import { combine, combineInPlace, type ShareState, truncated, UNKNOWN_EPOCH } from './share-state.ts'
import { toBatch } from './state-batch-format.ts'
import { deletionRecord, endsSnapshot, nextSnapshot, partedSnapshotEnd, snapshotRecords } from './state-records.ts'

export type ShareOutcome = Outcome<ShareRecordInput>

export interface ShareKey {
  readonly groupId: string
  readonly topicId: string
  readonly partition: number
}

export interface ShareStateConfig {
  readonly updatesPerSnapshot: number
  /** The age at which a state gets a new snapshot, so that the log before it can be pruned. */
  readonly coldSnapshotIntervalMs: number
}

export const shareRecordFormat: RecordFormat<ShareRecordInput> = {
  baseSequence: 0,
  encode: (record) => shareRecords.encode(record),
  // Decoded values may be views of a reused buffer.
  decode: (key, value) =>
    (shareRecords.decode(new Uint8Array(key), value === null ? null : new Uint8Array(value)) as
      | ShareRecordInput
      | undefined) ?? null,
  describe: (key) => ({ type: key.length < 2 ? 'none' : new Reader(key).int16() }),
}

/** The map key. Unlike the FindCoordinator key, its format is private. */
function keyText({ groupId, topicId, partition }: ShareKey): string {
  return `${topicId}:${partition}:${groupId}`
}

/** A record of Kafka or of an earlier release has none, and leaves the earlier counts in force. */
function replayedRemovals(value: Tagged, earlier: Removals | undefined, startOffset: number): Removals | undefined {
  return taggedRemovals(value) ?? (earlier && unknownBelow(earlier, startOffset))
}

const COLD_TIMER = 'cold'
/** Log records per state. A shorter log is not worth new snapshots. */
const FEW_RECORDS = 2
/** Fewer than a part of a snapshot holds, except with long reasons. */
const BATCHES_PER_RECORD = 500

/**
 * A state without batches, in bytes. It includes what the partition's leader keeps while the group consumes, since
 * leaders are spread over the brokers as coordinators are.
 */
const STATE_SIZE = 4096
const BATCH_SIZE = 96
const ATTEMPT_SIZE = 160

/** The id is in the key and in the key's text, and a subscriber's once more. */
export const emptyStateSize = ({ groupId }: ShareKey): number => STATE_SIZE + 3 * textSize(groupId)

function attemptsSize(batches: readonly StateBatch[]): number {
  let size = 0
  for (const { attempt } of batches) {
    if (attempt !== undefined) size += ATTEMPT_SIZE + textSize(attempt.holderId) + textSize(attempt.reason)
  }
  return size
}

export interface Entry {
  readonly key: ShareKey
  readonly state: ShareState
  /** An update of a large state only adds to this, because a walk would take too long. */
  attemptsSize: number
  /** The batches that have been added since the last walk. Another follows once they outnumber the state's. */
  addedCount: number
}

export const entrySize = (entry: Entry | undefined): number =>
  entry === undefined ? 0 : emptyStateSize(entry.key) + entry.state.batches.length * BATCH_SIZE + entry.attemptsSize

/** A state with no more batches than this is counted exactly at each update. */
const MAX_WALKED_BATCHES = 256

export class ShareMachine implements StateMachine<ShareRecordInput> {
  readonly host: Host
  readonly config: ShareStateConfig
  readonly #timers: ShardTimers<ShareRecordInput>
  readonly states = new Map<string, Entry>()
  /** What `states` takes in the heap, in bytes. */
  heapSize = 0
  /** When each subscriber's state was last changed or loaded, by the key's text. */
  readonly #subscribers = new Map<string, { readonly key: ShareKey; usedAtMs: number }>()
  /** After the last record that was replayed. */
  #endOffset = 0

  constructor(host: Host, config: ShareStateConfig, timers: ShardTimers<ShareRecordInput>) {
    this.host = host
    this.config = config
    this.#timers = timers
  }

  get(key: ShareKey): ShareState | undefined {
    return this.states.get(keyText(key))?.state
  }

  /** The states that are a group's position, which cancellations and the windows of rate limits are not. */
  *groupStates() {
    for (const entry of this.states.values()) if (!isReservedGroupId(entry.key.groupId)) yield entry
  }

  /** The subscribers of a broadcast group in one partition. */
  subscribersOf({ groupId, topicId, partition }: ShareKey): ShareKey[] {
    if (isSubscriber(groupId)) return []
    const keys = Array.from(this.#subscribers.values(), ({ key }) => key)
    return keys.filter(
      (key) => key.partition === partition && key.topicId === topicId && owningGroup(key.groupId) === groupId,
    )
  }

  replay(record: ShareRecordInput, offset: number): void {
    const text = keyText(record.key)
    this.#endOffset = offset + 1
    this.heapSize -= entrySize(this.states.get(text))
    if (record.type === 'ShareSnapshot') this.#replaySnapshot(record, offset)
    else if (record.value !== null) this.#replayUpdate(record.key, record.value)
    this.heapSize += entrySize(this.states.get(text))
  }

  #replaySnapshot(record: Extract<ShareRecordInput, { type: 'ShareSnapshot' }>, offset: number): void {
    const { key, value } = record
    const text = keyText(key)
    if (value === null) {
      this.states.delete(text)
      this.#subscribers.delete(text)
      return
    }
    const before = this.states.get(text)?.state
    if (before === undefined) this.#noteUse(key)
    const startOffset = Number(value.startOffset)
    const batches = value.stateBatches.map(toBatch)
    const endOffset = partedSnapshotEnd(value)
    // A crash can cut off the other parts, so the earlier state stays in force, and needed, until the last of them.
    const earlier =
      endOffset === null || before === undefined ? null : (truncated(key.groupId, before, endOffset) ?? before)
    const kept = earlier === null ? batches : combine(earlier.batches, batches, startOffset)
    this.states.set(text, {
      attemptsSize: attemptsSize(kept),
      addedCount: 0,
      key: { groupId: key.groupId, topicId: key.topicId, partition: key.partition },
      state: {
        snapshotEpoch: value.snapshotEpoch,
        stateEpoch: Math.max(value.stateEpoch, before?.stateEpoch ?? 0),
        leaderEpoch: Math.max(value.leaderEpoch, before?.leaderEpoch ?? 0),
        offsetsEpoch: value.offsetsEpoch ?? UNKNOWN_EPOCH,
        startOffset,
        deliveryCompleteCount: value.deliveryCompleteCount ?? -1,
        createTimestamp: Number(value.createTimestamp),
        writeTimestamp: Number(value.writeTimestamp),
        batches: kept,
        removals: replayedRemovals(value, before?.removals, startOffset),
        updateCount: 0,
        snapshotOffset: earlier?.snapshotOffset ?? offset,
        openSnapshotOffset: offset,
      },
    })
  }

  #replayUpdate(key: ShareKey, value: NonNullable<Extract<ShareRecordInput, { type: 'ShareUpdate' }>['value']>): void {
    const entry = this.states.get(keyText(key))
    // The log may begin after the snapshot of a state that was deleted later.
    if (entry === undefined) return
    const { state } = entry
    const startOffset = Number(value.startOffset)
    if (startOffset !== -1) state.startOffset = startOffset
    if (value.leaderEpoch !== -1) state.leaderEpoch = Math.max(state.leaderEpoch, value.leaderEpoch)
    state.offsetsEpoch = state.leaderEpoch
    state.deliveryCompleteCount = value.deliveryCompleteCount ?? -1
    const batches = value.stateBatches.map(toBatch)
    state.batches = combineInPlace(state.batches, batches, state.startOffset)
    entry.addedCount += batches.length
    if (state.batches.length <= Math.max(MAX_WALKED_BATCHES, entry.addedCount)) {
      entry.attemptsSize = attemptsSize(state.batches)
      entry.addedCount = 0
    } else entry.attemptsSize += attemptsSize(batches)
    state.updateCount++
    if (endsSnapshot(value)) state.snapshotOffset = state.openSnapshotOffset ?? state.snapshotOffset
    const revision = state.removals?.revision
    state.removals = replayedRemovals(value, state.removals, state.startOffset)
    // A subscriber's records expire although it has left.
    if (state.removals?.revision === revision) this.#noteUse(key)
  }

  #noteUse({ groupId, topicId, partition }: ShareKey): void {
    if (!isSubscriber(groupId)) return
    const key = { groupId, topicId, partition }
    this.#subscribers.set(keyText(key), { key, usedAtMs: this.host.clock.monotonic() })
  }

  #idleSubscribers(): ShareRecordInput[] {
    const since = this.host.clock.monotonic() - SUBSCRIBER_IDLE_MS
    return [...this.#subscribers.values()].flatMap(({ key, usedAtMs }) => (usedAtMs < since ? deletionRecord(key) : []))
  }

  /** This log has no transactions. */
  replayMarker(): void {}

  onLoaded(): ShareOutcome[] {
    this.#scheduleCold()
    return []
  }

  /** Records before it are not needed; null: all are. */
  firstNeededOffset(): number | null {
    let first: number | null = null
    for (const { state } of this.states.values()) {
      if (first === null || state.snapshotOffset < first) first = state.snapshotOffset
    }
    return first
  }

  #scheduleCold(): void {
    this.#timers.schedule(COLD_TIMER, this.config.coldSnapshotIntervalMs, () => {
      this.#scheduleCold()
      return { records: [...this.#coldSnapshots(), ...this.#idleSubscribers()], inPieces: true, refused: () => {} }
    })
  }

  /** Without new snapshots, an idle state would prevent pruning the records of all the others. */
  #coldSnapshots(): ShareRecordInput[] {
    const recordCount = this.#endOffset - (this.firstNeededOffset() ?? this.#endOffset)
    let neededCount = 0
    for (const { state } of this.states.values())
      neededCount += 1 + Math.floor(state.batches.length / BATCHES_PER_RECORD)
    if (recordCount <= FEW_RECORDS * neededCount) return []
    const now = this.host.clock.now()
    const cold = [...this.states.values()].filter(
      ({ state }) => now - state.writeTimestamp >= this.config.coldSnapshotIntervalMs,
    )
    return cold.flatMap(({ key, state }) => snapshotRecords(key, nextSnapshot(state, now)))
  }
}
