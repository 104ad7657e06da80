import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { type Client, SimulatedBroker } from '../../../harness/broker.ts'

async function create(client: Client, ...names: string[]): Promise<number[]> {
  const topics = names.map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }))
  const response = await client.request('CreateTopics', 7, { topics, timeoutMs: 1000, validateOnly: false })
  return response.topics.map(({ errorCode }) => errorCode)
}

const remove = (client: Client, name: string) =>
  client.request('DeleteTopics', 5, { topicNames: [name], timeoutMs: 1000 })

t.test('the creation and the deletion of a topic are logged once each, and not again at a restart', async (t) => {
  const world = await SimulatedBroker.start(t)
  const client = await world.connect()
  const keptId = await client.createTopic('kept', 2)
  const goneId = await client.createTopic('gone')
  await remove(client, 'gone')
  const expected = [
    `topic created topic=kept id=${keptId} partitions=2`,
    `topic created topic=gone id=${goneId} partitions=1`,
    `topic deleted topic=gone id=${goneId} partitions=1`,
  ]
  const lines = (): string[] => world.logLines().match(/topic (created|deleted) .*partitions=\d+/g) ?? []
  t.strictSame(lines(), expected)
  await world.stop()
  await world.restart()
  t.strictSame(lines(), expected)
  await world.stop()
})

t.test('a name collides for as long as any topic differs from it only in dots and underscores', async (t) => {
  const world = await SimulatedBroker.start(t)
  const { NONE, INVALID_TOPIC_EXCEPTION: COLLIDES } = ErrorCode
  t.strictSame(await create(await world.connect(), 'a.b.c', 'a.b_c', 'x_y'), [NONE, NONE, NONE])
  await world.stop()
  await world.restart()
  const client = await world.connect()
  t.strictSame(await create(client, 'a_b_c', 'a_b.c', 'x.y', 'a-b-c'), [COLLIDES, COLLIDES, COLLIDES, NONE])
  await remove(client, 'a.b.c')
  t.strictSame(await create(client, 'a_b_c'), [COLLIDES])
  await remove(client, 'a.b_c')
  await remove(client, 'x_y')
  t.strictSame(await create(client, 'a_b_c', 'x.y'), [NONE, NONE])
  await world.stop()
})
