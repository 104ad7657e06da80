// What can be asked of the state of one share partition: initialise, read, write, summarise, delete. Errors are those
// of Kafka's ShareCoordinatorShard; a state has to be initialised before anything else.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { StateBatch } from '../../../protocol/share-record-state.ts'
import { isReservedGroupId, isStartsId, startsIds } from '../../../protocol/share-record-state.ts'
import type { Removals } from '../../../protocol/share-removals.ts'
import { isSubscriber, MAX_SUBSCRIBERS, owningGroup } from '../../../protocol/subscribers.ts'
import type { Reply } from '../runtime/reply.ts'
import type { EpochChange } from './partition-epochs.ts'
import type { ShareKey, ShareMachine, ShareOutcome } from './share-machine.ts'
import { combine, hasOffsets, type ShareState, truncated, UNKNOWN_EPOCH } from './share-state.ts'
import { deletionRecord, nextSnapshot, snapshotRecords, updateRecords } from './state-records.ts'
import { afterReset, afterWrite, ofSubscriber } from './stored-removals.ts'

export interface StateResponse {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export interface ReadResponse extends StateResponse {
  readonly stateEpoch: number
  readonly startOffset: number
  readonly batches: readonly StateBatch[]
  readonly removals?: Removals | undefined
}

export interface SummaryResponse extends StateResponse {
  readonly stateEpoch: number
  readonly leaderEpoch: number
  readonly startOffset: number
  readonly deliveryCompleteCount: number
  /** Its `expiredCount` includes the subscribers of a broadcast group. */
  readonly removals?: Removals | undefined
}

export interface StateWrite {
  readonly stateEpoch: number
  readonly leaderEpoch: number
  readonly startOffset: number
  readonly deliveryCompleteCount: number
  readonly batches: readonly StateBatch[]
  readonly removals?: Removals | undefined
}

export interface InitialState {
  readonly stateEpoch: number
  readonly startOffset: number
  readonly offsetsEpoch?: number
  /** For a queue's group: see first-unexpired.ts. */
  readonly exemptOffset?: number | undefined
}

/** Whether the topic still has the partition. */
export type PartitionCheck = (topicId: string, partition: number) => boolean

/** A larger state gets a snapshot only after as many updates as it has batches, which keeps an update's cost even. */
const LARGE_STATE_BATCHES = 4000
const UNINITIALISED = -1
const DONE: StateResponse = { errorCode: ErrorCode.NONE, errorMessage: null }
const UNKNOWN_PARTITION = failed(
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  'This server does not host this topic-partition.',
)
const FENCED_LEADER = failed(
  ErrorCode.FENCED_LEADER_EPOCH,
  'The leader epoch in the request is older than the epoch on the broker.',
)
const FENCED_STATE = failed(
  ErrorCode.FENCED_STATE_EPOCH,
  'The share coordinator rejected the request because the share-group state epoch did not match.',
)
const TOO_MANY_SUBSCRIBERS = failed(ErrorCode.GROUP_MAX_SIZE_REACHED, `The group has ${MAX_SUBSCRIBERS} subscribers.`)
const NEGATIVE_PARTITION = invalid('The partition id cannot be a negative number.')
const NEGATIVE_LEADER_EPOCH = invalid('The leader epoch cannot be a negative number.')
const NEGATIVE_STATE_EPOCH = invalid('The state epoch cannot be a negative number.')
const UNINITIALISED_WRITE = invalid('Write operation on uninitialized share partition not allowed.')
const UNINITIALISED_READ = invalid('Read operation on uninitialized share partition not allowed.')

export function failed(errorCode: number, errorMessage: string | null): StateResponse {
  return { errorCode, errorMessage }
}

function invalid(message: string): StateResponse {
  return failed(ErrorCode.INVALID_REQUEST, message)
}

export function readFailed(response: StateResponse): ReadResponse {
  return { ...response, stateEpoch: 0, startOffset: 0, batches: [] }
}

export function summaryFailed(response: StateResponse): SummaryResponse {
  return { ...response, stateEpoch: 0, leaderEpoch: 0, startOffset: 0, deliveryCompleteCount: UNINITIALISED }
}

export function initializeState(
  machine: ShareMachine,
  key: ShareKey,
  { stateEpoch, startOffset, offsetsEpoch = UNKNOWN_EPOCH, exemptOffset }: InitialState,
  hasPartition: PartitionCheck,
  reply: Reply<StateResponse>,
): ShareOutcome {
  const state = machine.get(key)
  const fault =
    key.partition < 0
      ? NEGATIVE_PARTITION
      : stateEpoch < 0
        ? NEGATIVE_STATE_EPOCH
        : state !== undefined && state.stateEpoch > stateEpoch
          ? FENCED_STATE
          : !hasPartition(key.topicId, key.partition)
            ? UNKNOWN_PARTITION
            : null
  if (fault !== null) return reply.only(fault)
  // A request that was sent again can arrive after its repetition, and must not undo what was acknowledged since.
  if (state?.stateEpoch === stateEpoch && startOffset <= state.startOffset) return reply.only(DONE)
  const removals = exemptOffset === undefined ? state?.removals : afterReset(state, startOffset, exemptOffset)
  const made = { ...newState(machine, startOffset), stateEpoch, offsetsEpoch, removals }
  return write(reply, [...snapshotRecords(key, made), ...machine.subscribersOf(key).map(deletionRecord)], DONE)
}

function newState({ host }: ShareMachine, startOffset: number): ShareState {
  const now = host.clock.now()
  return {
    snapshotEpoch: 0,
    stateEpoch: 0,
    leaderEpoch: 0,
    offsetsEpoch: UNKNOWN_EPOCH,
    startOffset,
    deliveryCompleteCount: startOffset === UNINITIALISED ? UNINITIALISED : 0,
    createTimestamp: now,
    writeTimestamp: now,
    batches: [],
    updateCount: 0,
    snapshotOffset: -1,
  }
}

/** A new subscriber begins with a copy of its group's state. */
function keyToRead(machine: ShareMachine, key: ShareKey): ShareKey {
  return machine.get(key) === undefined ? { ...key, groupId: owningGroup(key.groupId) } : key
}

/** The epoch of the state's offsets, if they have yet to be compared with the log of `leaderEpoch`; otherwise null. */
export function outdatedEpoch(machine: ShareMachine, key: ShareKey, leaderEpoch: number): number | null {
  const state = machine.get(keyToRead(machine, key))
  if (state === undefined || !hasOffsets(state) || state.offsetsEpoch === UNKNOWN_EPOCH) return null
  // The offsets of a rate limit's window are not those of a log.
  if (isStartsId(key.groupId)) return null
  return state.offsetsEpoch < leaderEpoch && state.leaderEpoch <= leaderEpoch ? state.offsetsEpoch : null
}

/** One record discards the offsets that the log has lost and fences the earlier leader, which could add more. */
export function changeEpoch(
  machine: ShareMachine,
  askedKey: ShareKey,
  { fromEpoch, toEpoch, endOffset }: EpochChange,
  reply: Reply<StateResponse>,
): ShareOutcome {
  const key = keyToRead(machine, askedKey)
  const state = machine.get(key)
  if (state === undefined || outdatedEpoch(machine, key, toEpoch) !== fromEpoch) return reply.only(DONE)
  const next = { ...state, leaderEpoch: toEpoch, offsetsEpoch: toEpoch }
  const kept = truncated(key.groupId, next, endOffset)
  if (kept === null) return writeParts(reply, changeRecords(machine, key, state, next, []), DONE)
  const fields = { group: key.groupId, topicId: key.topicId, partition: key.partition, endOffset }
  machine.host.logger.warn("share: a group's position is set back, because the log has lost records", fields)
  return writeParts(reply, snapshotRecords(key, nextSnapshot(kept, machine.host.clock.now())), DONE)
}

/** Notes the leader's epoch when it is a new one. */
export function readState(
  machine: ShareMachine,
  key: ShareKey,
  leaderEpoch: number,
  hasPartition: PartitionCheck,
  reply: Reply<ReadResponse>,
): ShareOutcome {
  const groupKey = { ...key, groupId: owningGroup(key.groupId) }
  const isNewSubscriber = isSubscriber(key.groupId) && machine.get(key) === undefined
  // No group coordinator initializes the state of a reserved id, so its first read does.
  const isCreated = isReservedGroupId(key.groupId) && machine.get(key) === undefined
  const state = isCreated ? newState(machine, 0) : machine.get(isNewSubscriber ? groupKey : key)
  const fault =
    key.partition < 0
      ? NEGATIVE_PARTITION
      : leaderEpoch < 0
        ? NEGATIVE_LEADER_EPOCH
        : state === undefined
          ? UNINITIALISED_READ
          : Math.max(fencingEpoch(machine, key, state), state.offsetsEpoch) > leaderEpoch
            ? FENCED_LEADER
            : !hasPartition(key.topicId, key.partition)
              ? UNKNOWN_PARTITION
              : null
  if (fault !== null || state === undefined) return reply.only(readFailed(fault ?? UNINITIALISED_READ))
  const { stateEpoch, startOffset, batches } = state
  const removals = isSubscriber(key.groupId) ? ofSubscriber(machine.get(key), machine.get(groupKey)) : state.removals
  // The batches are copied, because later updates change them in place.
  const response = { ...DONE, stateEpoch, startOffset, batches: [...batches], ...(removals && { removals }) }
  if (isNewSubscriber || isCreated) {
    if (machine.subscribersOf(groupKey).length >= MAX_SUBSCRIBERS) return reply.only(readFailed(TOO_MANY_SUBSCRIBERS))
    const copy = nextSnapshot({ ...state, removals, leaderEpoch, offsetsEpoch: leaderEpoch }, machine.host.clock.now())
    return writeParts(reply, snapshotRecords(key, copy), response)
  }
  if (state.leaderEpoch === leaderEpoch) return reply.only(response)
  return writeParts(reply, changeRecords(machine, key, state, { ...state, leaderEpoch }, []), response)
}

export function writeState(
  machine: ShareMachine,
  key: ShareKey,
  asked: StateWrite,
  hasPartition: PartitionCheck,
  reply: Reply<StateResponse>,
): ShareOutcome {
  const state = machine.get(key)
  const fault = writeFault(machine, key, asked, state, hasPartition)
  if (fault !== null || state === undefined) return reply.only(fault ?? UNINITIALISED_WRITE)
  const startOffset = Math.max(asked.startOffset, state.startOffset)
  const deliveryCompleteCount =
    asked.startOffset === state.startOffset
      ? Math.max(asked.deliveryCompleteCount, state.deliveryCompleteCount)
      : asked.startOffset < state.startOffset
        ? state.deliveryCompleteCount
        : asked.deliveryCompleteCount
  const removals = afterWrite(state.removals, asked.removals, startOffset)
  const next = { ...state, startOffset, deliveryCompleteCount, removals }
  return writeParts(reply, changeRecords(machine, key, state, next, asked.batches), DONE)
}

/** A new leader loads only the subscribers that poll it, so the leader epoch of their group fences them too. */
function fencingEpoch(machine: ShareMachine, key: ShareKey, state: ShareState): number {
  const ofGroup = isSubscriber(key.groupId) ? machine.get({ ...key, groupId: owningGroup(key.groupId) }) : undefined
  return Math.max(state.leaderEpoch, (ofGroup ?? state).leaderEpoch)
}

function writeFault(
  machine: ShareMachine,
  key: ShareKey,
  { leaderEpoch, stateEpoch }: StateWrite,
  state: ShareState | undefined,
  hasPartition: PartitionCheck,
): StateResponse | null {
  if (key.partition < 0) return NEGATIVE_PARTITION
  if (leaderEpoch < 0) return NEGATIVE_LEADER_EPOCH
  if (stateEpoch < 0) return NEGATIVE_STATE_EPOCH
  if (state === undefined) return UNINITIALISED_WRITE
  if (fencingEpoch(machine, key, state) > leaderEpoch) return FENCED_LEADER
  if (state.stateEpoch > stateEpoch) return FENCED_STATE
  return hasPartition(key.topicId, key.partition) ? null : UNKNOWN_PARTITION
}

export function summariseState(
  machine: ShareMachine,
  key: ShareKey,
  hasPartition: PartitionCheck,
  reply: Reply<SummaryResponse>,
): ShareOutcome {
  const fault =
    key.partition < 0 ? NEGATIVE_PARTITION : !hasPartition(key.topicId, key.partition) ? UNKNOWN_PARTITION : null
  if (fault !== null) return reply.only(summaryFailed(fault))
  const state = machine.get(key)
  if (state === undefined) return reply.only({ ...summaryFailed(DONE), startOffset: UNINITIALISED })
  const { stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount } = state
  const summary = { ...DONE, stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount }
  if (state.removals === undefined) return reply.only(summary)
  const keys = [key, ...machine.subscribersOf(key)]
  const expiredCount = keys.reduce((count, one) => count + (machine.get(one)?.removals?.expiredCount ?? 0), 0)
  return reply.only({ ...summary, removals: { ...state.removals, expiredCount } })
}

/** State that was initialized with an epoch after `lastEpoch` is kept. */
export function deleteState(
  machine: ShareMachine,
  key: ShareKey,
  lastEpoch: number,
  hasPartition: PartitionCheck,
  reply: Reply<StateResponse>,
): ShareOutcome {
  if (key.partition < 0) return reply.only(NEGATIVE_PARTITION)
  const state = machine.get(key)
  if (state === undefined && !hasPartition(key.topicId, key.partition)) return reply.only(UNKNOWN_PARTITION)
  if (state === undefined || state.stateEpoch > lastEpoch) return reply.only(DONE)
  const windows = startsIds(key.groupId)
    .map((groupId) => ({ ...key, groupId }))
    .filter((one) => machine.get(one) !== undefined)
  return write(reply, [key, ...machine.subscribersOf(key), ...windows].map(deletionRecord), DONE)
}

export function deleteStates(machine: ShareMachine, isGone: (key: ShareKey) => boolean): ShareOutcome {
  const keys = [...machine.states.values()].filter(({ key }) => isGone(key))
  return { records: keys.map(({ key }) => deletionRecord(key)), inPieces: true, refused: () => {} }
}

/** Usually an update record; periodically a full snapshot. */
function changeRecords(
  machine: ShareMachine,
  key: ShareKey,
  state: ShareState,
  next: ShareState,
  batches: readonly StateBatch[],
) {
  const { length } = state.batches
  if (state.updateCount < Math.max(machine.config.updatesPerSnapshot, length > LARGE_STATE_BATCHES ? length : 0)) {
    return updateRecords(key, next, combine([], batches, next.startOffset))
  }
  const whole = { ...next, offsetsEpoch: next.leaderEpoch, batches: combine(state.batches, batches, next.startOffset) }
  return snapshotRecords(key, nextSnapshot(whole, machine.host.clock.now()))
}

function write<T>(reply: Reply<T>, records: ShareOutcome['records'], response: T): ShareOutcome {
  return { records, applied: () => reply.send(response), refused: (errorCode) => reply.sendError(errorCode) }
}

/** For the parts of one snapshot or update, which need not be atomic. */
function writeParts<T>(reply: Reply<T>, records: ShareOutcome['records'], response: T): ShareOutcome {
  return { ...write(reply, records, response), inPieces: records.length > 1 }
}
