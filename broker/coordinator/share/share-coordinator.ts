// The share coordinator: keeps the delivery state of share partitions in `__share_group_state`, and responds once the
// records behind a response are committed. Callers reach it through share-state-client.ts, from other brokers by the
// APIs 83 to 87. Source: ShareCoordinatorService.

import type { Host } from '../../../host/host.ts'
import { mapInWindows } from '../../../host/scheduling/in-windows.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { SHARE_TOPIC } from '../../../protocol/internal-topics.ts'
import type { ShareRecordInput } from '../../../protocol/messages/share-state/share-records.ts'
import type { Codec } from '../../../protocol/records/layout.ts'
import { isReservedGroupId, withoutStarts } from '../../../protocol/share-record-state.ts'
import { isSubscriber, owningGroup } from '../../../protocol/subscribers.ts'
import { truncated } from '../../network/clients/client.ts'
import { type LimitedState, nameOfLargest, type StateLimit } from '../../network/clients/state-limit.ts'
import { coordinatorApiError, coordinatorErrorOf } from '../runtime/coordinator-errors.ts'
import type { CoordinatorPartition } from '../runtime/coordinator-partition.ts'
import { ADDS_STATE, CoordinatorRuntime, type RunOptions } from '../runtime/coordinator-runtime.ts'
import type { Reply } from '../runtime/reply.ts'
import { NOTHING } from '../runtime/state-machine.ts'
import type { PartitionEpochs } from './partition-epochs.ts'
import {
  emptyStateSize,
  entrySize,
  type ShareKey,
  ShareMachine,
  type ShareOutcome,
  type ShareStateConfig,
  shareRecordFormat,
} from './share-machine.ts'
import { UNKNOWN_EPOCH } from './share-state.ts'
import {
  changeEpoch,
  deleteState,
  deleteStates,
  failed,
  type InitialState,
  initializeState,
  outdatedEpoch,
  type PartitionCheck,
  type ReadResponse,
  readFailed,
  readState,
  type StateResponse,
  type StateWrite,
  type SummaryResponse,
  summariseState,
  summaryFailed,
  writeState,
} from './share-state-events.ts'

export interface ShareCoordinatorOptions {
  readonly host: Host
  readonly config: ShareStateConfig
  readonly stateLimit: StateLimit
  readonly partitionCount: () => number
  readonly hasPartition: PartitionCheck
  /** Whether a topic that the metadata lacks is known to be deleted. */
  readonly mayDeleteUnknown: () => boolean
  readonly epochs: PartitionEpochs
  readonly firstUnexpired: (key: ShareKey) => Promise<number | undefined>
  readonly writeTimeoutMs: () => number
  readonly compression: () => Codec
}

type Event<T> = (machine: ShareMachine, reply: Reply<T>) => ShareOutcome

export class ShareCoordinator extends CoordinatorRuntime<ShareMachine, ShareRecordInput> {
  readonly #options: ShareCoordinatorOptions
  readonly #states: LimitedState
  #isRefreshing = false
  isClosed = false
  onClose: (() => void) | null = null

  constructor(options: ShareCoordinatorOptions) {
    const { host, config, partitionCount, writeTimeoutMs, compression } = options
    super({
      host,
      topic: SHARE_TOPIC,
      format: shareRecordFormat,
      createMachine: (timers) => new ShareMachine(host, config, timers),
      partitionCount,
      commitTimeoutMs: writeTimeoutMs,
      compression,
    })
    this.#options = options
    const size = () => this.sumOfShards(({ heapSize }) => heapSize)
    this.#states = options.stateLimit.add({ name: 'share partitions', size, largest: () => this.#largestGroup() })
  }

