// Runs rounds of calls at the share coordinators for as long as a group of some kind exists. A leader knows only the
// groups that it has loaded, so whatever holds records for all groups has to ask.

import type { Host } from '../../../host/host.ts'
import { Task } from '../../../host/scheduling/task.ts'
import { SHARE_TOPIC } from '../../../protocol/internal-topics.ts'
import type { ShareCoordinator } from '../../coordinator/share/share-coordinator.ts'
import { isKafka } from '../../metadata/features.ts'
import { RESOURCE } from '../../metadata/image.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'

export const INTERVAL_MS = 10_000
export const CALL_TIMEOUT_MS = 2000
export const NO_HOLD = Number.POSITIVE_INFINITY

export interface WatchParts {
  readonly host: Host
  readonly nodeId: number
  readonly metadata: Pick<MetadataLoader, 'image' | 'subscribe'>
  readonly replicas: ReplicaManager
  readonly calls: PrivateCalls
  readonly shareCoordinator: ShareCoordinator
}

interface WatchOptions {
  readonly job: string
  readonly isWatched: (groupId: string, configs: ReadonlyMap<string, string>) => boolean
  /** Resolves to the time until the next round, or to null if none is needed. */
  readonly round: () => Promise<number | null>
}

export class GroupWatch {
  /** The watched groups. While there are none, no coordinator is asked and no record is held. */
  readonly groupIds = new Set<string>()
  readonly task: Task
  readonly #parts: WatchParts

  constructor(parts: WatchParts, { job, isWatched, round }: WatchOptions) {
    const { host, metadata } = parts
    this.#parts = parts
    this.task = new Task(host, round, {
      job,
      retry: { firstMs: INTERVAL_MS, maxMs: INTERVAL_MS },
      log: (error) => host.logger.warn(`share: ${job} has failed`, { error: String(error) }),
    })
    const notice = ({ type, name }: { readonly type: number; readonly name: string }) => {
      if (type !== RESOURCE.group) return
      if (!isWatched(name, metadata.image.configs.of(type, name))) this.groupIds.delete(name)
      else if (this.groupIds.add(name).size === 1) this.task.wake()
    }
    for (const [resource] of metadata.image.configs) notice(resource)
    metadata.subscribe((_image, { changedConfigs }) => {
      for (const resource of changedConfigs) notice(resource)
    })
  }

  /**
   * `ask` makes the call at a broker, about the partitions of `__share_group_state` that it leads. Resolves to the
   * responses, and to the partitions that nobody has answered for. Kafka is not asked.
   */
  async askCoordinators<Response extends { readonly unknown: readonly number[] }>(
    ask: (brokerId: number, indexes: number[]) => Promise<Response | null>,
  ): Promise<{ responses: Response[]; unknown: Set<number | undefined> }> {
    const { topics, brokers } = this.#parts.metadata.image
    const states = topics.byName(SHARE_TOPIC)?.partitions ?? []
    const responses: Response[] = []
    const unknown = new Set<number | undefined>()
    const byLeader = Map.groupBy(states.keys(), (index) => states[index]!.leader)
    const calls = Array.from(byLeader, async ([leaderId, indexes]) => {
      if (isKafka(brokers.get(leaderId))) return
      const response = await ask(leaderId, indexes)
      if (response !== null) responses.push(response)
      for (const index of response?.unknown ?? indexes) unknown.add(index)
    })
    await Promise.all(calls)
    return { responses, unknown }
  }

  /** For the response to such a call: the states in these partitions, and the partitions that are not loaded here. */
  localStates(indexes: readonly number[]) {
    const { shareCoordinator } = this.#parts
    return {
      states: indexes.flatMap((index) => [...(shareCoordinator.machineOf(index)?.groupStates() ?? [])]),
      unknown: indexes.filter((index) => shareCoordinator.machineOf(index) === undefined),
    }
  }
}
