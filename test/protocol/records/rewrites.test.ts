// Whatever rewrites or copies a batch keeps its records, in every combination of the format's options.

import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import t from 'tap'
import { InletSelector } from '../../../broker/delivery/delay/inlet-selector.ts'
import { recordsAt, scan } from '../../../broker/delivery/delay/source-log.ts'
import { ViewSelector } from '../../../broker/delivery/delay/view-selector.ts'
import { SourceRecords } from '../../../broker/delivery/share/dead-letters/source-records.ts'
import { ReadBatches } from '../../../broker/delivery/share/read-batches.ts'
import type { Partition } from '../../../broker/replication/partition.ts'
import { BatchSealer, Nonces } from '../../../broker/security/encryption/batch-sealer.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { computeCrc, viewOf } from '../../../protocol/records/batch.ts'
import { buildBatch, buildBatchWithin } from '../../../protocol/records/builder.ts'
import { Conversion, type Offload } from '../../../protocol/records/conversion.ts'
import { downConvert } from '../../../protocol/records/down-convert.ts'
import { filterBatch } from '../../../protocol/records/filter.ts'
import { editHeaders, encodeHeaders } from '../../../protocol/records/headers.ts'
import * as at from '../../../protocol/records/layout.ts'
import type { LogRecord } from '../../../protocol/records/log-record.ts'
import { recompressBatch, recompressInPool } from '../../../protocol/records/recompress.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import { SEALED_OVERHEAD } from '../../../protocol/records/sealed.ts'
import { upConvertProduced, upConvertStored } from '../../../protocol/records/up-convert.ts'
import { RecordReader } from '../../../protocol/records/varint.ts'
import { defaultLogConfig } from '../../../storage/log/log-config.ts'
import { OLD_CODECS } from './old-messages.ts'

const seed = Number(process.env['SEED'] ?? randomInt(2 ** 31))
const random = new SeededRandom(seed)
const ROUNDS = Number(process.env['ROUNDS'] ?? 150)
const MIB = 1024 * 1024
/** Multiples of 4096, so that a number holds their differences exactly. The second is in nanoseconds. */
const [NOW, HUGE] = [2 ** 41, 2 ** 60]
const TIMES = [[-1], [NOW], [-1, 0, NOW, NOW + 63, NOW - 70_000], [NOW, HUGE, HUGE + 4096]]

const nextTurn = async () => {}
const offload: Offload = (inPool) => inPool(nextTurn)
const field = () => (random.chance(0.25) ? null : random.fill(new Uint8Array(random.pick([0, 1, 9, 55, 64, 300]))))
const hex = (bytes: Uint8Array | null) => bytes && Buffer.from(bytes).toString('hex')
const shown = ({ offset, timestamp, key, value, headers }: LogRecord) =>
  JSON.stringify([offset, timestamp, hex(key), hex(value), headers.map((one) => [one.key, hex(one.value)])])
const renumbered = (records: LogRecord[]) => records.map((record, offset) => ({ ...record, offset }))

function assertHolds(batches: Uint8Array[], records: LogRecord[]): void {
  assert.deepEqual(readRecords(Buffer.concat(batches)).map(shown), records.map(shown))
}

/** `records` is what a consumer has to get. */
function someBatch(codecs: readonly at.Codec[] = at.CODECS, times = random.pick(TIMES)) {
  const baseOffset = random.pick([0, 2 ** 40])
  let offset = baseOffset - 1
  const header = () => ({ key: random.pick(['', 'h', 'é']), value: field() })
  const written: LogRecord[] = Array.from({ length: random.between(1, 8) }, () => {
    offset += random.pick([1, 1, 2, 200])
    const headers = Array.from({ length: random.below(3) }, header)
    return { offset, timestamp: random.pick(times), key: field(), value: field(), headers }
  })
  const options = {
    ...(random.chance(0.4) && { logAppendTime: NOW + 4096 }),
    ...(random.chance(0.3) && { deleteHorizon: NOW + 8192 }),
    ...(random.chance(0.3) && { producerId: 7n, producerEpoch: 1, baseSequence: 5, transactional: true }),
    compression: random.pick(codecs),
    lastOffset: offset + random.below(3),
  }
  const records = written.map((record) => ({ ...record, timestamp: options.logAppendTime ?? record.timestamp }))
  return { bytes: buildBatch({ ...options, baseOffset, records: written }), records }
}

async function someMessages(times?: number[]) {
  const { bytes, records } = someBatch(OLD_CODECS, times)
  const limits = { magic: random.pick([0, 1] as const), fromOffset: random.pick(records).offset }
  const { messages } = await downConvert([bytes], new Conversion(offload), { ...limits, maxSize: MIB, maxCost: MIB })
  const lost = { headers: [], ...(limits.magic === 0 && { timestamp: -1 }) }
  const rest = records.filter(({ offset }) => offset >= limits.fromOffset)
  return { bytes: messages, records: rest.map((record): LogRecord => ({ ...record, ...lost })) }
}

/** A log that Kafka has written may hold the old formats. */
const someStored = async () => (random.chance(0.3) ? await someMessages() : someBatch())

function partitionOf(bytes: Uint8Array, end: number): Partition {
  const read = (_from, _size, _end, _isFirst, done) => done(0, [bytes], bytes.length, end)
  const log = { read, earliestOffset: 0, highWatermark: end, logEndOffset: end, abortedTransactions: () => [] }
  return { topic: 'plain', log: { ...log, config: defaultLogConfig } } as unknown as Partition
}

