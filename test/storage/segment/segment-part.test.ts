import t from 'tap'
import { type FilePart, isPart, MAX_PIECE_SIZE } from '../../../host/file-part.ts'
import { release, releaseAll } from '../../../host/memory/slab.ts'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { type Simulation, simulate } from '../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { LogConfig } from '../../../storage/log/log-config.ts'
import { openLog } from '../logs.ts'

const COUNT = 400
const VALUE_SIZE = 10_000
/** Of one read. */
const SIZE = 2_500_000

/** With batches of 10 KB, none of them in memory, of which the first has been read. */
async function world(config: Partial<LogConfig> = {}) {
  const simulation = simulate(1)
  const node = simulation.node('a', { disk: { readLatencyMs: [0.1, 0.1] } })
  const environment = createStorageEnvironment(node.host, { tailCacheSize: 0 })
  const log = openLog(node, config, { environment })
  for (let index = 0; index < COUNT; index++) {
    log.append(buildBatch({ records: [{ key: null, value: new Uint8Array(VALUE_SIZE).fill(index) }] }), 0, 'client')
  }
  await simulation.run(100)
  releaseAll(await read(simulation, log, 0, 1))
  return { simulation, node, log, reads: environment.reads }
}

function read(simulation: Simulation, log: Log, offset: number, maxSize: number): Promise<Uint8Array[]> {
  return simulation.complete(
    new Promise((resolve) => log.read(offset, maxSize, log.logEndOffset, true, (_code, slices) => resolve(slices))),
  )
}

/** The part with which a fetch from offset 1 on is answered, and where it ends. */
function partOf(log: Log, endOffset = log.logEndOffset, from = 1) {
  let found: { part: FilePart; nextOffset: number } | undefined
  log.readToSend(from, SIZE, endOffset, true, (_code, chunks, size, nextOffset) => {
    const [part] = chunks
    if (part !== undefined && isPart(part) && part.length === size) found = { part, nextOffset }
  })
  if (found === undefined) throw new Error('the answer is not a part')
  return found
}

async function takeAll(simulation: Simulation, part: FilePart): Promise<Buffer> {
  const pieces: Uint8Array[] = []
  while (part.leftSize > 0) {
    let isReady = false
    const onReady = new Promise<void>((resolve) => {
      const piece = part.take(resolve)
      if (piece === null) return
      pieces.push(new Uint8Array(piece))
      release(piece)
      isReady = true
    })
    if (!isReady) await simulation.complete(onReady)
  }
  return Buffer.concat(pieces)
}

const offsetsOf = (bytes: Uint8Array): number[] => readRecords(bytes).map(({ offset }) => offset)
const range = (from: number, end: number): number[] => Array.from({ length: end - from }, (_, index) => from + index)

t.test('what has been come to is sent in parts: whole batches, one part behind the other, in pieces', async (t) => {
  const { simulation, node, log } = await world()
  const { freeSize } = node.host.slabs
  const first = partOf(log)
  t.ok(first.part.length > SIZE - 2 * VALUE_SIZE && first.part.length <= SIZE, `${first.part.length}`)
  t.strictSame(offsetsOf(await takeAll(simulation, first.part)), range(1, first.nextOffset))
  const second = partOf(log, log.logEndOffset, first.nextOffset)
  t.strictSame(offsetsOf(await takeAll(simulation, second.part)), range(first.nextOffset, second.nextOffset))
  t.ok(second.nextOffset > COUNT - 4)
  t.ok(node.host.slabs.freeSize - freeSize <= 2 * MAX_PIECE_SIZE, 'there was never more than a piece in memory')
})

t.test('no part reaches beyond what its reader may see, and too little is no part', async (t) => {
  const { simulation, log } = await world()
  const { part, nextOffset } = partOf(log, 100)
  t.ok(nextOffset > 97 && nextOffset <= 100, `${nextOffset}`)
  t.strictSame(offsetsOf(await takeAll(simulation, part)), range(1, nextOffset))
  log.readToSend(1, SIZE, 5, true, (_code, chunks, _size, next) => {
    t.notOk(chunks.some(isPart))
    t.equal(next, 5)
  })
})

