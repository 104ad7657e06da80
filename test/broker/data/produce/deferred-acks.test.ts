// Producers with acks=1 on a partition that defers the writes of producers with acks=all.

import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { JOURNAL_MARKER } from '../../../../storage/file-names.ts'
import { batchOf, SimulatedBroker } from '../../../harness/broker.ts'

const SEGMENT = '/data/mixed-0/00000000000000000000.log'
const idempotent = () => batchOf(['waiting'], { producerId: 7n, producerEpoch: 0, baseSequence: 0 })

/** Fsyncs hang. The record 'journaled' is in the journal, and 'waiting' is deferred and in no file at all. */
async function setUp(t) {
  const broker = await SimulatedBroker.start(t, { 'milena.journal.after.syncs': '0' })
  const { simulation, node } = broker
  const client = await broker.connect()
  await client.createTopic('mixed')
  for (const pauseMs of [1000, 1000, 0]) {
    await client.produce('mixed', batchOf(['early']))
    await simulation.run(pauseMs)
  }
  const others = [await broker.connect(), await broker.connect()]
  node.disk.options.hangs = 'sync'
  for (const [index, records] of [batchOf(['journaled']), idempotent()].entries()) {
    const topicData = [{ name: 'mixed', partitionData: [{ index: 0, records }] }]
    void others[index].send('Produce', 9, { acks: -1, timeoutMs: 10_000, topicData })
    await simulation.run(5)
  }
  t.ok(node.disk.names('/data').includes(JOURNAL_MARKER))
  t.notOk(Buffer.from(node.disk.bytes(SEGMENT)).includes('waiting'))
  const valuesAfterKill = async () => {
    node.kill()
    delete node.disk.options.hangs
    await broker.restart()
    const { read } = await (await broker.connect()).fetch('mixed', 3)
    return read.map(({ value }) => Buffer.from(value).toString())
  }
  return { node, client, valuesAfterKill }
}

t.test('acks=1 waits neither for an fsync nor for the deferral, and survives a kill -9', async (t) => {
  const { node, client, valuesAfterKill } = await setUp(t)
  const startMs = node.wallClockMs()
  t.equal((await client.produce('mixed', batchOf(['acks=1']), { acks: 1 })).errorCode, ErrorCode.NONE)
  t.ok(node.wallClockMs() - startMs < 20, 'in virtual time')
  t.same(await valuesAfterKill(), ['journaled', 'waiting', 'acks=1'])
})

t.test('a deferred batch that is sent again with acks=1 is acknowledged only once it is in the file', async (t) => {
  const { client, valuesAfterKill } = await setUp(t)
  const { errorCode, baseOffset } = await client.produce('mixed', idempotent(), { acks: 1 })
  t.same([errorCode, baseOffset], [ErrorCode.NONE, 4n])
  t.same(await valuesAfterKill(), ['journaled', 'waiting'])
})
