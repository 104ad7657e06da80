// The short cuts that a large cluster takes give the same results as the plain way.

import t from 'tap'
import { partitionEncoder } from '../../../broker/api/handlers/topics/encoded-partitions.ts'
import { fenceStale } from '../../../broker/controller/brokers/brokers.ts'
import { Draft, Interrupted } from '../../../broker/controller/draft.ts'
import { loadLog } from '../../../broker/controller/log/log-load.ts'
import { createTopics } from '../../../broker/controller/topics/topics.ts'
import { compileErrorCount, ErrorCounts } from '../../../broker/metrics/error-counts.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import { SimulatedCluster } from '../../harness/cluster.ts'
import { contentsOf, createTopicsRequest, MetadataMachine, topicOf } from './harness.ts'
import { ControllerModel } from './model.ts'

function create(model: ControllerModel, name: string): void {
  const topic = topicOf(name, { numPartitions: 250, replicationFactor: 2 })
  model.run((state) => createTopics(state, createTopicsRequest(topic)))
}

const DISTURBANCES: Record<string, (model: ControllerModel, attempt: number) => void> = {
  'topics are created': (model, attempt) => create(model, `new${attempt}`),
  'another broker keeps changing': (model, attempt) => (attempt % 2 === 0 ? model.fence(2) : model.heartbeat(2)),
}

for (const [name, disturb] of Object.entries(DISTURBANCES)) {
  t.test(`an interrupted decision ends, with the records of an uninterrupted one, while ${name}`, async (t) => {
    const model = new ControllerModel()
    for (const topic of 'bcde') create(model, topic)
    const recordsWith = (draft?: Draft) =>
      model.run((state) => {
        const { records } = fenceStale({ ...state, draft }, 1, model.epochOf(1))
        return { records: [], response: Buffer.concat(records.map(({ bytes }) => bytes)) }
      })
    const draft = new Draft({ isOver: true })
    for (let attempt = 0; attempt < 10; attempt++) {
      try {
        t.ok(recordsWith(draft).equals(recordsWith()))
        t.ok(attempt > 0)
        return
      } catch (error) {
        if (!(error instanceof Interrupted)) throw error
        disturb(model, attempt)
      }
    }
    t.fail('the decision is never made')
  })
}

t.test("a controller goes on from its broker's image only if the log has the same last batch", async (t) => {
  const machine = new MetadataMachine(1)
  const { metadata, channel, quorum, controller } = await machine.start()
  const appliedAfter = async (name: string) => {
    await machine.simulation.complete(channel.send('CreateTopics', createTopicsRequest(topicOf(name))))
    await machine.simulation.run(100)
    return { image: metadata.image, mark: metadata.mark }
  }
  const { image, mark } = await appliedAfter('a')
  const later = await appliedAfter('b')
  const forked = { ...mark, batch: { ...mark.batch!, crc: mark.batch!.crc ^ 1 } }
  for (const one of [mark, forked, later.mark]) {
    const { replay, sizes } = loadLog(quorum, { image, mark: one })
    const loaded = replay.publish().image
    t.same(contentsOf(loaded), contentsOf(controller.image))
    t.same(sizes, loadLog(quorum).sizes)
    t.equal(loaded.topics.byName('a') === image.topics.byName('a'), one === mark)
  }
})

t.test("a topic's Metadata is encoded again only after it or a broker has changed", async (t) => {
  const model = new ControllerModel()
  const encoded = (version = 12) => partitionEncoder(model.image, 'NONE', version)(model.image.topics.byName('a')!)
  const first = encoded()
  create(model, 'b')
  t.equal(encoded(), first)
  model.fence(4)
  t.not(encoded(), first)
  const { response } = apis.Metadata
  for (let version = 0; version <= response.maxVersion; version++) {
    const value = { brokers: [], topics: [{ errorCode: 0, name: 'a', partitions: encoded(version) }] }
    const decoded = response.decode(response.encodeBytes(value, version), version)
    const errorCode = version < 6 ? ErrorCode.LEADER_NOT_AVAILABLE : ErrorCode.LISTENER_NOT_FOUND
    t.has(decoded.topics[0]!.partitions, [{ errorCode, replicaNodes: [1, 2, 3] }])
    const [counted, expected] = [new ErrorCounts(), new ErrorCounts()]
    compileErrorCount(response, version)(value, counted)
    compileErrorCount(response, version)(decoded, expected)
    t.same([...counted], [...expected])
  }
})

t.test('a new partition that waits to be opened serves requests, and can be deleted and created again', async (t) => {
  const cluster = await SimulatedCluster.start(1)
  const { scheduler } = cluster.node(1).host.timers
  const post = scheduler.post.bind(scheduler)
  const isCreation = ({ name }: { name: string }) => name === 'creating replicas'
  const held: (() => void)[] = []
  scheduler.isOver = (work) => isCreation(work) && held.length === 0
  scheduler.post = (work, job) => (isCreation(work) ? void held.push(job) : post(work, job))
  const client = await cluster.connect(1)
  const openCount = async () => {
    const { results } = await client.request('DescribeLogDirs', 4, { topics: null })
    return results[0]!.topics.find(({ name }) => name === 'wide')?.partitions.length
  }
  await client.createTopic('wide', 210)
  t.has(await client.produce('wide', batchOf(['old']), { index: 205 }), { errorCode: 0, baseOffset: 0n })
  t.equal(await openCount(), 201)
  await client.request('DeleteTopics', 5, { topicNames: ['wide'], timeoutMs: 1000 })
  await client.createTopic('wide', 208)
  held[0]!()
  t.equal(await openCount(), 208)
  t.has(await client.produce('wide', batchOf(['new']), { index: 205 }), { errorCode: 0, baseOffset: 0n })
})
