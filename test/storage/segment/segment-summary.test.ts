import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { buildEndTransactionBatch } from '../../../protocol/records/control.ts'
import type { Log } from '../../../storage/log/log.ts'
import { seed } from '../../host/implementations.ts'
import { openLog } from '../logs.ts'

const START_MS = 1_767_225_600_000
const records = [{ key: null, value: new Uint8Array(100) }]

/** Each batch gets a segment of its own. */
function start() {
  const simulation = simulate(seed)
  const node = simulation.node('broker')
  const log = openLog(node, { segmentBytes: 200 })
  const append = (timestamp: number, producer = {}) => {
    const { errorCode } = log.append(buildBatch({ records, timestamp, ...producer }), 0, 'client')
    if (errorCode !== 0) throw new Error(`append: error ${errorCode}`)
  }
  const settle = async () => {
    await simulation.run(1000)
    log.updateHighWatermark(log.logEndOffset)
  }
  return { simulation, random: node.host.random, log, append, settle }
}

/** Counts how often anything looks at the indexes of a segment. */
function countVisits(log: Log): { count: number } {
  const visits = { count: 0 }
  for (const segment of log.segments) {
    const { indexes } = segment
    const get = () => {
      visits.count++
      return indexes
    }
    const { pin } = segment
    Object.defineProperty(segment, 'indexes', { get })
    segment.pin = () => {
      visits.count++
      pin.call(segment)
    }
  }
  return visits
}

t.test('a read of each segment visits a constant number of segments, whatever the kind of read', async (t) => {
  const count = 300
  const { simulation, log, append, settle } = start()
  for (let index = 0; index < count; index++) append(START_MS + index)
  await settle()
  t.equal(log.segments.length, count)
  const visits = countVisits(log)
  const reads: Record<string, (index: number) => unknown> = {
    read_committed: (index) => log.abortedTransactions(index, index + 1),
    'by time': (index) => simulation.complete(log.offsetForTimestamp(START_MS + index)),
    'largest time': () => simulation.complete(log.offsetOfMaxTimestamp()),
  }
  for (const [name, read] of Object.entries(reads)) {
    visits.count = 0
    for (let index = 0; index < count; index++) await read(index)
    t.ok(visits.count < 20 * count, `${name}: ${visits.count} visits`)
  }
})

t.test(`searches agree with a list of all records while the log grows and is cut (seed ${seed})`, async (t) => {
  const { simulation, random, log, append, settle } = start()
  let times: number[] = []
  let aborted: number[] = []
  for (let round = 0; round < 80; round++) {
    const timestamp = START_MS + random.below(100)
    if (random.below(8) === 0) {
      const producer = { producerId: BigInt(round), producerEpoch: 0 }
      aborted.push(times.length)
      append(timestamp, { ...producer, baseSequence: 0, transactional: true })
      log.append(buildEndTransactionBatch({ ...producer, timestamp }, 'abort', 0), 0, 'coordinator')
      times.push(timestamp)
    } else append(timestamp)
    times.push(timestamp)
    await settle()
    const end = times.length - 3
    if (round % 25 === 24 && !aborted.includes(end - 1)) {
      log.truncateTo(end)
      times = times.slice(0, end)
      aborted = aborted.filter((offset) => offset < end)
      await settle()
    }
    const sought = START_MS + random.below(110)
    const from = random.below(times.length)
    t.strictSame(
      {
        byTime: (await simulation.complete(log.offsetForTimestamp(sought)))?.offset ?? -1,
        latest: (await simulation.complete(log.offsetOfMaxTimestamp()))?.offset,
        aborted: log.abortedTransactions(from, from + 10).map(({ firstOffset }) => firstOffset),
      },
      {
        byTime: times.findIndex((time) => time >= sought),
        latest: times.indexOf(Math.max(...times)),
        aborted: aborted.filter((offset) => offset + 1 >= from && offset < from + 10),
      },
    )
  }
})
