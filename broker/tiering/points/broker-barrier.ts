// One broker's part of a snapshot barrier. Every broker has taken a step before any takes the next:
//
//   positions   read the coordinators' state, and hold back the commit of their later writes
//   records     note the end of each log
//   release     let the coordinators go on, and upload
//
// No position is then ahead of the records. A transaction that is decided after the first step has no marker below the
// barrier, because its markers follow the commit of its decision. Appends to topics never wait.

import type { Timer } from '../../../host/host.ts'
import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { isKafkaInternalTopic, MOVES_TOPIC } from '../../../protocol/internal-topics.ts'
import { partitionKey } from '../../../storage/remote/manifest.ts'
import { packKey } from '../../../storage/remote/packs.ts'
import type { Partition } from '../../replication/partition.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import { messageOf, type TieringContext } from '../context.ts'
import type { Tails } from '../packs/tails.ts'
import type { ReportEncoder } from '../state/reports.ts'
import { pointBudget } from '../state/tables.ts'
import type { TieredLeader } from '../tiered-leader.ts'
import type { BackupUploader } from './backup-uploader.ts'
import { BarrierUpload } from './barrier-upload.ts'
import { BARRIER_STEPS, type BarrierPlan, type BarrierReport, type PartitionReport } from './calls.ts'
import { PartitionBarrier } from './partition-barrier.ts'
import { type BarrierPositions, type Coordinators, readPositions } from './positions.ts'
import { topicDefaultsOf } from './topic-defaults.ts'

/** If the backup coordinator fails between the steps, the barrier is void after this time, and commits go on. */
export const MAX_HOLD_MS = 2000

export interface BrokerParts {
  readonly context: TieringContext
  readonly uploader: BackupUploader
  readonly tails: Tails
  readonly reports: ReportEncoder
  readonly coordinators: Coordinators
  readonly replicas: Pick<ReplicaManager, 'partition' | 'partitionById' | 'partitions'>
  readonly tieredLeaders: ReadonlyMap<Partition, TieredLeader>
}

export class BrokerBarrier {
  readonly #parts: BrokerParts
  readonly #id: string
  readonly #plan: BarrierPlan
  readonly #copied: ReadonlySet<string>
  /** The partitions of the plan that this broker leads. They are selected before anything is held. */
  readonly #planned: readonly Partition[]
  readonly #ending = new AbortController()
  readonly #report = Promise.withResolvers<Uint8Array | null>()
  readonly #releases: (() => void)[] = []
  readonly #barriers: PartitionBarrier[] = []
  readonly #partitions = new Map<string, PartitionReport>()
  #positions: BarrierPositions | null = null
  #stepCount = 0
  #timer: Timer | null = null

  constructor(parts: BrokerParts, id: string, plan: BarrierPlan) {
    this.#parts = parts
    this.#id = id
    this.#plan = plan
    this.#copied = new Set(plan.copied)
    const ids = new Set([...plan.copied, ...plan.tiered])
    this.#planned = [...parts.replicas.partitions()].filter(({ isLeader, topicId }) => isLeader && ids.has(topicId))
  }

  /** The encoded `BarrierReport`, or null if the barrier is void. */
  get report(): Promise<Uint8Array | null> {
    return this.#report.promise
  }

  /** Returns false if the barrier is void. A repeated step changes nothing. */
  advance(step: string): boolean {
    if (step === BARRIER_STEPS[this.#stepCount - 1]) return !this.#ending.signal.aborted
    if (this.#ending.signal.aborted || step !== BARRIER_STEPS[this.#stepCount]) return false
    this.#stepCount++
    if (step === 'positions') this.#holdPositions()
    for (const partition of this.#planned) if (this.#stepOf(partition) === step) this.#barrier(partition)
    if (step === 'release') {
      this.#release()
      void this.#upload()
    }
    return true
  }

  end(): void {
    this.#ending.abort(new Error('its uploads have not caught up'))
    this.#release()
    for (const barrier of this.#barriers) barrier.end()
    this.#report.resolve(null)
  }

  /** The forwarders' progress is a position. The schemas come last, so that they include that of every saved record. */
  #stepOf({ topic }: Partition): (typeof BARRIER_STEPS)[number] {
    if (topic === MOVES_TOPIC) return 'positions'
    return topic === this.#parts.context.config.get('milena.registry.topic') ? 'release' : 'records'
  }

  #holdPositions(): void {
    const { context, coordinators, replicas } = this.#parts
    this.#timer = context.host.timers.after(MAX_HOLD_MS, () => this.end())
    const hold = (topic: string, index: number): void => {
      const partition = replicas.partition(topic, index)
      if (!partition?.leader) return
      this.#releases.push(partition.leader.holdCommits())
      if (isKafkaInternalTopic(topic)) this.#partitions.set(keyOf(partition), { leaderEpoch: partition.leaderEpoch })
    }
    hold(MOVES_TOPIC, 0)
    this.#positions = readPositions(coordinators, hold)
  }

  #barrier(partition: Partition): void {
    if (!partition.isLeader) return
    const { context, uploader, tieredLeaders } = this.#parts
    let problem = 'its uploads have not caught up'
    try {
      const parts = {
        context,
        uploader,
        plan: this.#plan,
        signal: this.#ending.signal,
        isCopied: this.#copied.has(partition.topicId),
      }
      this.#barriers.push(new PartitionBarrier(parts, partition, tieredLeaders.get(partition)))
    } catch (error) {
      problem = messageOf(error)
    }
    this.#partitions.set(keyOf(partition), { leaderEpoch: partition.leaderEpoch, problem })
  }

  #release(): void {
    this.#timer?.cancel()
    for (const release of this.#releases.splice(0)) release()
  }

  async #upload(): Promise<void> {
    const { host, config, metadata } = this.#parts.context
    const { signal } = this.#ending
    const known = { metadataOffset: metadata.image.offset, defaults: topicDefaultsOf(config) }
    const finish = (): void => {
      if (signal.aborted) return
      const report = { ...known, positions: this.#positions!, partitions: this.#partitions, packs: [] }
      this.#report.resolve(pointBudget(host).run(this.#encode(report)))
      this.end()
    }
    this.#timer = host.timers.after(this.#plan.limitMs, finish)
    const upload = new BarrierUpload({ ...this.#parts, plan: this.#plan, signal }, (barrier, outcome) => {
      const { leaderEpoch } = this.#partitions.get(barrier.key)!
      if (!signal.aborted) this.#partitions.set(barrier.key, { leaderEpoch, ...outcome })
      barrier.end()
    })
    await upload.run(this.#barriers)
    finish()
  }

  *#encode(report: BarrierReport): Coroutine<Uint8Array> {
    const { context, tails, reports } = this.#parts
    const { packing } = this.#plan
    const packs = Array.from((yield* tails.usedSizes()).keys(), packKey).sort()
    return yield* reports.encode(this.#id, { ...report, packs }, packing.knownIds[context.config.nodeId])
  }
}

const keyOf = ({ topicId, index }: Partition): string => partitionKey(topicId, index)