  #largestGroup(): string | null {
    const sizes = new Map<string, number>()
    this.forEachMachine(({ states }) => {
      for (const entry of states.values()) {
        const name = truncated(owningGroup(withoutStarts(entry.key.groupId)))
        sizes.set(name, (sizes.get(name) ?? 0) + entrySize(entry))
      }
    })
    return nameOfLargest('group', sizes)
  }

  override onElected(index: number, partition: CoordinatorPartition): void {
    super.onElected(index, partition)
    // A crash may have happened between a topic's deletion and that of its share state.
    this.shard(index)?.runOnceLoaded((machine) => this.#deleteUnknown(machine))
  }

  onMetadataConfirmed(): void {
    this.runOnAllOnceLoaded((machine) => this.#deleteUnknown(machine))
  }

  #deleteUnknown(machine: ShareMachine): ShareOutcome {
    const { hasPartition, mayDeleteUnknown } = this.#options
    return deleteStates(machine, ({ topicId, partition }) => !hasPartition(topicId, partition) && mayDeleteUnknown())
  }

  /** Deletes the share state of deleted topics. */
  onTopicsDeleted(topicIds: ReadonlySet<string>): void {
    this.runOnAllOnceLoaded((machine) => deleteStates(machine, ({ topicId }) => topicIds.has(topicId)))
  }

  /** The offset below which this state partition can be pruned; null if all of it is needed. */
  firstNeededOffset(index: number): number | null {
    return this.machineOf(index)?.firstNeededOffset() ?? null
  }

  /** undefined unless this state partition is loaded here. The caller must not change it. */
  machineOf(index: number): ShareMachine | undefined {
    return this.shard(index)?.machine
  }

  /** Compares the states that nobody has read since a change of leader with their logs, for `forEachMachine`. */
  async refresh(): Promise<void> {
    if (this.#isRefreshing) return
    const keys: ShareKey[] = []
    this.forEachMachine((machine) => {
      for (const { key } of machine.states.values()) {
        if (outdatedEpoch(machine, key, this.#options.epochs.known(key)) !== null) keys.push(key)
      }
    })
    this.#isRefreshing = true
    await mapInWindows(keys, (key) => this.summarise(key))
    this.#isRefreshing = false
  }

  override close(): void {
    this.isClosed = true
    this.onClose?.()
    super.close()
  }

  async initialize(key: ShareKey, { stateEpoch, startOffset }: InitialState): Promise<StateResponse> {
    if (isReservedGroupId(key.groupId)) return stateError(ErrorCode.INVALID_GROUP_ID)
    const { hasPartition, epochs, firstUnexpired } = this.#options
    const exemptOffset = await firstUnexpired(key)
    const offsetsEpoch = startOffset > 0 ? await epochs.current(key) : UNKNOWN_EPOCH
    const asked = { stateEpoch, startOffset, offsetsEpoch, exemptOffset }
    const event: Event<StateResponse> = (machine, reply) => {
      const refusal = machine.get(key) === undefined ? this.#states.admit(emptyStateSize(key)) : null
      if (refusal !== null) return reply.only(failed(ErrorCode.POLICY_VIOLATION, refusal))
      return initializeState(machine, key, asked, hasPartition, reply)
    }
    return this.#run(key, event, stateError, ADDS_STATE)
  }

  read(key: ShareKey, leaderEpoch: number): Promise<ReadResponse> {
    const { hasPartition } = this.#options
    const event: Event<ReadResponse> = (machine, reply) => {
      // A subscriber of a broadcast group gets its state at its first read.
      const isNew = isSubscriber(key.groupId) && machine.get(key) === undefined
      const refusal = isNew ? this.#states.admit(emptyStateSize(key)) : null
      if (refusal !== null) return reply.only(readFailed(failed(ErrorCode.GROUP_MAX_SIZE_REACHED, refusal)))
      return readState(machine, key, leaderEpoch, hasPartition, reply)
    }
    return this.#runInEpoch(key, leaderEpoch, event, (errorCode) => readFailed(stateError(errorCode)))
  }

  write(key: ShareKey, asked: StateWrite): Promise<StateResponse> {
    const { hasPartition } = this.#options
    const event: Event<StateResponse> = (machine, reply) => writeState(machine, key, asked, hasPartition, reply)
    return this.#run(key, event, stateError, ADDS_STATE)
  }

  summarise(key: ShareKey): Promise<SummaryResponse> {
    const { hasPartition } = this.#options
    const event: Event<SummaryResponse> = (machine, reply) => summariseState(machine, key, hasPartition, reply)
    return this.#runInEpoch(key, this.#options.epochs.known(key), event, (errorCode) =>
      summaryFailed(stateError(errorCode)),
    )
  }

  delete(key: ShareKey, lastEpoch: number): Promise<StateResponse> {
    // A group that was given this id has no state of its own to delete.
    if (isReservedGroupId(key.groupId)) return Promise.resolve({ errorCode: ErrorCode.NONE, errorMessage: null })
    const { hasPartition } = this.#options
    const event: Event<StateResponse> = (machine, reply) => deleteState(machine, key, lastEpoch, hasPartition, reply)
    return this.#run(key, event, stateError)
  }

  /** Runs the event once the state's offsets refer to the log of `leaderEpoch`. Callers retry the error. */
  async #runInEpoch<T extends StateResponse>(
    key: ShareKey,
    leaderEpoch: number,
    event: Event<T>,
    onError: (errorCode: number) => T,
  ): Promise<T> {
    let fromEpoch = null as number | null
    const ifCurrent: Event<T> = (machine, reply) => {
      fromEpoch = outdatedEpoch(machine, key, leaderEpoch)
      if (fromEpoch === null) return event(machine, reply)
      reply.sendError(ErrorCode.COORDINATOR_NOT_AVAILABLE)
      return NOTHING
    }
    const response = await this.#run(key, ifCurrent, onError)
    const change = fromEpoch === null ? null : await this.#options.epochs.change(key, fromEpoch, leaderEpoch)
    if (change === null) return response
    const changed = await this.#run(key, (machine, reply) => changeEpoch(machine, key, change, reply), stateError)
    return changed.errorCode === ErrorCode.NONE ? await this.#run(key, ifCurrent, onError) : onError(changed.errorCode)
  }

  #run<T extends StateResponse>(
    key: ShareKey,
    event: Event<T>,
    onError: (errorCode: number) => T,
    options?: RunOptions,
  ): Promise<T> {
    const index = this.partitionOf(coordinatorKey(key))
    const fail = (errorCode: number) => onError(coordinatorErrorOf(errorCode))
    return this.runAt(index, event, fail, options, (machine) => machine.get(key) !== undefined)
  }
}

/** The FindCoordinator key of a share partition. */
export function coordinatorKey({ groupId, topicId, partition }: ShareKey): string {
  return `${owningGroup(withoutStarts(groupId))}:${topicId}:${partition}`
}

export function isCoordinatorKey(key: string): boolean {
  return /^.+:[A-Za-z0-9_-]{22}:-?\d{1,9}$/s.test(key)
}

export function stateError(errorCode: number): StateResponse {
  return failed(errorCode, coordinatorApiError(errorCode).errorMessage)
}