t.test('of a segment that is deleted the rest comes into memory before its file goes', async (t) => {
  const { simulation, node, log } = await world({ segmentBytes: 3_000_000 })
  const { part, nextOffset } = partOf(log)
  const first = part.take(() => t.fail('it was there'))
  t.ok(first !== null)
  log.updateHighWatermark(log.logEndOffset)
  log.deleteRecordsBefore(log.segments[1]!.baseOffset)
  await simulation.run(1000)
  runBlocking(log.deleteExpired())
  t.equal(log.segments[0]!.baseOffset, log.logStartOffset)
  await simulation.run(log.config.fileDeleteDelayMs + 60_000)
  t.notOk(node.host.disk.exists(`${log.directory}/00000000000000000000.log`))
  t.notOk(node.host.disk.exists(`${log.directory}/00000000000000000000.log.deleted`))
  const rest = await takeAll(simulation, part)
  t.strictSame(offsetsOf(Buffer.concat([first!, rest])), range(1, nextOffset))
})

t.test('of a log that is left behind the rest is sent, but not more than there is memory for', async (t) => {
  const { simulation, log } = await world()
  const { part, nextOffset } = partOf(log)
  const others = Array.from({ length: 40 }, () => partOf(log).part)
  log.abandon()
  await simulation.run(1)
  t.strictSame(offsetsOf(await takeAll(simulation, part)), range(1, nextOffset))
  t.throws(() => others.at(-1)?.take(() => {}), { name: 'DiskError', reason: 'missing' })
  for (const other of others) other.drop()
  const again = await world()
  const next = partOf(again.log)
  again.log.abandon()
  await again.simulation.run(1)
  t.strictSame(offsetsOf(await takeAll(again.simulation, next.part)), range(1, next.nextOffset), 'there is room again')
})

t.test('what is truncated is not sent, what lies before is', async (t) => {
  const { log } = await world()
  const { part } = partOf(log)
  const before = partOf(log, 90).part
  log.truncateTo(100)
  t.throws(() => part.take(() => {}), { name: 'DiskError', reason: 'missing' })
  t.ok(before.take(() => {}) !== null)
})

t.test('on a disk that is slow the pool reads, and what is dropped meanwhile is held by nobody', async (t) => {
  const { simulation, node, log, reads } = await world()
  const { part, nextOffset } = partOf(log)
  const dropped = partOf(log, log.logEndOffset, 1).part
  reads.failed(log.segments[0]!)
  node.disk.options.readLatencyMs = [50, 50]
  t.equal(
    dropped.take(() => t.fail('nobody waits')),
    null,
  )
  const { freeSize } = node.host.slabs
  dropped.drop()
  dropped.drop()
  await simulation.run(100)
  t.equal(node.host.slabs.freeSize, freeSize + MAX_PIECE_SIZE)
  t.strictSame(offsetsOf(await takeAll(simulation, part)), range(1, nextOffset))
})

t.test('a disk that fails ends the part, and the next fetch is told', async (t) => {
  const { simulation, node, log } = await world()
  const { part } = partOf(log)
  node.disk.fault = (operation) => (operation === 'read' ? 'failed' : null)
  t.throws(() => part.take(() => {}), { name: 'DiskError', reason: 'failed' })
  const errorCode = await simulation.complete(
    new Promise<number>((resolve) => log.readToSend(1, SIZE, log.logEndOffset, true, resolve)),
  )
  t.equal(errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
})

t.test('a disk that fails when the part would be found is told as always', async (t) => {
  const { simulation, node, log } = await world()
  node.disk.fault = (operation) => (operation === 'read' ? 'failed' : null)
  const errorCode = await simulation.complete(
    new Promise<number>((resolve) => log.readToSend(1, SIZE, log.logEndOffset, true, resolve)),
  )
  t.equal(errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
})

t.test('the memory of a rest counts until it is sent, and that of other pieces does not count', async (t) => {
  const { simulation, log, reads } = await world()
  await takeAll(simulation, partOf(log).part)
  t.equal(reads.restSize, 0)
  const { part } = partOf(log)
  log.abandon()
  await simulation.run(1)
  t.equal(reads.restSize, part.length)
  await takeAll(simulation, part)
  t.equal(reads.restSize, 0)
})
