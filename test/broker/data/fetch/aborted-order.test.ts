// KafkaJS's own filter must hide exactly the aborted records of overlapping transactions, wherever a fetch begins.

import filterAbortedMessages from 'kafkajs/src/consumer/filterAbortedMessages.js'
import t from 'tap'
import { SeededRandom } from '../../../../host/simulated/random.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchProducerId, isControl, viewOf } from '../../../../protocol/records/batch.ts'
import { BatchCursor } from '../../../../protocol/records/cursor.ts'
import { readBatch } from '../../../../protocol/records/record.ts'
import type { Client } from '../../../harness/broker.ts'
import { add, complete, end, init, produce, ready, TOPIC } from '../../../harness/transactional-client.ts'
import { seed } from '../../../host/implementations.ts'

const STEP_COUNT = 120

/** Resolves to the offsets of the committed records, and to the end of the log. */
async function interleave({ world, client }: Awaited<ReturnType<typeof ready>>, valueSize: number) {
  const random = new SeededRandom(seed)
  const producers = []
  for (const id of ['a', 'b', 'c', 'd']) producers.push({ identity: await init(world, client, id), sent: 0, open: [] })
  const committed: number[] = []
  let offset = 0
  const finish = async ({ identity, open }, commits: boolean) => {
    await end(client, 3, identity, commits)
    await complete(world, client, identity.transactionalId)
    if (commits) committed.push(...open)
    open.length = 0
    offset++
  }
  for (let step = 0; step < STEP_COUNT; step++) {
    const producer = random.pick(producers)
    if (producer.open.length > 0 && random.chance(0.3)) await finish(producer, random.chance(0.3))
    await add(client, 3, producer.identity, 0)
    const errorCode = await produce(client, 9, producer.identity, producer.sent++, 'x'.repeat(valueSize))
    if (errorCode !== ErrorCode.NONE) throw new Error(`Produce has failed with ${errorCode}`)
    producer.open.push(offset++)
  }
  for (const producer of producers) if (producer.open.length > 0) await finish(producer, false)
  return { committed: committed.sort((a, b) => a - b), endOffset: offset }
}

/** Resolves to the offsets that KafkaJS delivers from one response, and to the offset of its next fetch. */
async function deliver(client: Client, offset: number, maxBytes: number) {
  const { records, abortedTransactions } = await client.fetch(TOPIC, offset, { isolationLevel: 1, maxBytes })
  const cursor = new BatchCursor()
  const messages = []
  cursor.reset(records, viewOf(records), 0, records.length)
  while (cursor.next()) {
    const { view, position } = cursor
    const batchContext = { producerId: `${batchProducerId(view, position)}`, inTransaction: true }
    const isMarker = isControl(view, position)
    for (const { offset, key } of readBatch(records, view, position)) {
      messages.push({ offset, key, batchContext, isMarker })
    }
  }
  const aborted = abortedTransactions.map((one) => ({
    producerId: `${one.producerId}`,
    firstOffset: `${one.firstOffset}`,
  }))
  const delivered = filterAbortedMessages({ messages, abortedTransactions: aborted })
  return {
    offsets: delivered.filter(({ isMarker }) => !isMarker).map(({ offset }) => offset),
    nextOffset: messages.at(-1).offset + 1,
  }
}

t.test('a fetch from any offset', async (t) => {
  const broker = await ready(t)
  const { committed, endOffset } = await interleave(broker, 10)
  const [actual, expected] = [[], []]
  for (let from = 0; from < endOffset; from++) {
    actual.push((await deliver(broker.client, from, 1 << 20)).offsets)
    expected.push(committed.filter((offset) => offset >= from))
  }
  t.strictSame(actual, expected)
})

t.test('successive fetches that are large enough to be sent from the file', async (t) => {
  const broker = await ready(t, { 'milena.tail.cache.max.bytes': '65536' })
  const { committed, endOffset } = await interleave(broker, 20_000)
  const actual: number[] = []
  for (let from = 0; from < endOffset;) {
    const { offsets, nextOffset } = await deliver(broker.client, from, 150_000)
    actual.push(...offsets)
    from = nextOffset
  }
  t.strictSame(actual, committed)
})
