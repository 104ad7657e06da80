// The response to a Metadata request that creates a topic.

import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { Client } from '../../../harness/broker.ts'
import { SimulatedCluster } from '../../../harness/cluster.ts'

const SHOWN = [ErrorCode.NONE, 2]
const RETRY = [ErrorCode.LEADER_NOT_AVAILABLE, 0]
const UNKNOWN = [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, 0]

const cluster = await SimulatedCluster.start(2, { 'num.partitions': '2' })
const [client, other] = [await cluster.connect(2), await cluster.connect(2)]

async function ask(asker: Client, ...names: string[]) {
  const { topics } = await asker.request('Metadata', 0, { topics: names.map((name) => ({ name })) })
  return topics.map(({ errorCode, partitions }) => [errorCode, partitions.length])
}

t.test('the first response has the topic, for each client that asks meanwhile', async (t) => {
  const first = other.send('Metadata', 12, { topics: [{ name: 'a.b' }] })
  t.strictSame(await ask(client, 'a.b', 'c'), [SHOWN, SHOWN])
  t.match((await cluster.simulation.complete(first))?.topics, [{ errorCode: ErrorCode.NONE }])
})

t.test('a topic that the controller refuses is unknown', async (t) => {
  t.strictSame(await ask(client, 'a.b', 'a_b', 'd'), [SHOWN, UNKNOWN, SHOWN])
})

t.test('the response that creates a deleted topic again does not show it', async (t) => {
  await client.request('DeleteTopics', 5, { topicNames: ['c', 'd'], timeoutMs: 1000 })
  t.strictSame(await ask(client, 'c'), [UNKNOWN])
  t.strictSame(await ask(other, 'd'), [RETRY])
  t.strictSame(await ask(client, 'c', 'd'), [SHOWN, SHOWN])
})

t.test('without a controller, the client is told to retry', async (t) => {
  cluster.node(1).crash()
  t.strictSame(await ask(client, 'late'), [RETRY])
})
