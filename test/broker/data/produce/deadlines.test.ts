// A write's timeout does not count its wait behind the earlier writes of the same sender.

import t from 'tap'
import { BrokerProducer } from '../../../../broker/data/produce/broker-producer.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchOf } from '../../../harness/broker.ts'
import { Replicated } from '../../replication/replicated.ts'

const TIMEOUT_MS = 1000
const PATIENT = { 'broker.session.timeout.ms': '30000' }

/** Sends all requests at once, and resolves to the error code of each and the simulated time of its response. */
function pipeline(simulation, client, count, size) {
  const { clock } = simulation.node('client').host
  const startMs = clock.monotonic()
  const topicData = [{ name: 't', partitionData: [{ index: 0, records: batchOf(['x'.repeat(size)]) }] }]
  const send = async () => {
    const { responses } = await client.send('Produce', 9, { acks: -1, timeoutMs: TIMEOUT_MS, topicData })
    return { errorCode: responses[0].partitionResponses[0].errorCode, ms: clock.monotonic() - startMs }
  }
  return Promise.all(Array.from({ length: count }, send))
}

await t.test(
  'pipelined requests succeed while the follower keeps copying, however long all of them take',
  async (t) => {
    const cluster = await Replicated.with([2, 3], {}, { 'replica.fetch.max.bytes': '1000' })
    const { simulation } = cluster
    const client = await cluster.connect(2)
    simulation.network.latencyMs = [20, 20]
    const responses = await simulation.complete(pipeline(simulation, client, 100, 1000))
    t.same(new Set(responses.map(({ errorCode }) => errorCode)), new Set([ErrorCode.NONE]))
    t.ok(responses.at(-1)!.ms > 2 * TIMEOUT_MS)
  },
)

await t.test('a partition that cannot commit times out one request after the other, as in Kafka', async (t) => {
  const cluster = await Replicated.with([2, 3], {}, PATIENT)
  const { simulation } = cluster
  const client = await cluster.connect(2)
  cluster.node(3).pause()
  const responses = await simulation.complete(pipeline(simulation, client, 3, 10))
  t.same(
    responses.map(({ errorCode, ms }) => [errorCode, Math.floor(ms / TIMEOUT_MS)]),
    [1, 2, 3].map((turn) => [ErrorCode.REQUEST_TIMED_OUT, turn]),
  )
})

t.test("the broker's own producer does not count the wait behind sends that succeed", async (t) => {
  const simulation = simulate(1)
  const { host } = simulation.node('a')
  const topic = { id: 'id', partitions: [{}] }
  let errorCode: number = ErrorCode.NONE
  const toLeader = () =>
    new Promise((resolve) => host.timers.after(400, () => resolve({ errorCode, errorMessage: null, baseOffset: 0 })))
  const producer = new BrokerProducer({
    host,
    router: { toLeader },
    config: { logConfigFor: () => ({ maxMessageBytes: 200 }) },
    metadata: { image: { topics: { byName: () => topic, byId: () => topic } }, subscribe() {} },
    producerIds: { next: async () => 1n },
  } as never)
  const sendAll = async () => {
    const send = () => producer.send('t', 0, [{ key: null, value: new Uint8Array(100) }], TIMEOUT_MS)
    const results = await simulation.complete(Promise.all(Array.from({ length: 10 }, send)))
    return new Set(results.map((result) => result.errorCode))
  }
  t.same(await sendAll(), new Set([ErrorCode.NONE]))
  errorCode = ErrorCode.REQUEST_TIMED_OUT
  const startMs = host.clock.monotonic()
  t.same(await sendAll(), new Set([ErrorCode.REQUEST_TIMED_OUT]))
  t.ok(host.clock.monotonic() - startMs < 2 * TIMEOUT_MS, 'sends behind a failing one share its time')
})
