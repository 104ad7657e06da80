// An import sends nothing that a topic's schemas refuse, and says which lines are stored after any other failure.

import t from 'tap'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { appendError } from '../../storage/log/append/append-result.ts'
import { Nodes } from '../harness/nodes.ts'
import { RestClient, SERVICE } from './rest-client.ts'

const TOPICS = '/milena/v1/topics'
const nodes = await Nodes.start(1, SERVICE)
const admin = await RestClient.logIn(nodes)
const register = async (subject: string) =>
  (await admin.expect(200, 'POST', `/milena/v1/registry/subjects/${subject}/versions`, { schema: '"int"' })).body.id

async function create(name: string, configs: Record<string, string> = {}) {
  const pairs = Object.entries(configs).map(([name, value]) => ({ name, value }))
  await admin.expect(201, 'POST', TOPICS, { name, partition_count: 3, configs: pairs })
}
const countIn = async (topic: string) => (await admin.expect(200, 'GET', `${TOPICS}/${topic}`)).body.messages
const send = (topic: string, values: readonly string[]) => {
  const lines = values.map((value, at) => JSON.stringify({ partition: at % 3, value }))
  return admin.call('POST', `${TOPICS}/${topic}/messages/import`, lines.join('\n'))
}

t.test('a line with a bad id or bad content is named before any line is sent', async (t) => {
  const id = await register('orders-value')
  await create('orders', { 'milena.value.content.validation': 'true' })
  const good = Array<string>(1200).fill(String.fromCharCode(0, 0, 0, 0, id, 2))
  for (const [at, bad] of [
    [4, 'plain'],
    [1100, String.fromCharCode(0, 0, 0, 0, id)],
  ] as const) {
    t.match(await send('orders', good.with(at, bad)), { status: 400, body: { error_msg: `Line ${at + 1}: ` } })
  }
  t.equal(await countIn('orders'), '0')
  t.strictSame((await send('orders', good)).body, { count: 1200 })
})

t.test('after a failure that no check foresees, the error lists the stored lines', async (t) => {
  await create('plain')
  const partition = nodes.services(1).replicas.partition('plain', 1)
  partition.appendAsLeader = () => appendError(ErrorCode.POLICY_VIOLATION, 'refused')
  const { body } = await send('plain', [...'abcdefg'])
  t.match(body.error_msg, /line 2: .*; stored lines from 1 on: 1, 3 to 4, 6 to 7\.?$/i)
  t.equal(await countIn('plain'), '5')
})

t.test('the list of topics finds those that validate by a subject, under each strategy', async (t) => {
  const strategy = (name: string) => ({
    'confluent.key.schema.validation': 'true',
    'confluent.key.subject.name.strategy': name,
  })
  await create('records', strategy('RecordNameStrategy'))
  await create('both', strategy('TopicRecordNameStrategy'))
  const using = async (subject: string) =>
    (await admin.expect(200, 'GET', `${TOPICS}?subject=${subject}`)).body.topics.map(({ name }) => name)
  t.strictSame(await using('orders-value'), ['orders'])
  t.strictSame(await using('orders-key'), [])
  t.strictSame(await using('shop.Order'), ['records'])
  t.strictSame(await using('both-shop.Order'), ['both'])
})
