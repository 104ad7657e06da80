// How partition leaders and group coordinators reach the share coordinator of a share partition, on this broker or on
// another. Retries while that coordinator is being created, loaded or moved. Source: PersisterStateManager.

import type { Host } from '../../../host/host.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { ApiName } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { type Tagged, taggedRemovals, tagRemovals } from '../../../protocol/share-removals.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { tagAddressedEpochs } from '../../network/peers/addressed-epochs.ts'
import type { KeyedTopic, PeerRouter, RoutedCall } from '../../network/peers/router.ts'
import { groupCoordinatorEpoch, senderFields } from './sender-epoch.ts'
import { coordinatorKey, type ShareCoordinator, stateError } from './share-coordinator.ts'
import type { ShareKey } from './share-machine.ts'
import {
  type ReadResponse,
  readFailed,
  type StateResponse,
  type StateWrite,
  type SummaryResponse,
  summaryFailed,
} from './share-state-events.ts'
import { fromBatch, toBatch } from './state-batch-format.ts'

export interface ShareStateClientOptions {
  readonly host: Host
  readonly metadata: { readonly image: MetadataImage }
  readonly router: PeerRouter
  readonly topic: KeyedTopic
  readonly coordinator: ShareCoordinator
}

const RETRY_MS = 50
/** How long a share coordinator may take to move and load. No call that depends on one gives up sooner. */
export const COORDINATOR_CHANGE_MS = 10_000
const TRANSIENT: ReadonlySet<number> = new Set([
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
])
const UNAVAILABLE = stateError(ErrorCode.COORDINATOR_NOT_AVAILABLE)
export const DEPOSED = stateError(ErrorCode.NOT_COORDINATOR)
const NO_RESULT = stateError(ErrorCode.UNKNOWN_SERVER_ERROR)

export class ShareStateClient {
  readonly #options: ShareStateClientOptions

  constructor(options: ShareStateClientOptions) {
    this.#options = options
  }

  /** For `initialize` and `delete`. It must be taken before the group's coordinator decides on them. */
  senderEpoch(groupId: string): number {
    return groupCoordinatorEpoch(this.#options.metadata.image, groupId)
  }

  initialize(key: ShareKey, state: { readonly stateEpoch: number; readonly startOffset: number }, senderEpoch: number) {
    return this.#callAsCoordinator(key, senderEpoch, {
      api: 'InitializeShareGroupState',
      local: () => this.#options.coordinator.initialize(key, state),
      request: () => ({
        ...requestOf(key, { stateEpoch: state.stateEpoch, startOffset: BigInt(state.startOffset) }),
        ...this.#fencingFields(key, senderEpoch),
      }),
      result: (response): StateResponse => resultOf(response) ?? NO_RESULT,
      unavailable: () => UNAVAILABLE,
    })
  }

  read(key: ShareKey, leaderEpoch: number): Promise<ReadResponse> {
    return this.#call(key, {
      api: 'ReadShareGroupState',
      local: () => this.#options.coordinator.read(key, leaderEpoch),
      request: () => requestOf(key, { leaderEpoch }),
      result: (response) => {
        const result = resultOf(response)
        if (result === undefined) return readFailed(NO_RESULT)
        const batches = result.stateBatches.map(toBatch)
        return { ...result, startOffset: Number(result.startOffset), batches, removals: taggedRemovals(result) }
      },
      unavailable: () => readFailed(UNAVAILABLE),
    })
  }

  write(key: ShareKey, change: StateWrite): Promise<StateResponse> {
    return this.#call(key, {
      api: 'WriteShareGroupState',
      local: () => this.#options.coordinator.write(key, change),
      request: () => {
        const { batches, startOffset, removals, ...rest } = change
        const stateBatches = batches.map(fromBatch)
        return requestOf(key, { ...rest, startOffset: BigInt(startOffset), stateBatches, ...tagRemovals(removals) })
      },
      result: (response) => resultOf(response) ?? NO_RESULT,
      unavailable: () => UNAVAILABLE,
    })
  }

  summarise(key: ShareKey): Promise<SummaryResponse> {
    return this.#call(key, {
      api: 'ReadShareGroupStateSummary',
      local: () => this.#options.coordinator.summarise(key),
      request: () => requestOf(key, { leaderEpoch: 0 }),
      result: (response) => {
        const result = resultOf(response)
        if (result === undefined) return summaryFailed(NO_RESULT)
        return { ...result, startOffset: Number(result.startOffset), removals: taggedRemovals(result) }
      },
      unavailable: () => summaryFailed(UNAVAILABLE),
    })
  }

  /** A local coordinator keeps state that was initialised after `lastEpoch`; the request has no field for that. */
  delete(key: ShareKey, lastEpoch: number, senderEpoch: number): Promise<StateResponse> {
    return this.#callAsCoordinator(key, senderEpoch, {
      api: 'DeleteShareGroupState',
      local: () => this.#options.coordinator.delete(key, lastEpoch),
      request: () => ({ ...requestOf(key, {}), ...this.#fencingFields(key, senderEpoch) }),
      result: (response) => resultOf(response) ?? NO_RESULT,
      unavailable: () => UNAVAILABLE,
    })
  }

  /** The leader epoch of the partition of `__share_group_state` that has this key. */
  coordinatorEpoch(key: ShareKey): number {
    const { router, topic } = this.#options
    return router.leaderEpochOf(topic.name, topic.partitionOf(coordinatorKey(key)))
  }

  #fencingFields(key: ShareKey, senderEpoch: number): Tagged {
    return tagAddressedEpochs([this.coordinatorEpoch(key)], senderFields(senderEpoch))
  }

  #callAsCoordinator<Name extends ApiName>(key: ShareKey, senderEpoch: number, call: RoutedCall<Name, StateResponse>) {
    return this.#call(key, call, () => (senderEpoch < this.senderEpoch(key.groupId) ? DEPOSED : null))
  }

  /** A write that timed out may take effect all the same; repeating it changes nothing. */
  async #call<Name extends ApiName, Result extends StateResponse>(
    key: ShareKey,
    call: RoutedCall<Name, Result>,
    refusal?: () => Result | null,
  ) {
    const { host, router, topic, coordinator } = this.#options
    const endMs = host.clock.monotonic() + COORDINATOR_CHANGE_MS
    for (;;) {
      const refused = refusal?.()
      if (refused) return refused
      const result = await router.toCoordinator(topic, coordinatorKey(key), call)
      if (!TRANSIENT.has(result.errorCode) || host.clock.monotonic() >= endMs || coordinator.isClosed) return result
      await sleep(host.timers, RETRY_MS)
    }
  }
}

function requestOf<Fields extends object>({ groupId, topicId, partition }: ShareKey, fields: Fields) {
  return { groupId, topics: [{ topicId, partitions: [{ partition, ...fields }] }] }
}

function resultOf<Result>({ results }: { readonly results: readonly { readonly partitions: readonly Result[] }[] }) {
  return results[0]?.partitions[0]
}
