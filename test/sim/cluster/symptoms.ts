// What is wrong in a cluster, and which problems would say so. It is found by looking at the simulated machines and by
// writing as a client, never by asking the brokers' checks.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import type { Listed } from '../../harness/problems.ts'
import { sendOnce } from '../../harness/send-once.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import { listedVoters } from '../voters/changes.ts'
import { PARTITION_COUNT, TOPIC } from './liveness.ts'
import { storedBatches, storedSegments } from './stored-logs.ts'

const WRITE_TIMEOUT_MS = 10_000
const ABSENT = /^broker_(down|silent)$/
const UNAVAILABLE = /^(offline_partitions|below_min_isr|partitions_\w+)$/

export interface Symptom {
  readonly kind: 'nodes' | 'voters' | 'bucket' | 'writes' | 'copies'
  readonly text: string
  fits(problem: Listed): boolean
}

/** The first write that a partition has acknowledged, and the replicas that it has now. */
interface Written {
  readonly offset: number
  readonly replicas: readonly number[]
}

const is = ({ name, subjectId }: Listed, names: RegExp, ...ids: readonly (string | number)[]): boolean =>
  names.test(name) && (ids.length === 0 || ids.map(String).includes(subjectId))

export class Symptoms {
  readonly #cluster: FaultyCluster
  readonly #written = new Map<number, Written>()
  /** Both since the last `probe`. */
  readonly #writable = new Set<number>()
  readonly #awake = new Set<number>()

  constructor(cluster: FaultyCluster) {
    this.#cluster = cluster
  }

  /** A starved node is paused at most moments, so only a timer tells it from a frozen one. */
  isUp(id: number): boolean {
    return this.#cluster.stateOf(id) === 'running' && this.#awake.has(id)
  }

  /** The caller runs the simulation for a while before it calls `found`. */
  probe(): void {
    const cluster = this.#cluster
    this.#awake.clear()
    this.#writable.clear()
    for (const id of cluster.nodeIds.filter((one) => cluster.stateOf(one) !== 'down')) {
      cluster.node(id).host.timers.after(1, () => this.#awake.add(id))
      cluster.watch(this.#writeAt(id))
    }
  }

  *found(): Generator<Symptom> {
    const { nodeIds, simulation } = this.#cluster
    for (const id of nodeIds.filter((one) => !this.isUp(one))) {
      yield { kind: 'nodes', text: `node ${id} does not run`, fits: (one) => is(one, ABSENT, id) }
    }
    if (this.#cluster.voters !== null) yield* this.#ofVoters()
    const { refused, unanswered } = simulation.bucket.faults
    if (refused === 1 || unanswered === 1) {
      // The node that keeps the bucket is the catalog's leader, which may be missing or out of reach.
      const fits = (one: Listed) => is(one, /^(bucket_failing|uploads_failing|backups_stopped|broker_silent)$/)
      yield { kind: 'bucket', text: 'the bucket takes nothing', fits }
    }
    for (let index = 0; index < PARTITION_COUNT; index++) yield* this.#ofPartition(index)
  }

  *#ofVoters(): Generator<Symptom> {
    const { members } = this.#cluster.voters!
    const voterIds = listedVoters(this.#cluster).flatMap(({ nodeId, state }) => (state === 'voting' ? nodeId : []))
    const downIds = voterIds.filter((id) => !members.has(id) || !this.#awake.has(id))
    for (const id of downIds) {
      yield { kind: 'voters', text: `voter ${id} does not serve`, fits: (one) => is(one, /^voter_down$/, id) }
    }
    if (this.#cluster.voters!.leaderId !== null && 2 * downIds.length < voterIds.length) return
    yield { kind: 'voters', text: 'the voters have no quorum', fits: (one) => is(one, /^quorum_unavailable$/) }
  }

  *#ofPartition(index: number): Generator<Symptom> {
    // The metadata does not change without a controller, and a silent leader cannot say what it lacks.
    const hidesIt = (one: Listed) => is(one, /^(no_controller|broker_silent)$/)
    if (!this.#writable.has(index)) {
      const fits = (one: Listed) =>
        is(one, UNAVAILABLE, TOPIC) || is(one, /^(broker_unhealthy|disk_unwritable)$/) || hidesIt(one)
      yield { kind: 'writes', text: `no write to ${TOPIC}-${index} succeeds`, fits }
      return
    }
    const { offset, replicas } = this.#written.get(index)!
    for (const id of replicas.filter((one) => !this.#stores(one, index, offset))) {
      const fits = (one: Listed) =>
        is(one, /^(under_replicated|reassignment_waiting|\w+_damaged)$/, TOPIC) ||
        is(one, /^job_failing$/, id) ||
        hidesIt(one)
      yield { kind: 'copies', text: `node ${id} lacks offset ${offset} of ${TOPIC}-${index}`, fits }
    }
  }

  #stores(id: number, partition: number, offset: number): boolean {
    const { disk } = this.#cluster.node(id)
    const segments = storedSegments(disk, { topic: TOPIC, partition })
    return segments.some(({ path }) => storedBatches(disk.bytes(path)).some(({ lastOffset }) => lastOffset >= offset))
  }

  /** Writes to the partitions that the node says it leads. */
  async #writeAt(id: number): Promise<void> {
    const cluster = this.#cluster
    const metadata = await sendOnce(cluster, id, 'Metadata', 12, { topics: [{ name: TOPIC }] })
    const led = metadata?.topics[0]?.partitions.filter(({ leaderId }) => leaderId === id) ?? []
    const writes = led.map(async ({ partitionIndex: index, replicaNodes: replicas }) => {
      const records = batchOf(['alive'], { timestamp: cluster.clientHost.clock.now() })
      const topicData = [{ name: TOPIC, partitionData: [{ index, records }] }]
      const response = await sendOnce(cluster, id, 'Produce', 9, { acks: -1, timeoutMs: WRITE_TIMEOUT_MS, topicData })
      const result = response?.responses[0]?.partitionResponses[0]
      if (result?.errorCode !== ErrorCode.NONE) return
      this.#writable.add(index)
      this.#written.set(index, { offset: this.#written.get(index)?.offset ?? Number(result.baseOffset), replicas })
    })
    await Promise.all(writes)
  }
}
