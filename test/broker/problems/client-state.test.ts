// A client that creates state for each request reaches a limit, is listed, and leaves the other clients working.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { errorName } from '../../../protocol/error-codes.ts'
import { batchOf, type Client } from '../../harness/broker.ts'
import { SimulatedCluster } from '../../harness/cluster.ts'
import { createReplicated } from '../../harness/nodes.ts'
import { problemsAt, textOf } from '../../harness/problems.ts'

await loadOperatorCalls()

const METRICS = { 'milena.http.listeners': 'http://:9644' }

async function listed(cluster: SimulatedCluster, id = 1): Promise<string> {
  await cluster.simulation.run(2000)
  const problems = await cluster.simulation.complete(problemsAt(cluster, id))
  return textOf(problems!.filter(({ name }) => name.startsWith('client_state')))
}

async function metric(cluster: SimulatedCluster, id: number, series: string): Promise<number> {
  const { body } = await cluster.simulation.complete(cluster.node(id).http.request(9644, 'GET', '/metrics'))
  const line = String(body)
    .split('\n')
    .find((one) => one.startsWith(`${series} `))
  return Number(line?.slice(series.length))
}

/** The first batch of a new producer. */
async function firstBatch(client: Client, timestamp: number): Promise<Uint8Array> {
  const { producerId } = await client.request('InitProducerId', 2, { transactionalId: null, transactionTimeoutMs: 1 })
  return batchOf(['click'], { producerId, producerEpoch: 0, baseSequence: 0, timestamp })
}

async function produce(client: Client, name: string, records: Uint8Array): Promise<string | number> {
  const topicData = [{ name, partitionData: [{ index: 0, records }] }]
  const response = await client.request('Produce', 9, { acks: -1, timeoutMs: 10_000, topicData })
  const { errorCode, baseOffset } = response.responses[0]!.partitionResponses[0]!
  return errorCode === 0 ? Number(baseOffset) : errorName(errorCode)
}

t.test('a new producer for each request is refused and listed, and a follower with less room takes over', async (t) => {
  const cluster = await SimulatedCluster.start(3, { ...METRICS, 'milena.max.producer.ids': '50' })
  const { simulation } = cluster
  await cluster.stop(2)
  await cluster.start(2, { 'milena.max.producer.ids': '10' })
  const client = await cluster.connect(1, 'web')
  await createReplicated(client, 'clicks', [1, 2, 3])
  await simulation.run(2000)
  const batches: Uint8Array[] = []
  const outcomes: (string | number)[] = []
  for (let count = 0; count < 52; count++) {
    batches.push(await firstBatch(client, cluster.node(1).host.clock.now()))
    outcomes.push(await produce(client, 'clicks', batches[count]!))
  }
  t.same(outcomes.slice(49), [49, 'THROTTLING_QUOTA_EXCEEDED', 'THROTTLING_QUOTA_EXCEEDED'])
  t.match(
    await listed(cluster),
    /client_state_refused 1 producers 100 % of the limit, most in topic clicks, lately created by client "web" at /,
  )
  t.equal(await metric(cluster, 1, 'kafka_server_replicamanager_produceridcount'), 50)
  t.equal(await metric(cluster, 1, 'milena_client_state_refusals_total{kind="producers"}'), 2)
  t.equal(await metric(cluster, 2, 'kafka_server_replicamanager_produceridcount'), 13)
  t.equal(await metric(cluster, 2, 'milena_producer_evictions_total'), 37)

  await cluster.stop(1)
  await simulation.run(3000)
  const successor = await cluster.connect(2, 'web')
  t.equal(await produce(successor, 'clicks', batches[5]!), 'REQUEST_TIMED_OUT')
  await simulation.run(100)
  t.equal(await produce(successor, 'clicks', batches[5]!), 5, 'a retry gets the offset of its original')
  await simulation.run(320_000)
  const later = await cluster.connect(2, 'web')
  t.equal(await produce(later, 'clicks', batches[50]!), 50, 'a refused producer gets in once others are idle')
})
