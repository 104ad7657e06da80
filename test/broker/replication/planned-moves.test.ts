// No planned move of a leadership loses a record that was acknowledged with acks=1, although the followers lag.

import t, { type Test } from 'tap'
import { HandOverWait } from '../../../broker/controller/partitions/hand-overs.ts'
import { DIRECTORY } from '../../../broker/metadata/image.ts'
import { PrivateCalls, refusal } from '../../../broker/network/peers/private-calls.ts'
import { PeerClient } from '../../../client/connection/peer-client.ts'
import { every } from '../../../host/scheduling/every.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import { seed } from '../../host/implementations.ts'
import { Balanced } from '../controller/balance/balanced.ts'

const UNCONFIRMED = 'leaderships move without a confirmed hand-over; acks=1 records may be lost'
const PATIENT = { 'milena.stall.timeout.ms': 60_000 }

/** A cluster of four nodes, and a producer that writes to the first leader of a partition until it is refused. */
class Scene {
  readonly cluster: Balanced
  readonly acknowledged: string[] = []
  leaderId = -1

  constructor(cluster: Balanced) {
    this.cluster = cluster
  }

  static async with(replicas: number[], configs = {}, properties = {}): Promise<Scene> {
    const scene = new Scene(await Balanced.with(4, { 'replica.fetch.max.bytes': 1 << 20, ...properties }))
    await scene.cluster.create('t', [replicas], configs)
    await scene.produce(replicas[0]!)
    return scene
  }

  async produce(leaderId: number): Promise<void> {
    const { cluster } = this
    const { timers, clock } = cluster.clientHost
    this.leaderId = leaderId
    await cluster.simulation.run(50)
    every(timers, 100, () => {
      for (const id of [2, 3, 4]) if (id !== this.leaderId) this.delay(id, 95)
    })
    const client = await cluster.connect(this.leaderId)
    let count = 0
    const producing = every(timers, 15, async () => {
      const value = String(count++)
      const partitionData = [{ index: 0, records: batchOf([value], { timestamp: clock.now() }) }]
      const topicData = [{ name: 't', partitionData }]
      const response = await client.send('Produce', 9, { acks: 1, timeoutMs: 30_000, topicData })
      if (response?.responses[0]?.partitionResponses[0]?.errorCode === ErrorCode.NONE) this.acknowledged.push(value)
      else producing.cancel()
    })
    await cluster.simulation.run(250)
  }

  delay(followerId: number, delayMs: number): void {
    this.cluster.simulation.network.delay(`node${this.leaderId}`, `node${followerId}`, delayMs)
  }

  /** A follower fetches again only after its fsync. Returns the function that ends the stall. */
  stall(followerId: number): () => void {
    const { options } = this.cluster.node(followerId).disk
    options.hangs = 'sync'
    return () => delete options.hangs
  }

  readonly leader = async () => (await this.cluster.describe('t'))[0]!.leader

  async reassign(replicas: number[] | null): Promise<void> {
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas }] }]
    await (await this.cluster.connect(1)).request('AlterPartitionReassignments', 0, { timeoutMs: 20_000, topics })
  }

  async elect(replicas: number[]): Promise<number> {
    await this.reassign(replicas)
    const request = { electionType: 0, topicPartitions: [{ topic: 't', partitions: [0] }], timeoutMs: 20_000 }
    const { replicaElectionResults } = await (await this.cluster.connect(1)).request('ElectLeaders', 2, request)
    return replicaElectionResults[0]!.partitionResult[0]!.errorCode
  }

  /** A record that is stored but was not acknowledged would be a duplicate after its retry. */
  async verify(t: Test, successorId: number, { allowsDuplicates = false } = {}): Promise<void> {
    const { cluster, acknowledged } = this
    await cluster.reaches(this.leader, successorId)
    await cluster.configure('t', { 'min.insync.replicas': '1' })
    await cluster.simulation.run(1000)
    const { read } = await (await cluster.connect(successorId)).fetch('t', 0)
    const stored = read.map(({ value }) => Buffer.from(value!).toString())
    t.ok(acknowledged.length > 10)
    t.equal((allowsDuplicates ? stored.slice(0, acknowledged.length) : stored).join(), acknowledged.join())
    t.equal(cluster.countLogged(UNCONFIRMED), 0)
    cluster.check()
  }
}

t.comment(`seed ${seed}`)

