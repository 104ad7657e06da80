// The check of content on real threads: a costly topic holds up neither the registry nor the other topics.

import t from 'tap'
import { Broker } from '../../../broker/assembly/broker.ts'
import { PeerClient } from '../../../client/connection/peer-client.ts'
import { realHost } from '../../../host/real/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { until } from '../../harness/until.ts'
import { batch, CONTENT, framed, text } from './validated.ts'

t.setTimeout(180_000)

t.test('a pattern that backtracks is cut off, and meanwhile others are served', async (t) => {
  const broker = await Broker.start({ registry: true })
  const [host, port] = broker.bootstrap.split(':')
  const clients = [0, 1].map(
    () => new PeerClient(realHost({ logLevel: 'error' }), { host, port: Number(port) }, 'test', {}),
  )
  t.teardown(async () => {
    for (const client of clients) client.close()
    await broker.stop()
  })
  const register = async (subject: string, schema: object): Promise<number> => {
    const body = JSON.stringify({ schemaType: 'JSON', schema: JSON.stringify(schema) })
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(`${broker.registryUrls[0]}/subjects/${subject}/versions`, {
      method: 'POST',
      headers,
      body,
    })
    return (await response.json()).id
  }
  const configs = Object.entries(CONTENT).map(([name, value]) => ({ name, value }))
  const topics = ['costly', 'cheap'].map((name) => ({
    name,
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs,
  }))
  const created = await clients[0].send('CreateTopics', { topics, timeoutMs: 60_000 })
  const ids = [await register('costly-value', { pattern: '^(a+)+$' }), await register('cheap-value', {})]
  const send = async (which: number, value: string) => {
    const records = batch([framed(ids[which], text(JSON.stringify(value)))], { timestamp: Date.now() })
    const { name, topicId } = created.topics[which]
    const topicData = [{ name, topicId, partitionData: [{ index: 0, records }] }]
    const response = await clients[which].send('Produce', { acks: -1, timeoutMs: 120_000, topicData })
    return response.responses[0].partitionResponses[0]
  }
  for (const which of [0, 1]) await until('a leader', async () => (await send(which, 'a')).errorCode === ErrorCode.NONE)

  let refusedCount = 0
  const costly = Array.from({ length: 8 }, () => send(0, `${'a'.repeat(60)}!`).finally(() => refusedCount++))
  // The first two are given to the common thread, which cuts them off long before their patterns' limit.
  for (let count = 0; count < 8; count++) t.equal((await send(1, 'b')).errorCode, ErrorCode.NONE)
  t.equal(refusedCount, 0, 'no costly batch has been decoded to its end')
  await until('two refusals', () => refusedCount >= 2)
  t.type(await register('new-value', { type: 'string' }), 'number')
  for (let count = 0; count < 8; count++) t.equal((await send(1, 'b')).errorCode, ErrorCode.NONE)
  t.ok(refusedCount < costly.length, 'the costly batches are still waiting')
  for (const refused of await Promise.all(costly)) {
    t.match(refused, { errorCode: ErrorCode.INVALID_RECORD, errorMessage: /patterns takes more than/ })
  }
})
