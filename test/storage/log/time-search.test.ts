// Offsets by time, and what a segment knows of the times in it.

import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { setMaxTimestamp, viewOf } from '../../../protocol/records/batch.ts'
import { type BatchOptions, buildBatch } from '../../../protocol/records/builder.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { CODECS } from '../../../protocol/records/layout.ts'
import { openLog } from '../logs.ts'

const record = (value: string, options: BatchOptions): Uint8Array =>
  buildBatch({ ...options, records: [{ key: null, value: new TextEncoder().encode(value) }] })

t.test('offsets by time: the first record at or after it, in any segment, under any codec', async (t) => {
  const simulation = simulate(10)
  const log = openLog(simulation.node('a'), { segmentBytes: 1500, indexIntervalBytes: 100 })
  const start = 1_767_000_000_000
  for (let index = 0; index < 60; index++) {
    const value = new Uint8Array(50)
    const timestamps = [start + index * 10, start + index * 10 + 5, start + index * 10 + 2]
    const batch = buildBatch({
      compression: CODECS[index % CODECS.length]!,
      records: timestamps.map((timestamp) => ({ key: null, value, timestamp })),
    })
    log.append(batch, 3, 'client')
    if (index % 7 === 0) await simulation.run(1)
  }
  t.ok(log.segments.length > 3)
  t.same(await simulation.complete(log.offsetForTimestamp(0)), { offset: 0, timestamp: start, leaderEpoch: 3 })
  for (const index of [0, 13, 31, 59]) {
    t.match(await simulation.complete(log.offsetForTimestamp(start + index * 10)), {
      offset: index * 3,
      timestamp: start + index * 10,
    })
    t.match(await simulation.complete(log.offsetForTimestamp(start + index * 10 + 1)), {
      offset: index * 3 + 1,
      timestamp: start + index * 10 + 5,
    })
  }
  t.equal(await simulation.complete(log.offsetForTimestamp(start + 596)), null)
  t.match(await simulation.complete(log.offsetOfMaxTimestamp()), { offset: 178, timestamp: start + 595 })
  log.updateHighWatermark(180)
  log.deleteRecordsBefore(100)
  t.match(await simulation.complete(log.offsetForTimestamp(start)), { offset: 100 })
  t.equal(await simulation.complete(openLog(simulation.node('b')).offsetOfMaxTimestamp()), null)
})

t.test('a search by time passes over a batch whose records cannot be read', async (t) => {
  const simulation = simulate(10)
  const log = openLog(simulation.node('a'))
  const spoilt = record('a', { timestamp: 500, compression: 'gzip' })
  spoilt.fill(0xff, spoilt.length - 10)
  const view = viewOf(spoilt)
  view.setUint32(17, crc32c(spoilt, 21))
  t.match(log.append(spoilt, 0, 'validated-client'), { errorCode: ErrorCode.NONE })
  log.append(record('b', { timestamp: 500 }), 0, 'client')
  t.match(await simulation.complete(log.offsetForTimestamp(400)), { offset: 1, timestamp: 500 })
  t.match(await simulation.complete(log.offsetOfMaxTimestamp()), { offset: 1 })
})

t.test('a search by time finds the first record that is left, however many before it are not', async (t) => {
  const simulation = simulate(10)
  const log = openLog(simulation.node('a'))
  for (let index = 0; index < 30; index++) log.append(record('a', { timestamp: 100 + index }), 0, 'client')
  log.updateHighWatermark(30)
  log.deleteRecordsBefore(20)
  t.match(await simulation.complete(log.offsetForTimestamp(1)), { offset: 20, timestamp: 120 })
})

t.test('a search by time does not go on for ever where headers claim times that no record has', async (t) => {
  const simulation = simulate(10)
  const log = openLog(simulation.node('a'))
  for (let index = 0; index < 20; index++) {
    const bytes = record('a', { timestamp: 100, compression: 'gzip' })
    setMaxTimestamp(bytes, viewOf(bytes), 0, 900)
    t.match(log.append(bytes, 0, 'validated-client'), { errorCode: ErrorCode.NONE })
  }
  t.match(await simulation.complete(log.offsetForTimestamp(500)), { offset: 8, timestamp: 900 })
})

