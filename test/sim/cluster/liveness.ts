// The liveness checker: while two replicas of a partition are well and connected, a write succeeds within a bound.
// It asks the simulation, and not the brokers, which machines are well.

import { strict as assert } from 'node:assert'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { batchOf } from '../../harness/broker.ts'
import { sendOnce } from '../../harness/send-once.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import { listedVoters } from '../voters/changes.ts'
import { createTopics, type Stage } from './workload.ts'

const WRITE_BOUND_MS = 15_000
export const TOPIC = 'liveness'
export const PARTITION_COUNT = 3
const RETRY_MS = 500

interface Writable {
  readonly index: number
  readonly leaderId: number
  readonly replicaNodes: readonly number[]
  readonly isrNodes: readonly number[]
  readonly wellIds: readonly number[]
}

export class Liveness {
  /** The writes that had to succeed, and did. */
  writeCount = 0
  readonly #cluster: FaultyCluster
  readonly #firstProcesses: ReadonlySet<unknown>
  readonly #isEncrypted: boolean

  private constructor(cluster: FaultyCluster, isEncrypted: boolean) {
    this.#isEncrypted = isEncrypted
    this.#cluster = cluster
    this.#firstProcesses = new Set(cluster.brokers.values())
  }

  static async start(stage: Stage, isEncrypted = false): Promise<Liveness> {
    await createTopics(stage, { [TOPIC]: PARTITION_COUNT })
    return new Liveness(stage.cluster, isEncrypted)
  }

