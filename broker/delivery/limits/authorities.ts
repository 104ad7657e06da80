// The authorities of this broker: one for each limited group of a topic whose partition 0 it leads.

import type { Host } from '../../../host/host.ts'
import { PoolHolder } from '../../../host/memory/memory-pool.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { priorityOfPartition } from '../../../protocol/priorities.ts'
import { startsIds } from '../../../protocol/share-record-state.ts'
import { RESOURCE } from '../../metadata/image.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import type { Partition } from '../../replication/partition.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import type { Subscription } from '../sessionless/calls.ts'
import type { SessionlessPartitions } from '../sessionless/sessionless-partitions.ts'
import type { SharePersister } from '../share/share-partition.ts'
import type { SharePartitions } from '../share/share-partitions.ts'
import { Authority } from './authority.ts'
import { type Answer, DescribeLimits, PermitsChanged, type Report, ReportPermits, refusal } from './calls.ts'
import type { Limits } from './limits.ts'
import { StoredStarts } from './stored-starts.ts'

export interface AuthoritiesOptions {
  readonly host: Host
  readonly metadata: MetadataLoader
  readonly replicas: ReplicaManager
  readonly calls: PrivateCalls
  readonly shareState: SharePersister
  readonly shares: SharePartitions
  readonly sessionless: { readonly partitions: SessionlessPartitions }
}

interface Entry {
  readonly authority: Authority
  readonly groupId: string
  readonly partition: Partition
  readonly leaderEpoch: number
}

const NOTIFY_TIMEOUT_MS = 1000

export class Authorities {
  readonly #options: AuthoritiesOptions
  readonly #entries = new Map<string, Entry>()
  /** The partitions that have lost an authority in this process. */
  readonly #hadAuthority = new WeakSet<Partition>()
  #isClosed = false

  constructor(options: AuthoritiesOptions) {
    this.#options = options
    const { calls, metadata, replicas } = options
    const { partitions } = options.sessionless
    calls.serve(ReportPermits, (report) => this.#receive(report))
    calls.serve(DescribeLimits, (of) => {
      return this.#entries.get(keyOf(of))?.authority.pressure ?? { isLimited: false, limitedKeyCount: 0 }
    })
    // The load may take long, and must not hold up the notifications of other groups.
    calls.serve(PermitsChanged, (of) => {
      const { partition, room } = of
      void partitions.open(of, partition).then((share) => typeof share === 'number' || share.limiter?.onNotified(room))
      return {}
    })
    replicas.onLeaderChange((_topic, index) => index === 0 && this.#dropOutdated())
    metadata.subscribe((_image, { changedConfigs }) => {
      if (changedConfigs.some(({ type }) => type === RESOURCE.group)) this.#dropOutdated()
    })
  }

  close(): void {
    this.#isClosed = true
    for (const key of [...this.#entries.keys()]) this.#drop(key)
  }

  #receive(report: Report): Answer | Promise<Answer> {
    const { metadata, replicas, shares } = this.#options
    const partition = replicas.partitionById(report.topicId, 0)
    if (this.#isClosed || !partition?.isLeader) return refusal(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    const { limits } = shares.settingsOf(report.groupId)
    if (limits?.signature !== report.signature) return refusal(ErrorCode.INVALID_CONFIG)
    // The successor of this sender may not know of this authority yet, and get permits from the one before it.
    const knownEpoch = metadata.image.topics.byId(report.topicId)?.partitions[report.partition]?.leaderEpoch
    if (knownEpoch === undefined || report.leaderEpoch < knownEpoch) return refusal(ErrorCode.FENCED_LEADER_EPOCH)
    const key = keyOf(report)
    if (this.#entries.has(key) && this.#isOutdated(this.#entries.get(key)!)) this.#drop(key)
    const { authority } = this.#entries.getOrInsertComputed(key, () => this.#newEntry(report, partition, limits))
    authority.follow(limits)
    return authority.receive(report)
  }

  #newEntry({ groupId, topicId }: Subscription, partition: Partition, limits: Limits): Entry {
    const { host, metadata, calls, shares, shareState } = this.#options
    const { topic, leaderEpoch } = partition
    const storeKey = (isByKey: boolean) => ({ groupId: startsIds(groupId)[Number(isByKey)]!, topicId, partition: 0 })
    const authority = new Authority(
      {
        host,
        memory: new PoolHolder(shares.memory),
        hasPredecessor: leaderEpoch > 0 || this.#hadAuthority.has(partition),
        partitionCount: () => metadata.image.topics.byId(topicId)?.partitions.length ?? 1,
        priorityOf: (index) => priorityOfPartition(partition.log.config, index),
        storeOf: (isByKey) => new StoredStarts(host.clock, shareState, storeKey(isByKey), leaderEpoch),
        notify: (index, room) => {
          if (this.#isClosed) return
          const request = { groupId, topicId, partition: index, room }
          void calls.toLeader(topic, index, PermitsChanged, request, NOTIFY_TIMEOUT_MS)
        },
        // The next report starts a new authority, which reads what was stored.
        onStoreFailed: (errorCode) => {
          const error = errorName(errorCode)
          host.logger.warn("share: the starts of a group's rate limit cannot be stored", {
            group: groupId,
            topic,
            error,
          })
          host.failures?.repeated('storing deliveries', `rate limits: ${error}`, 0, topic)
          this.#drop(keyOf({ groupId, topicId }))
        },
      },
      limits,
    )
    return { authority, groupId, partition, leaderEpoch }
  }

  #isOutdated({ groupId, partition, leaderEpoch }: Entry): boolean {
    const leads = partition.isLeader && !partition.isClosed && partition.leaderEpoch === leaderEpoch
    return !leads || this.#options.shares.settingsOf(groupId).limits === null
  }

  #dropOutdated(): void {
    for (const [key, entry] of this.#entries) if (this.#isOutdated(entry)) this.#drop(key)
  }

  #drop(key: string): void {
    const { authority, partition } = this.#entries.get(key)!
    this.#entries.delete(key)
    this.#hadAuthority.add(partition)
    authority.close()
  }
}

const keyOf = ({ groupId, topicId }: Subscription): string => `${topicId}:${groupId}`