t.test('the largest time is that of a record that is left', async (t) => {
  const times = [900, 500, 600, 550]
  const batches = [[times], times.map((time) => [time])]
  for (const each of batches) {
    const simulation = simulate(10)
    const log = openLog(simulation.node('a'))
    for (const timestamps of each) {
      const value = new Uint8Array(1)
      const bytes = buildBatch({ records: timestamps.map((timestamp) => ({ key: null, value, timestamp })) })
      log.append(bytes, 0, 'client')
    }
    log.updateHighWatermark(4)
    log.deleteRecordsBefore(1)
    t.match(
      await simulation.complete(log.offsetOfMaxTimestamp()),
      { offset: 2, timestamp: 600 },
      `${each.length} batches`,
    )
    log.deleteRecordsBefore(4)
    t.equal(await simulation.complete(log.offsetOfMaxTimestamp()), null)
  }
})

t.test('after a clean start the largest time is known without reading a segment from there on', async (t) => {
  const simulation = simulate(11)
  const node = simulation.node('a')
  const log = openLog(node)
  log.append(record('a', { timestamp: 2000 }), 0, 'client')
  for (let count = 0; count < 300; count++) log.append(record('a'.repeat(10_000), { timestamp: 1000 }), 0, 'client')
  log.close()
  node.restart()
  const again = openLog(node, {}, { cleanShutdown: true })
  let reads = 0
  node.disk.fault = (operation, path) => {
    if (operation === 'read' && path.endsWith('.log')) reads++
    return null
  }
  again.append(record('a', { timestamp: 1000 }), 0, 'client')
  t.ok(reads <= 3, `${reads} reads`)
  t.match(await simulation.complete(again.offsetOfMaxTimestamp()), { offset: 0, timestamp: 2000 })
})

t.test(
  'the largest time is that of the records between the begin of the log and an end, whatever comes behind',
  async (t) => {
    const simulation = simulate(12)
    const node = simulation.node('a')
    const log = openLog(node, { segmentBytes: 1500, indexIntervalBytes: 150 })
    const times: number[] = []
    const append = (): void => {
      times.push(1000 + times.length + node.host.random.below(30))
      log.append(record('a', { timestamp: times.at(-1)! }), 0, 'client')
    }
    for (let count = 0; count < 60; count++) append()
    log.updateHighWatermark(60)
    for (let start = 0; start < 60; start += 7) {
      log.deleteRecordsBefore(start)
      for (let end = start + 1; end <= 60; end += 4) {
        const found = log.offsetOfMaxTimestamp(end)
        append()
        const timestamp = Math.max(...times.slice(start, end))
        t.match(await simulation.complete(found), { timestamp, offset: times.indexOf(timestamp, start) })
      }
    }
  },
)

t.test('the max timestamp is that of a record between the log start and the given end, if there is one', async (t) => {
  const simulation = simulate(10)
  const log = openLog(simulation.node('a'))
  const timestamps = [300, 100, 200, 150, 400]
  for (const timestamp of timestamps) {
    if (timestamp === 150) log.roll()
    log.append(record('a', { timestamp }), 0, 'client')
  }
  await simulation.run(10)
  log.updateHighWatermark(timestamps.length)
  for (let start = 0; start < timestamps.length; start++) {
    log.deleteRecordsBefore(start)
    for (let end = start; end <= timestamps.length; end++) {
      const found = await simulation.complete(log.offsetOfMaxTimestamp(end))
      const expected = timestamps.indexOf(Math.max(...timestamps.slice(start, end)))
      t.equal(found?.offset ?? -1, expected, `from ${start} to ${end}`)
    }
  }
})
