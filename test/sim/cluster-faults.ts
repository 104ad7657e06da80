// The faults that a cluster of three brokers is put through. None of them may lose an acknowledged record.

import { strict as assert } from 'node:assert'
import type { Disk } from '../../host/disk.ts'
import { SeededRandom } from '../../host/simulated/random.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { FaultyCluster, PartitionState } from './faulty-cluster.ts'

/** Node 1 holds the only copy of the metadata log, so its disk is never wiped. */
const CONTROLLER_ID = 1

const SEGMENT = /(?<!__cluster_metadata)-\d+\/\d+\.log$/

export const NODES = [1, 2, 3]
/** From less than a round trip to more than the session timeout. */
const PAUSES_MS = [10, 200, 1500, 4000]

/** Short timeouts and intervals, so that faults meet them. The seed varies segment rolls and the journal. */
export function replicatedProperties(seed: number): Record<string, string> {
  const random = new SeededRandom(seed)
  return {
    'min.insync.replicas': '2',
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
    'share.coordinator.state.topic.num.partitions': '1',
    'transaction.abort.timed.out.transaction.cleanup.interval.ms': '500',
    'broker.heartbeat.interval.ms': '300',
    'broker.session.timeout.ms': '1500',
    'replica.lag.time.max.ms': '1000',
    'replica.high.watermark.checkpoint.interval.ms': '700',
    'log.flush.offset.checkpoint.interval.ms': '900',
    // Replicas are compared byte for byte, and each would compact at a time of its own.
    'log.cleaner.backoff.ms': '3600000',
    'log.roll.ms': random.pick(['500', '3600000']),
    'num.replica.fetchers': random.pick(['1', '2']),
    'milena.journal.size': random.pick(['0', '65536', '1048576']),
    'milena.journal.after.syncs': random.pick(['0', '5']),
    'metadata.log.max.record.bytes.between.snapshots': random.pick(['2000', '1000000']),
  }
}

export class ClusterFaults {
  readonly counts = { outages: 0, blackouts: 0, splits: 0, wipes: 0, badDisks: 0, reassignments: 0 }
  readonly #cluster: FaultyCluster
  readonly #random: SeededRandom

  constructor(cluster: FaultyCluster) {
    this.#cluster = cluster
    this.#random = cluster.simulation.random.fork()
  }

  /** Injects a series of faults, calls `check` after each, and recovers from them. */
  async injectSome(check: () => void): Promise<void> {
    const random = this.#random
    const pause = () => this.#cluster.simulation.run(random.pick(PAUSES_MS) * random.fraction())
    await pause()
    for (let left = random.between(3, 8); left > 0; left--) {
      await this.#injectOne()
      await pause()
      this.#repair(0.7)
      await pause()
      check()
    }
    await this.recover()
  }