const MOVES: Record<string, (scene: Scene) => unknown> = {
  'a requested election': (scene) => scene.elect([3, 2]),
  'a reassignment that only removes the leader': (scene) => scene.reassign([3]),
  'a reassignment that adds a replica': (scene) => scene.reassign([3, 4]),
  'a controlled shutdown': ({ cluster }) => cluster.takeDown(2, 'stop'),
}

for (const [name, move] of Object.entries(MOVES)) {
  for (const flushes of ['true', 'false']) {
    await t.test(`${name} loses nothing, with milena.flush.on.acks.all=${flushes}`, async (t) => {
      const scene = await Scene.with([2, 3], { 'milena.flush.on.acks.all': flushes })
      await move(scene)
      await scene.verify(t, 3)
    })
  }
}

await t.test('the move of a sole replica loses nothing', async (t) => {
  const scene = await Scene.with([2])
  scene.cluster.node(3).disk.options.syncLatencyMs = [80, 100]
  await scene.reassign([3])
  await scene.verify(t, 3)
})

await t.test('a scheduled election loses nothing', async (t) => {
  const scene = await Scene.with([2, 3], {}, { 'leader.imbalance.check.interval.seconds': 1 })
  await scene.reassign([3, 2])
  await scene.verify(t, 3)
})

await t.test('an election below min.insync.replicas loses nothing', async (t) => {
  const scene = await Scene.with([2, 3, 4], { 'min.insync.replicas': '3' })
  scene.cluster.takeDown(4, 'kill')
  await scene.cluster.simulation.run(500)
  await scene.elect([3, 2, 4])
  await scene.verify(t, 3)
})

await t.test('a shutdown waits for a restarted follower that is eligible but not in sync yet', async (t) => {
  const scene = await Scene.with([2, 3], { 'min.insync.replicas': '2' })
  const { cluster } = scene
  cluster.takeDown(3, 'stop')
  await cluster.simulation.run(1000)
  const unblock = cluster.simulation.network.block('node3', { host: 'node2', port: 9092 })
  await cluster.startAll([3])
  await cluster.simulation.run(50)
  cluster.takeDown(2, 'stop')
  await cluster.simulation.run(300)
  unblock()
  await scene.verify(t, 3, { allowsDuplicates: true })
})

await t.test('the cancellation of a reassignment whose new replica leads loses nothing', async (t) => {
  const cluster = await Balanced.with(4, { 'replica.fetch.max.bytes': 1 << 20 })
  const scene = new Scene(cluster)
  await cluster.create('t', [[3]])
  cluster.takeDown(4, 'kill')
  await cluster.reaches(() => scene.elect([2, 4]).then(scene.leader), 2)
  await scene.produce(2)
  await scene.reassign(null)
  await scene.verify(t, 3)
})

await t.test("the shutdown of the controller's node on etcd loses nothing", async (t) => {
  const cluster = await Balanced.with(4, { 'replica.fetch.max.bytes': 1 << 20 }, { etcdMembers: 1 })
  const [leaderId, scene] = [cluster.controllerId!, new Scene(cluster)]
  const successorId = leaderId === 3 ? 2 : 3
  await cluster.create('t', [[leaderId, successorId]])
  await scene.produce(leaderId)
  cluster.takeDown(leaderId, 'stop')
  await cluster.runUntil(() => cluster.stateOf(leaderId) === 'down')
  await scene.verify(t, successorId)
})

await t.test('a leader that withdraws its replica loses nothing', async (t) => {
  const sent = t.capture(PeerClient.prototype, 'send', PeerClient.prototype.send)
  const scene = await Scene.with([2, 3])
  const [, sender] = sent.args().find(([api, request]) => api === 'BrokerHeartbeat' && request.brokerId === 2)!
  const metadata = await (await scene.cluster.connect(1)).request('Metadata', 12, { topics: [{ name: 't' }] })
  const topics = [{ topicId: metadata.topics[0]!.topicId, partitions: [{ partitionIndex: 0 }] }]
  const request = { brokerId: 2, brokerEpoch: sender.brokerEpoch, directories: [{ id: DIRECTORY.damaged, topics }] }
  await (await scene.cluster.connect(1, 'broker-2', 9093)).request('AssignReplicasToDirs', 0, request)
  await scene.verify(t, 3)
})

await t.test('a leader whose fsyncs hang loses nothing', async (t) => {
  const scene = await Scene.with([2, 3])
  await scene.cluster.create('other', [[2]])
  scene.stall(2)
  await (await scene.cluster.connect(2)).produce('other', batchOf(['x']))
  await scene.verify(t, 3)
})

