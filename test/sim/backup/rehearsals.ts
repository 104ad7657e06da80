// A run has one disaster, but any of its restore points could have been the last. So the bucket is remembered as it was
// at each point, and some of those are rehearsed in a simulation of their own.

import type { RestorePoint } from '../../../broker/tiering/points/snapshot-store.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { shuffled } from '../cluster/faults.ts'
import { FaultyCluster } from '../faulty-cluster.ts'
import { asRehearsal } from '../tiered/bucket-audit.ts'
import type { BackupStage, BackupWorkload } from './workload.ts'

interface Moment {
  readonly point: RestorePoint
  readonly objects: ReadonlyMap<string, Uint8Array>
  /** Points of each kind take another path through the restore. */
  readonly kind: 'partial' | 'committing' | 'aborting' | 'plain'
  newestUntilMs: number
}

export class Rehearsals {
  readonly #moments: Moment[] = []
  readonly #cluster: FaultyCluster
  readonly #workloads: readonly BackupWorkload[]
  readonly #properties: Readonly<Record<string, string>>

  /** Remembers the points whose last complete barrier begins after this call. */
  constructor(
    { cluster, audit }: BackupStage,
    workloads: readonly BackupWorkload[],
    properties: Record<string, string>,
  ) {
    this.#cluster = cluster
    this.#workloads = workloads
    this.#properties = { ...properties, 'milena.remote.read.only': 'true' }
    const { clock } = cluster.clientHost
    const startMs = clock.now()
    audit.onPoint = (point, { partitions }) => {
      const last = this.#moments.at(-1)
      if (last !== undefined) last.newestUntilMs = Math.min(last.newestUntilMs, clock.now())
      // After a write whose response was lost, a partial point goes back to the complete barrier before that write.
      if ((point.completeMs ?? 0) <= startMs) return
      const open = Object.values(partitions).filter((one) => one.hasOpenTransaction)
      const ending = open.some((one) => one.commits) ? 'committing' : 'aborting'
      const kind = point.completeMs !== point.timeMs ? 'partial' : open.length > 0 ? ending : 'plain'
      const objects = new Map(cluster.simulation.bucket.objects)
      this.#moments.push({ point, kind, objects, newestUntilMs: Number.POSITIVE_INFINITY })
    }
  }

  momentOf(id: string): Moment | undefined {
    return this.#moments.findLast(({ point }) => point.id === id)
  }

  /** Rehearses up to `count` points of each of up to `kindCount` kinds, and returns how many. */
  async sample(count: number, kindCount?: number): Promise<Record<string, number>> {
    const { random, seed, nowMs } = this.#cluster.simulation
    const counts: Record<string, number> = {}
    const kinds = [...Map.groupBy(shuffled(this.#moments, random), (moment) => moment.kind)]
    for (const [kind, moments] of kinds.slice(0, kindCount)) {
      // Of the partial points in a row, the last differs most from the complete one before them.
      const isFollowed = (one: Moment) => this.#moments[this.#moments.indexOf(one) + 1]?.kind === 'partial'
      if (kind === 'partial') moments.sort((a, b) => Number(isFollowed(a)) - Number(isFollowed(b)))
      for (const moment of moments.slice(0, count)) {
        const simulation = simulate(seed + 1)
        simulation.maxEventCount = this.#cluster.simulation.maxEventCount
        await simulation.run(nowMs)
        for (const [key, bytes] of moment.objects) simulation.bucket.objects.set(key, bytes)
        await this.rehearse(moment, simulation)
      }
      counts[`${kind}Points`] = Math.min(count, moments.length)
    }
    return counts
  }

  /** By default beside the live cluster. */
  async rehearse(moment: Moment, simulation = this.#cluster.simulation): Promise<void> {
    const { point, kind } = moment
    const newestUntilMs = Math.min(moment.newestUntilMs, this.#cluster.clientHost.clock.now())
    const properties = { ...this.#properties, 'milena.remote.restore.point': point.id }
    const cluster = new Rehearsal(properties, simulation.seed, { simulation, prefix: 'rehearsal' })
    try {
      await asRehearsal(() => cluster.startAll([1]))
      for (const workload of this.#workloads) await workload.verify({ cluster, point, newestUntilMs })
    } catch (cause) {
      for (const line of cluster.log()) this.#cluster.note(line)
      throw new Error(`the rehearsal of the ${kind} point ${point.id}: ${cause}`, { cause })
    }
    cluster.takeDown(1, 'kill')
  }
}

/** Its clients have a machine of their own, because they must not remember its leader epochs in the live cluster. */
class Rehearsal extends FaultyCluster {
  override node(id: number) {
    return this.simulation.node(this.machine(id), { disk: this.diskOptions, cluster: 'rehearsal' })
  }

  override get clientHost() {
    return this.simulation.node('inspector').host
  }
}
