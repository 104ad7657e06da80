// The rewrite of a log's first segment: what it keeps, what it waits for, and what it costs.

import { strict as assert } from 'node:assert'
import t from 'tap'
import { retry } from '../../../host/scheduling/retry.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { buildEndTransactionBatch } from '../../../protocol/records/control.ts'
import { CODECS, type Codec } from '../../../protocol/records/layout.ts'
import { checkSegment } from '../../../storage/cleaner/checked-cleaning.ts'
import { LogTrimmer } from '../../../storage/cleaner/log-trimmer.ts'
import { Pace } from '../../../storage/cleaner/pace.ts'
import { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import type { Log } from '../../../storage/log/log.ts'
import { defaultLogConfig } from '../../../storage/log/log-config.ts'
import { IDLE_LISTENER } from '../../../storage/log/log-options.ts'
import { valuesOf } from '../durability/journal/journaled-logs.ts'
import { CLEANER, filesWith, TOPIC_ID } from '../logs.ts'

const DELAY_MS = 2000
const BOUND_MS = DELAY_MS + 500
const timestamp = 1_767_225_600_000

const batchOf = (values: string[], options = {}) =>
  buildBatch({ timestamp, records: values.map((value) => ({ key: null, value: Buffer.from(value) })), ...options })
const by = (producerId: bigint) => ({ producerId, producerEpoch: 0, baseSequence: 0 })
const idempotent = () => batchOf(['secret'], by(1n))

class World {
  readonly simulation
  readonly node
  directory!: LogDirectory
  log!: Log

  constructor(seed = 1) {
    this.simulation = simulate(seed)
    this.node = this.simulation.node('a')
  }

  async open(): Promise<this> {
    const options = { erasureDelayMs: DELAY_MS, journalSize: 65_536, journalAfterSyncs: 0 }
    const environment = createStorageEnvironment(this.node.host, options)
    const intervals = { retentionCheckIntervalMs: 200, firstRetentionCheckMs: 200, checkpointIntervalMs: 2200 }
    this.directory = LogDirectory.open({ environment, path: '/data', nodeId: 1, clusterId: null, ...intervals })
    const config = { ...defaultLogConfig, fileDeleteDelayMs: 10, indexIntervalBytes: 1, retentionMs: -1 }
    this.log = this.directory.openLog('topic', TOPIC_ID, 0, config)
    await this.simulation.complete(this.directory.whenRecovered())
    this.log.updateHighWatermark(this.log.logEndOffset)
    new LogTrimmer(environment, [this.directory], () => ({ ...CLEANER, backoffMs: 100 })).start()
    return this
  }

  async append(bytes: Uint8Array, origin: 'client' | 'coordinator' = 'client'): Promise<void> {
    assert.equal(this.log.append(bytes, 1, origin).errorCode, 0)
    this.log.requestSync()
    await this.simulation.run(50)
    this.log.updateHighWatermark(this.log.durableEndOffset)
  }

  /** The log starts at 3, inside an aborted transaction's batch. Producer 2 has an open one below the start. */
  async fill(compression: Codec = 'none'): Promise<this> {
    await this.open()
    await this.append(idempotent())
    await this.append(batchOf(['secret'], { ...by(2n), transactional: true }))
    await this.append(batchOf(['secret', 'a', 'b'], { ...by(3n), transactional: true, compression }))
    await this.append(buildEndTransactionBatch({ ...by(3n), timestamp }, 'abort', 0), 'coordinator')
    await this.append(batchOf(['c']))
    this.log.deleteRecordsBefore(3)
    await this.simulation.complete(this.directory.persistLogStartOffsets())
    return this
  }

  /** Tries again as a follower does. */
  truncate(offset: number): Promise<void> {
    const options = { firstMs: 1, maxMs: 1, maxAttempts: 100, isRetried: ({ reason }) => reason === 'exhausted' }
    return this.simulation.complete(retry(this.node.host, options, () => this.log.truncateLater(offset, () => {})))
  }

  async restart(how: 'crash' | 'kill'): Promise<void> {
    this.node[how]()
    this.node.restart()
    await this.open()
  }

  /** Runs until the new segment has the name .swap. The fsync that follows lasts until the result is called. */
  async stallSwap(): Promise<() => void> {
    const { disk } = this.node.host
    const sync = disk.syncDirectoryLater.bind(disk)
    let resume: (() => void) | undefined
    disk.syncDirectoryLater = (path, done) => {
      if (resume || !this.node.disk.names(path).some((name) => name.endsWith('.swap'))) return sync(path, done)
      disk.syncDirectory(path)
      resume = () => done(null)
    }
    await this.simulation.runUntil(() => resume !== undefined)
    return resume!
  }

  get state() {
    const { log } = this
    return {
      offsets: [log.logStartOffset, log.lastStableOffset, log.logEndOffset],
      values: valuesOf(log),
      aborted: log.abortedTransactions(3, 7),
      isRetry: log.isRetry(idempotent()),
      isOpen: log.producers.hasOpenTransaction(2n, 0),
      mayHaveGaps: log.integrity.mayHaveGaps,
    }
  }

  get baseOffsets(): number[] {
    return this.log.segments.map(({ baseOffset }) => baseOffset)
  }

  lines(pattern: RegExp): string[] {
    return this.node.logger.lines().filter((line) => pattern.test(line))
  }
}

t.test('records, transactions and producers stay as they were, and the scrub finds nothing', async (t) => {
  for (const codec of CODECS) {
    const world = await new World().fill(codec)
    const { state, log, node, simulation } = world
    t.has(state, { isRetry: true, isOpen: true, aborted: [{ firstOffset: 2 }] })
    await simulation.run(BOUND_MS)
    t.strictSame([world.baseOffsets, world.state, filesWith(node, 'secret')], [[3, 7], state, []], codec)
    const pace = new Pace(
      node.host,
      () => Number.POSITIVE_INFINITY,
      () => false,
    )
    await simulation.complete(checkSegment(log, log.segments[0]!, pace, () => {}))
    t.same(world.lines(/warn|error/i), [])
  }
})

t.test('a truncation at any moment of the rewrite stands, with the records that follow it', async (t) => {
  let waitMs = 0
  for (let isPastEnd = false; !isPastEnd; waitMs += 0.5) {
    const world = await new World().fill()
    const { log, node, simulation } = world
    await simulation.runUntil(() => node.disk.names(log.directory).some((name) => name.endsWith('.cleaned')))
    await simulation.run(waitMs)
    isPastEnd = world.lines(/records erased/).length > 0
    await world.truncate(5)
    for (const value of ['d', 'e']) await world.append(batchOf([value]))
    await world.restart('crash')
    assert.deepEqual(valuesOf(world.log), ['a', 'b', 'd', 'e'], `after ${waitMs} ms`)
  }
  t.ok(waitMs > 2)
})

t.test('a truncation waits for a swap, and stands after a power failure', async (t) => {
  for (let seed = 0; seed < 8; seed++) {
    const world = await new World(seed).fill()
    const resume = await world.stallSwap()
    t.throws(() => world.log.truncateTo(5), { reason: 'exhausted' })
    resume()
    await world.truncate(5)
    for (const value of ['d', 'e']) await world.append(batchOf([value]))
    await world.restart('crash')
    t.strictSame([valuesOf(world.log), world.lines(/missing/)], [['a', 'b', 'd', 'e'], []], `seed ${seed}`)
  }
})

t.test('a hold on the files or on rewriting is waited for', async (t) => {
  for (const hold of [{ reason: 'backup', files: 0 } as const, { reason: 'move', rewriting: 0 } as const]) {
    const world = await new World().fill()
    const holds = [hold]
    world.log.listener = { ...IDLE_LISTENER, holds }
    await world.simulation.run(2 * BOUND_MS)
    t.equal(world.baseOffsets[0], 0)
    holds.pop()
    await world.simulation.run(500)
    t.same(world.baseOffsets, [3, 7])
  }
})

t.test('damage below the start is left out, and damage above it is not copied', async (t) => {
  for (const isBelow of [true, false]) {
    const world = await new World().fill()
    const segment = world.log.segments[0]!
    world.log.roll()
    world.node.disk.flipBit(segment.path('.log'), isBelow ? 70 : segment.size - 2, 0)
    await world.simulation.run(BOUND_MS)
    t.same([world.baseOffsets[0], world.lines(/cannot be erased/).length], isBelow ? [3, 0] : [0, 1])
  }
})

t.test('constant purging rewrites nothing, and a backlog is rewritten once per delay', async (t) => {
  for (const backlog of [2, 100]) {
    const world = await new World().open()
    const { log, node, simulation } = world
    while (log.logEndOffset < backlog) await world.append(batchOf(['v']))
    let truncationCount = 0
    node.disk.fault = (operation, path) => {
      if (operation === 'truncate' && path.endsWith('journal-0') && node.disk.bytes(path).length > 0) truncationCount++
      return null
    }
    for (const endMs = simulation.nowMs + 5 * DELAY_MS; simulation.nowMs < endMs;) {
      await world.append(batchOf(['v']))
      log.deleteRecordsBefore(log.highWatermark - backlog)
    }
    const rewriteCount = world.lines(/records erased/).length
    t.ok(backlog === 2 ? rewriteCount === 0 : rewriteCount > 0 && rewriteCount <= 5, `${rewriteCount} rewrites`)
    t.ok(truncationCount > 0 && truncationCount <= 5, `the journal was emptied ${truncationCount} times`)
  }
})

t.test('restarts do not put the erasure off', async (t) => {
  const world = await new World().fill()
  for (let count = 0; count < 6; count++) {
    await world.restart('kill')
    await world.simulation.run(0.45 * DELAY_MS)
  }
  t.same(filesWith(world.node, 'secret'), [])
})

t.test('a record that a clean stop has left in the journal is erased by the next run', async (t) => {
  const world = await new World().open()
  for (const value of ['prepares the journal', 'secret']) await world.append(batchOf([value]))
  await world.simulation.complete(world.directory.close(1))
  await world.restart('kill')
  t.match(filesWith(world.node, 'secret'), [/journal/, /log$/])
  world.log.deleteRecordsBefore(2)
  await world.simulation.run(700)
  t.same(filesWith(world.node, 'secret'), [])
})