await t.test('a stalled follower that is not the successor does not hold up an election', async (t) => {
  const scene = await Scene.with([2, 3, 4], {}, PATIENT)
  const end = scene.stall(4)
  t.equal(await scene.elect([3, 2, 4]), ErrorCode.NONE)
  end()
  await scene.verify(t, 3)
})

await t.test(
  'a successor that catches up after the pause has all records, and others fail over meanwhile',
  async (t) => {
    const scene = await Scene.with([2, 3], {}, { 'leader.imbalance.check.interval.seconds': 1, ...PATIENT })
    const { cluster } = scene
    await cluster.create('other', [[4, 1]])
    const end = scene.stall(3)
    await scene.reassign([3, 2])
    await cluster.simulation.run(3000)
    cluster.takeDown(4, 'kill')
    await cluster.reaches(async () => (await cluster.describe('other'))[0]!.leader, 1, 500)
    t.equal(await scene.leader(), 2)
    end()
    await scene.verify(t, 3, { allowsDuplicates: true })
  },
)

await t.test('a successor that stays behind is not elected, and the leader acknowledges again', async (t) => {
  const scene = await Scene.with([2, 3], {}, PATIENT)
  scene.stall(3)
  await scene.cluster.simulation.run(300)
  t.equal(await scene.elect([3, 2]), ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE)
  const count = scene.acknowledged.length
  await scene.cluster.runUntil(() => scene.acknowledged.length > count, 16_000)
  t.strictSame((await scene.cluster.describe('t'))[0]!.isr, [2, 3])
})

await t.test('a reassignment completes only when the successor has caught up', async (t) => {
  const scene = await Scene.with([2, 3], {}, PATIENT)
  const end = scene.stall(3)
  await scene.reassign([3, 4])
  await scene.cluster.simulation.run(7000)
  t.equal(await scene.leader(), 2)
  end()
  await scene.verify(t, 3, { allowsDuplicates: true })
})

await t.test('a frozen successor is passed over', async (t) => {
  const scene = await Scene.with([2, 3, 4], { 'min.insync.replicas': '1' })
  scene.cluster.node(3).pause()
  await scene.reassign([3, 4])
  await scene.verify(t, 4, { allowsDuplicates: true })
})

await t.test('a shutdown goes on with a warning if the successor stays behind', async (t) => {
  const scene = await Scene.with([2, 3], {}, PATIENT)
  scene.stall(3)
  await scene.cluster.simulation.run(300)
  scene.cluster.takeDown(2, 'stop')
  await scene.cluster.reaches(scene.leader, 3, 7000)
  t.equal(scene.cluster.countLogged(UNCONFIRMED), 1)
})

await t.test('a shutdown does not wait for followers that no controller can remove from the ISR', async (t) => {
  const { cluster } = await Scene.with([2, 3])
  for (const id of [1, 3]) {
    cluster.takeDown(id, 'stop')
    await cluster.runUntil(() => cluster.stateOf(id) === 'down')
  }
  await cluster.simulation.run(200)
  cluster.takeDown(2, 'stop')
  await cluster.simulation.run(700)
  t.equal(cluster.countLogged('in-sync followers have not caught up for a hand-over; acks=1 records may be lost'), 1)
})

await t.test('a leader that never confirms is replaced with a warning', async (t) => {
  const { receiveTrusted } = PrivateCalls.prototype
  t.capture(PrivateCalls.prototype, 'receiveTrusted', function (this: PrivateCalls, request) {
    const isRefused = request.callName === 'PrepareHandOver'
    return isRefused ? refusal(ErrorCode.UNKNOWN_SERVER_ERROR) : receiveTrusted.call(this, request)
  })
  const scene = await Scene.with([2, 3])
  t.equal(await scene.elect([3, 2]), ErrorCode.NONE)
  t.equal(scene.cluster.countLogged(UNCONFIRMED), 1)
})

for (const name of ['a controlled shutdown', 'a reassignment that adds a replica']) {
  await t.test(`${name} loses nothing under a controller that behaves like Kafka's`, async (t) => {
    const { serves } = PeerClient.prototype
    const { before } = HandOverWait.prototype
    PeerClient.prototype.serves = function (api) {
      return api === 'Vote' || serves.call(this, api)
    }
    HandOverWait.prototype.before = () => null
    t.teardown(() => Object.assign(PeerClient.prototype, { serves }))
    t.teardown(() => Object.assign(HandOverWait.prototype, { before }))
    const scene = await Scene.with([2, 3], {}, { 'broker.heartbeat.interval.ms': 200 })
    await MOVES[name]!(scene)
    await scene.verify(t, 3)
  })
}