  async #injectOne(): Promise<void> {
    const faults = [
      () => this.#outage(),
      () => this.#outage(),
      () => this.#outage(),
      () => this.#blackout(),
      () => this.#split(),
      () => this.#split(),
      () => this.#wipe(),
      () => this.#failWrites(),
      () => this.#reassign(),
    ]
    await this.#random.pick(faults)()
  }

  /** Each fault ends with this chance, so that the next one may overlap with it. */
  #repair(chance = 1): void {
    const { nodeIds, simulation } = this.#cluster
    for (const id of nodeIds) {
      if (this.#random.chance(chance)) this.#cluster.beginStart(id)
      for (const other of nodeIds.filter((other) => other > id)) {
        if (!simulation.network.isCut(`node${id}`, `node${other}`) || !this.#random.chance(chance)) continue
        this.#cluster.note(`heal ${id} and ${other}`)
        simulation.network.heal(`node${id}`, `node${other}`)
      }
    }
  }

  /** Ends all faults, and runs until every partition has a leader and all its replicas in sync. */
  async recover(): Promise<PartitionState[]> {
    const cluster = this.#cluster
    this.#repair()
    await cluster.startAll()
    let lagging: PartitionState[] = []
    for (let attempt = 0; attempt < 120; attempt++) {
      await cluster.simulation.run(250)
      const partitions = await cluster.partitions()
      lagging = partitions.filter(({ leaderId, replicas, isr }) => leaderId < 0 || isr.length < replicas.length)
      if (lagging.length === 0) return partitions
    }
    assert.fail(`not in sync 30 seconds after the last fault: ${JSON.stringify(lagging)}`)
  }

  #outage(): void {
    this.counts.outages++
    this.#cluster.takeDown(this.#random.pick(this.#cluster.nodeIds), this.#random.pick(['crash', 'kill', 'stop']))
  }

  /** All nodes lose power, at once or within a few milliseconds. */
  async #blackout(): Promise<void> {
    this.counts.blackouts++
    const spreadMs = this.#random.pick([0, 20])
    for (const id of this.#shuffledNodes()) {
      this.#cluster.takeDown(id, 'crash')
      await this.#cluster.simulation.run(spreadMs * this.#random.fraction())
    }
  }

  /** Cuts a node off from one other node or from both. Clients still reach all of them. */
  #split(): void {
    this.counts.splits++
    const [id, ...others] = this.#shuffledNodes()
    for (const other of others.slice(this.#random.below(2))) {
      this.#cluster.note(`cut ${id} from ${other}`)
      this.#cluster.simulation.network.partition(`node${id}`, `node${other}`)
    }
  }

  /** Some or all writes to segments fail on one node for lack of space, as leader and as follower. */
  async #failWrites(): Promise<void> {
    this.counts.badDisks++
    const random = this.#random
    const id = random.pick(this.#cluster.nodeIds)
    const chance = random.pick([0.05, 0.3, 1])
    this.#cluster.note(`writes fail on node ${id} with chance ${chance}`)
    const { disk } = this.#cluster.node(id)
    disk.fault = (operation, path) =>
      operation === 'write' && SEGMENT.test(path) && random.chance(chance) ? 'full' : null
    await this.#cluster.simulation.run(random.pick(PAUSES_MS) * random.fraction())
    disk.fault = null
  }

  /** Only from a state in which the other replicas have all records. */
  async #wipe(): Promise<void> {
    await this.recover()
    this.counts.wipes++
    const id = this.#random.pick(this.#cluster.nodeIds.filter((id) => id !== CONTROLLER_ID))
    this.#cluster.takeDown(id, 'crash')
    this.#cluster.note(`wipe node ${id}`)
    const { disk } = this.#cluster.node(id).restart()
    removeContents(disk, '/data')
    disk.syncDirectory('/data')
  }

  /** Gives a partition two or three replicas in a new order. Later faults meet the reassignment while it runs. */
  async #reassign(): Promise<void> {
    const cluster = this.#cluster
    if (cluster.stateOf(CONTROLLER_ID) !== 'running') return
    this.counts.reassignments++
    const client = await cluster.connect(CONTROLLER_ID)
    const partitions = await cluster.partitions()
    for (const { topic: name, partition: partitionIndex } of partitions.filter(() => this.#random.chance(0.5))) {
      const replicas = this.#shuffledNodes().slice(this.#random.below(2))
      cluster.note(`reassign ${name}-${partitionIndex} to ${replicas}`)
      const request = { timeoutMs: 10_000, topics: [{ name, partitions: [{ partitionIndex, replicas }] }] }
      const { responses } = await client.request('AlterPartitionReassignments', 0, request)
      const result = responses[0]?.partitions[0]
      // The controller refuses to drop the last replica that has all committed records.
      if (result?.errorMessage?.startsWith('None of the replicas')) continue
      assert.equal(result?.errorCode, ErrorCode.NONE, `the reassignment is accepted: ${result?.errorMessage}`)
    }
    client.close()
  }

  #shuffledNodes(): number[] {
    const left = this.#cluster.nodeIds
    return this.#cluster.nodeIds.flatMap(() => left.splice(this.#random.below(left.length), 1))
  }
}

function removeContents(disk: Disk, directory: string): void {
  for (const { name, isDirectory } of disk.list(directory)) {
    const path = `${directory}/${name}`
    if (isDirectory) {
      removeContents(disk, path)
      disk.removeDirectory(path)
    } else disk.remove(path)
  }
}
