// What happens to the large cluster, event by event. A producer writes during each fault, and every acknowledged record
// is read back after it.

import { strict as assert } from 'node:assert'
import { every } from '../../../host/scheduling/every.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { LATE_SCRUB, withConstants } from '../../harness/constants.ts'
import { Ledger, type Topic } from './ledger.ts'
import { MeteredCluster, type Work } from './metered-cluster.ts'

export interface Setting {
  readonly seed: number
  readonly nodes: number
  readonly partitions: number
  readonly topicSize: number
  /** One of this many partitions gets records. */
  readonly sparseness: number
  readonly hasBackups: boolean
  readonly hasFaults: boolean
}

const PROPERTIES = {
  'min.insync.replicas': '2',
  'leader.imbalance.check.interval.seconds': '1',
  'log.cleaner.backoff.ms': '1000',
  'log.retention.check.interval.ms': '10000',
  'log.initial.task.delay.ms': '5000',
}
const BACKUP_INTERVAL_MS = 5000
const BACKUPS = {
  'remote.log.storage.system.enable': 'true',
  'remote.log.manager.task.interval.ms': String(BACKUP_INTERVAL_MS),
  'milena.remote.url': 'https://store/bucket',
  'milena.backup.enable': 'true',
  'milena.encryption.key': Buffer.alloc(32, 1).toString('base64'),
}
/** Each frequent job runs at least once in this time. */
const IDLE_MS = 10_000
const WRITE_INTERVAL_MS = 200
const WAIT_LIMIT_MS = 300_000
const POLL_MS = 500
const PARTITIONS_PER_CREATION = 1000

export class Scenario {
  readonly cluster: MeteredCluster
  readonly #setting: Setting
  readonly #ledger: Ledger

  constructor(setting: Setting) {
    this.#setting = setting
    this.cluster = new MeteredCluster({ ...PROPERTIES, ...(setting.hasBackups && BACKUPS) }, setting.seed)
    this.#ledger = new Ledger(this.cluster)
  }

  async *events(): AsyncGenerator<[name: string, work: Work]> {
    // The scrub reads idle logs on purpose.
    using _ = withConstants({ ...LATE_SCRUB, ...(this.#setting.hasBackups && { maxAutomaticMoves: 100 }) })
    const { cluster } = this
    await cluster.startAll(Array.from({ length: this.#setting.nodes }, (_, index) => index + 1))
    yield ['creation', await cluster.measure(() => this.#create())]
    await cluster.runUntilSettled(this.#ledger.write())
    await cluster.simulation.run(IDLE_MS)
    yield ['idling', await cluster.measure(() => cluster.simulation.run(IDLE_MS))]
    if (this.#setting.hasFaults) yield* this.#faults()
    if (!this.#setting.hasBackups) return
    yield ['backup', await cluster.measure(() => cluster.simulation.run(4 * BACKUP_INTERVAL_MS))]
    yield ['restore', await cluster.measure(() => this.#restore())]
    await cluster.runUntilSettled(this.#ledger.verify())
  }

  async *#faults(): AsyncGenerator<[name: string, work: Work]> {
    const { cluster } = this
    const broker = () => cluster.nodeIds.findLast((id) => id !== cluster.controllerId)!
    yield ['lost broker', await this.#underLoad(() => this.#lose(broker(), false))]
    yield ['lost controller', await this.#underLoad(() => this.#lose(cluster.controllerId!, false))]
    yield ['rolling restart', await this.#underLoad(() => this.#restartEach())]
    yield ['rebuilt disk', await this.#underLoad(() => this.#lose(broker(), true))]
  }

  async #create(): Promise<void> {
    const { partitions, topicSize, sparseness } = this.#setting
    const topics = Array.from({ length: Math.ceil(partitions / topicSize) }, (_, index) => ({
      name: `topic${index}`,
      numPartitions: Math.min(topicSize, partitions - index * topicSize),
      replicationFactor: 3,
      assignments: [],
      configs: [],
    }))
    while (topics.length > 0) {
      const request = { topics: topics.splice(0, Math.ceil(PARTITIONS_PER_CREATION / topicSize)), timeoutMs: 5000 }
      const response = await this.cluster.runUntilSettled(this.#ledger.send(1, 'CreateTopics', 7, request))
      assert.deepEqual(
        response?.topics.filter(({ errorCode }) => errorCode !== ErrorCode.NONE),
        [],
      )
    }
    for (let place = 0; place < partitions; place += sparseness) {
      const topic = `topic${Math.floor(place / topicSize)}`
      this.#ledger.accounts.push({ topic, index: place % topicSize, acknowledged: new Map() })
    }
    await this.#untilInSync()
  }

  async #underLoad(fault: () => Promise<void>): Promise<Work> {
    const { cluster } = this
    const ledger = this.#ledger
    const writes: Promise<void>[] = []
    const producer = every(cluster.clientHost.timers, WRITE_INTERVAL_MS, () => {
      writes.push(ledger.write([cluster.simulation.random.pick(ledger.accounts)]))
      cluster.watch(writes.at(-1)!)
    })
    const work = await cluster.measure(fault)
    producer.cancel()
    await cluster.runUntilSettled(Promise.all(writes).then(() => ledger.verify()))
    return work
  }

  async #lose(id: number, withDisk: boolean): Promise<void> {
    if (withDisk) this.cluster.wipe(id)
    else this.cluster.takeDown(id, 'crash')
    await this.#until(`is led without node ${id}`, ({ isrNodes }) => !isrNodes.includes(id))
    await this.cluster.startAll([id])
    await this.#untilInSync()
    await this.#untilPreferred()
  }

  async #restartEach(): Promise<void> {
    const { cluster } = this
    for (const id of cluster.nodeIds) {
      cluster.takeDown(id, 'stop')
      await cluster.runUntil(() => cluster.stateOf(id) === 'down')
      await cluster.startAll([id])
      await this.#untilInSync()
    }
    await this.#untilPreferred()
  }

  async #restore(): Promise<void> {
    const { cluster } = this
    for (const id of cluster.nodeIds) cluster.wipe(id)
    cluster.etcd!.kill()
    cluster.etcd!.store.restore()
    cluster.etcd!.start()
    cluster.beginStart(1, {
      'milena.remote.restore': 'true',
      'milena.remote.restore.nodes': String(this.#setting.nodes),
    })
    await cluster.startAll([1])
    await cluster.startAll()
    await this.#untilInSync()
  }

  /** The records are then read from the node that has returned, too. */
  async #untilPreferred(): Promise<void> {
    await this.#until('has its preferred leader', ({ leaderId, replicaNodes }) => leaderId === replicaNodes[0])
  }

  #untilInSync(): Promise<void> {
    return this.#until('has three replicas in sync', ({ isrNodes }) => isrNodes.length === 3)
  }

  async #until(what: string, holds: (partition: Topic['partitions'][number]) => boolean): Promise<void> {
    let count = 0
    const poll = async (): Promise<void> => {
      while (count < this.#setting.partitions) {
        await sleep(this.cluster.clientHost.timers, POLL_MS)
        const topics = (await this.#ledger.describe(null)).filter(({ name }) => name!.startsWith('topic'))
        count = topics.flatMap(({ partitions }) => partitions.filter((one) => one.leaderId >= 0 && holds(one))).length
      }
    }
    this.cluster.watch(poll())
    await this.cluster
      .runUntil(() => count === this.#setting.partitions, WAIT_LIMIT_MS)
      .catch((cause: unknown) => {
        throw new Error(`waiting until each partition ${what}, which is true of ${count}`, { cause })
      })
  }
}
