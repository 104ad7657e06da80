// A queue buffers 200 million messages of 10 bytes, and is drained over the Kafka wire with none missing or repeated,
// in bounded memory. The broker gets kill -9 when the queue is full, and again when half of it is drained.
//
//   node --conditions=milena-source bench/queues/buffer.ts [--messages N]      needs 4 GB of disk

import assert from 'node:assert/strict'
import { parseArgs } from 'node:util'
import { viewOf } from '../../protocol/records/batch.ts'
import { BatchCursor } from '../../protocol/records/cursor.ts'
import { Report } from '../../test/clients/harness.ts'
import { cpuSeconds, diskSize, residentSize } from '../sampler.ts'
import { Service } from './service.ts'
import { consumeShared, type Fetched } from './share-consumer.ts'

const MAX_RESIDENT_MB = 400
const RECORD_LOCKS = 10_000

const { values } = parseArgs({ options: { messages: { type: 'string', default: '200000000' } } })
const locks = ['group.share.max.partition.max.record.locks', 'group.share.partition.max.record.locks']
const service = await Service.start(locks.map((name) => `${name}=${RECORD_LOCKS}`))
const { broker, session } = service
const queue = await service.createQueue('buffer')
const report = new Report('buffer')
const nextOffsets = new Array<number>(queue.partitions).fill(0)
let sent = 0
let accepted = 0

/** The acquired offsets follow the previous ones, and come in intact batches. */
function checkFetched({ partitionIndex, acquiredRecords, records }: Fetched): void {
  const first = nextOffsets[partitionIndex]!
  for (const { firstOffset, lastOffset, deliveryCount } of acquiredRecords) {
    assert.deepEqual([Number(firstOffset), deliveryCount], [nextOffsets[partitionIndex], 1])
    nextOffsets[partitionIndex] = Number(lastOffset) + 1
  }
  const bytes = records ?? new Uint8Array()
  const cursor = new BatchCursor()
  cursor.reset(bytes, viewOf(bytes), 0, bytes.length)
  let covered = first
  for (; cursor.next(); covered = cursor.lastOffset + 1) assert.ok(cursor.baseOffset <= covered && cursor.verifyCrc())
  assert.ok(covered >= nextOffsets[partitionIndex]!, 'the response has the acquired records')
}

async function drainTo(count: number): Promise<void> {
  const onAccepted = (more: number) => {
    accepted += more
  }
  const options = { maxRecords: RECORD_LOCKS / 2, goesOn: () => accepted < count, onFetched: checkFetched, onAccepted }
  await Promise.all(
    nextOffsets.map((_, partition) => consumeShared(broker.bootstrap, queue, { ...options, partition })),
  )
}

async function restart(): Promise<void> {
  await broker.stop('SIGKILL')
  process.stdout.write(`# restarted in ${Math.round(await broker.start())} ms\n`)
  await session.untilServed()
}

async function phase(name: string, run: () => Promise<void>): Promise<void> {
  if (report.failed > 0) return
  await report.check(name, async () => {
    await run()
    const [group] = (await session.call('GET', `${queue.path}/groups`)).groups
    const counters = [group.produced_messages, group.consumed_messages, group.available_messages]
    assert.deepEqual(counters, [sent, accepted, sent - accepted])
    const peakMb = Math.round(residentSize(broker.pid, 'VmHWM') / 1e6)
    const diskMb = Math.round((await diskSize(broker.dataDir)) / 1e6)
    const used = `${cpuSeconds(broker.pid)} CPU s, ${peakMb} MB resident at most, ${diskMb} MB on disk`
    process.stdout.write(`# ${sent} sent, ${accepted} accepted; ${used}\n`)
    assert.ok(peakMb < MAX_RESIDENT_MB, `${peakMb} MB are resident`)
  })
}

await phase('the queue fills', async () => {
  sent = await service.fill(queue, { count: Number(values.messages), recordSize: 10, batchSize: 110_000 })
})
await phase('half is drained after kill -9', async () => {
  await restart()
  await drainTo(sent / 2)
})
await phase('the rest is drained after another kill -9', async () => {
  await restart()
  await drainTo(sent)
  assert.equal(accepted, sent)
})
await broker.dispose()
process.stdout.write(`buffer: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