  /** Runs the simulation, with the present faults in force, until each partition that could commit has done so. */
  async check(): Promise<void> {
    const cluster = this.#cluster
    const { simulation } = cluster
    const endMs = simulation.nowMs + WRITE_BOUND_MS
    const written = new Set<number>()
    cluster.note('the liveness check begins')
    for (;;) {
      const due = (await cluster.runUntilSettled(this.#due())).filter(({ index }) => !written.has(index))
      if (due.length === 0) break
      assert.ok(simulation.nowMs < endMs, `no write succeeds in ${WRITE_BOUND_MS} ms: ${JSON.stringify(due)}`)
      for (const partition of due) cluster.watch(this.#write(partition, () => written.add(partition.index)))
      const retryMs = simulation.nowMs + RETRY_MS
      simulation.schedule(RETRY_MS, () => {})
      await cluster.runUntil(() => due.every(({ index }) => written.has(index)) || simulation.nowMs >= retryMs)
    }
    this.writeCount += written.size
  }

  async #write({ index, leaderId }: Writable, onSuccess: () => void): Promise<void> {
    if (leaderId < 0) return
    const records = batchOf(['alive'], { timestamp: this.#cluster.clientHost.clock.now() })
    const topicData = [{ name: TOPIC, partitionData: [{ index, records }] }]
    const response = await sendOnce(this.#cluster, leaderId, 'Produce', 9, {
      acks: -1,
      timeoutMs: WRITE_BOUND_MS,
      topicData,
    })
    if (response?.responses[0]?.partitionResponses[0]?.errorCode === ErrorCode.NONE) onSuccess()
  }

  /** The key of an encrypted topic is in the catalog, so a write may have to wait for that partition too. */
  async #due(): Promise<Writable[]> {
    if (this.#isEncrypted && (await this.#writable(CATALOG_TOPIC)).length === 0) return []
    return await this.#writable(TOPIC)
  }

  /**
   * The partitions with two well replicas that reach each other and the controller, of which one is known to have
   * all committed records. Each is described as one of those replicas sees it.
   */
  async #writable(name: string): Promise<Writable[]> {
    const well = this.#cluster.nodeIds.filter((id) => this.#isWell(id) && this.#haveController([id]))
    const request = { topics: [{ name }], responsePartitionLimit: PARTITION_COUNT, cursor: null }
    const views = await Promise.all(
      well.map((id) => sendOnce(this.#cluster, id, 'DescribeTopicPartitions', 0, request)),
    )
    const found = new Map<number, Writable>()
    for (const [place, view] of views.entries()) {
      for (const partition of view?.topics[0]?.partitions ?? []) {
        const { partitionIndex: index, leaderId, replicaNodes, isrNodes } = partition
        const complete = [...isrNodes, ...(partition.eligibleLeaderReplicas ?? [])]
        // A crashed replica whose disk fails after its restart may be in the ELR, and is awaited all the same.
        const failed = partition.offlineReplicas.filter((id) => complete.includes(id) && this.#failsAfterRestart(id))
        const crashed = [...(partition.lastKnownElr ?? []), ...failed]
        // After a power failure, a restarted replica is known to be complete only by comparison with a second one.
        const isKnownComplete = (id: number, group: readonly number[]) =>
          complete.includes(id) &&
          (crashed.length === 0 || !this.#hasRestarted(id) || group.some((other) => crashed.includes(other)))
        const replicas = replicaNodes.filter((id) => well.includes(id))
        const wellIds = pairsOf(replicas).find(
          (ids) =>
            ids.includes(well[place]!) &&
            ids.some((id) => isKnownComplete(id, ids)) &&
            this.#areConnected(`node${ids[0]}`, `node${ids.at(-1)}`) &&
            this.#haveController(ids),
        )
        if (wellIds !== undefined) found.set(index, { index, leaderId, replicaNodes, isrNodes, wellIds })
      }
    }
    return [...found.values()]
  }

  #hasRestarted(id: number): boolean {
    return !this.#firstProcesses.has(this.#cluster.brokers.get(id))
  }

  #failsAfterRestart(id: number): boolean {
    const cluster = this.#cluster
    const isFailing = cluster.node(id).disk.media.some(({ fault }) => fault !== null)
    return cluster.stateOf(id) === 'running' && this.#hasRestarted(id) && isFailing
  }

  #isWell(id: number): boolean {
    const { isPaused, disk } = this.#cluster.node(id)
    const isDiskWell = disk.media.every(({ fault, options: { capacity, hangs, syncLatencyMs = [0, 0] } }) => {
      return capacity === undefined && hangs === undefined && fault === null && syncLatencyMs[1] <= 300
    })
    return this.#cluster.stateOf(id) === 'running' && !isPaused && isDiskWell
  }

  #areConnected(one: string, other: string): boolean {
    const { network } = this.#cluster.simulation
    return network.resetChance === 0 && network.canConnect(one, other) && network.canConnect(other, one)
  }

  /** A controller on etcd that these nodes do not reach has to give way only if no other node reaches it. */
  #haveController(ids: readonly number[]): boolean {
    const { etcd, controllerId, nodeIds, simulation } = this.#cluster
    const reaching = (machine: string) => ids.filter((id) => this.#areConnected(`node${id}`, machine)).length
    if (this.#cluster.voters !== null) return this.#haveVoters(ids)
    if (etcd === null) return this.#isWell(controllerId!) && reaching(`node${controllerId}`) === ids.length
    const isUp = (member: string) => simulation.node(member).host.isAlive && reaching(member) === ids.length
    if (etcd.unknownOutcomeChance > 0 || etcd.store.isFull || !etcd.members.every(isUp)) return false
    const controller = `node${controllerId}`
    if (controllerId === null || reaching(controller) === ids.length) return true
    const isServed = (id: number) => id !== controllerId && simulation.network.canConnect(`node${id}`, controller)
    return !nodeIds.some((id) => isServed(id) && this.#cluster.stateOf(id) !== 'down')
  }

  /** Most voters are well and reach these nodes and each other, and the others are down or frozen. */
  #haveVoters(ids: readonly number[]): boolean {
    const cluster = this.#cluster
    const voterIds = listedVoters(cluster).map(({ nodeId }) => nodeId)
    const presentIds = voterIds.filter((id) => cluster.stateOf(id) !== 'down' && !cluster.node(id).isPaused)
    const reachesAll = (id: number) =>
      [...presentIds, ...ids].every((other) => this.#areConnected(`node${id}`, `node${other}`))
    return 2 * presentIds.length > voterIds.length && presentIds.every((id) => this.#isWell(id) && reachesAll(id))
  }
}

function pairsOf(ids: readonly number[]): number[][] {
  return ids.flatMap((one, index) => ids.slice(index + 1).map((other) => [one, other]))
}