function property(name: string, check: () => Promise<void>): void {
  t.test(`${name} (SEED=${seed})`, async (t) => {
    for (let round = 0; round < ROUNDS; round++) await check()
    t.pass(`${ROUNDS} batches`)
  })
}

property('repeated compaction keeps the chosen records', async () => {
  let { bytes, records } = await someStored()
  for (let pass = 0; pass < 3; pass++) {
    records = records.filter(() => random.chance(0.8))
    const keeps = ({ offset }) => records.some((record) => record.offset === offset)
    const options = { newDeleteHorizon: random.pick([null, NOW]), wantsHorizon: false, keepsEmpty: random.chance(0.5) }
    const batches = new ReadBatches([bytes])
    const left: Uint8Array[] = []
    batches.forEach((index, slice, view, position) => {
      const filtered = filterBatch(slice, view, position, keeps, options)
      if (filtered === 'same') left.push(...batches.keep(batches.bases[index]!, batches.lasts[index]!))
      else if (filtered !== 'nothing') left.push(filtered)
    })
    assertHolds(left, records)
    bytes = Buffer.concat(left)
  }
})

property('compaction keeps all 64 bits of a timestamp', async () => {
  const delta = random.between(-5000, 5000)
  const timestamp = random.pick([2n ** 63n - 1n, 1_767_225_600_123_456_789n, -(2n ** 60n) - 1n, 2n ** 53n + 1n])
  const bytes = buildBatch({ records: [0, delta].map((time) => ({ key: field(), value: null, timestamp: time })) })
  const view = viewOf(bytes)
  view.setBigInt64(at.BASE_TIMESTAMP, timestamp - BigInt(delta))
  view.setUint32(at.CRC, computeCrc(bytes, view, 0))
  const options = { newDeleteHorizon: random.pick([null, NOW + 1]), wantsHorizon: false, keepsEmpty: false }
  const left = filterBatch(bytes, view, 0, ({ offset }) => offset === 1, options)
  assert(left instanceof Uint8Array)
  assert.equal(viewOf(left).getBigInt64(at.MAX_TIMESTAMP), timestamp < 0n ? -1n : timestamp)
  const reader = new RecordReader(left, at.RECORDS, left.length)
  reader.varint()
  reader.position++
  assert.equal(viewOf(left).getBigInt64(at.BASE_TIMESTAMP) + reader.exactVarlong(), timestamp)
})

property('recompression keeps the records', async () => {
  const { bytes, records } = someBatch()
  assertHolds([recompressBatch(bytes, viewOf(bytes), 0, random.pick(at.CODECS))], records)
  assertHolds([await recompressInPool(bytes, viewOf(bytes), 0, random.pick(at.CODECS), nextTurn)], records)
})

property('a sealed batch opens to the same bytes', async () => {
  const { bytes } = someBatch()
  const sealer = new BatchSealer({ currentVersion: 1, keyOf: () => new Uint8Array(32) }, new Nonces(random), 'id', 0)
  const [sealed, opened] = [new Uint8Array(bytes.length + SEALED_OVERHEAD), new Uint8Array(bytes.length)]
  sealer.seal(bytes, sealed)
  sealer.open(sealed, opened)
  assert.equal(hex(opened), hex(bytes))
})

property('views and delayed delivery copy every record', async () => {
  const { bytes, records } = await someStored()
  const end = records.at(-1)!.offset + 1
  const partition = partitionOf(bytes, end)
  const offsets: number[] = []
  await scan(partition, 0, end, ({ offset }) => offsets.push(offset) > 0)
  const copies = await recordsAt(partition, offsets, nextTurn)
  const viewed = copies.map(ViewSelector.prototype.convert)
  assertHolds([buildBatchWithin(random.pick([1, MIB]), { records: viewed, timestamp: NOW })], renumbered(records))
  const inlet = new InletSelector(null, partition, null)
  const released = buildBatch({ records: copies.map((copy) => inlet.convert(copy)), timestamp: NOW })
  assertHolds([released], renumbered(records.map((record) => ({ ...record, timestamp: NOW }))))
})

property('the source of a dead letter is copied with its headers', async () => {
  const { bytes, records } = await someStored()
  const record = random.pick(records)
  const { offset } = record
  const sources = new SourceRecords(partitionOf(bytes, offset + 1), [{ firstOffset: offset, lastOffset: offset }])
  await sources.read(offset)
  const source = sources.get(offset)!
  const added = { key: 'cause', value: field() }
  const encodedHeaders = editHeaders(source.encodedHeaders ?? encodeHeaders(source.headers), [], [added])
  const letter = buildBatch({ baseOffset: offset, records: [{ ...source, encodedHeaders }] })
  assertHolds([letter], [{ ...record, headers: [...record.headers, added] }])
})

property('trimming for a share group keeps the acquired records', async () => {
  const { bytes, records } = await someStored()
  const acquired = records.slice(random.below(records.length)).slice(0, 3)
  const [first, last] = [acquired[0]!.offset, acquired.at(-1)!.offset]
  const kept = readRecords(Buffer.concat(new ReadBatches([bytes]).keep(first, last)))
  assert.deepEqual(kept.filter(({ offset }) => offset >= first && offset <= last).map(shown), acquired.map(shown))
})

property('conversion keeps what the old formats can hold, down and up again', async () => {
  const { bytes, records } = await someMessages()
  assertHolds([bytes], records)
  assertHolds(await upConvertStored(bytes, offload), records)
  // A produced set becomes one batch, so it is refused if its timestamps are too far apart.
  const produced = await someMessages(random.pick(TIMES.slice(0, -1)))
  assertHolds([await upConvertProduced(produced.bytes, new Conversion(offload), MIB)], renumbered(produced.records))
})
