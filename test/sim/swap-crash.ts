// Segment swaps beside appends, reads, truncations and retention, with disk errors and crashes at any moment. Each swap
// merges segments without changing a byte, so the log must always have exactly the records and the aborted transactions
// of the model. A log may go offline only after an error that is not transient.

import { strict as assert } from 'node:assert'
import { awaitIo, DiskError } from '../../host/disk.ts'
import { releaseAll } from '../../host/memory/slab.ts'
import { type Coroutine, TimeBudget } from '../../host/scheduling/coroutines.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import { simulate } from '../../host/simulated/simulation.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { buildEndTransactionBatch } from '../../protocol/records/control.ts'
import { CleaningAborted } from '../../storage/cleaner/pace.ts'
import { removeCleaned, swapIn } from '../../storage/cleaner/segment-swap.ts'
import { LogDirectory } from '../../storage/directory/log-directory.ts'
import { createStorageEnvironment } from '../../storage/environment.ts'
import type { Log } from '../../storage/log/log.ts'
import { defaultLogConfig } from '../../storage/log/log-config.ts'
import { IDLE_LISTENER } from '../../storage/log/log-options.ts'
import { reading } from '../../storage/segment/file-reads.ts'
import type { Segment } from '../../storage/segment/segment.ts'
import { visit } from '../../storage/segment/segment-visit.ts'
import { id, valuesOf } from '../storage/durability/journal/journaled-logs.ts'

const LIVES = 6
const MARKER = null
const FOLDER = '/data/topic-0'
const timestamp = 1_767_225_600_000

export async function runSwapCrash(seed: number, onLog: (line: string) => void = () => {}) {
  const run = new SwapRun(seed)
  try {
    for (let life = 0; life < LIVES; life++) await run.live()
    await run.open()
    assert.ok(run.counts.swaps + run.counts.offline > 0, 'no swap has ended')
    return run.counts
  } finally {
    run.node.logger.lines().forEach(onLog)
  }
}

class SwapRun {
  readonly counts = { appends: 0, swaps: 0, errors: 0, truncations: 0, refusals: 0, offline: 0 }
  readonly node
  readonly #simulation
  /** The value at each offset. */
  readonly #model: (string | typeof MARKER)[] = []
  #deletedOffset = 0
  #durableOffset = 0
  #directory!: LogDirectory
  #log!: Log

  constructor(seed: number) {
    this.#simulation = simulate(seed)
    this.node = this.#simulation.node('a', { disk: { readLatencyMs: [0.1, 20] } })
  }

  async open(): Promise<void> {
    const environment = createStorageEnvironment(this.node.host, { journalSize: 0 })
    const intervals = { retentionCheckIntervalMs: 20, firstRetentionCheckMs: 20, checkpointIntervalMs: 50 }
    this.#directory = LogDirectory.open({ environment, path: '/data', nodeId: 1, clusterId: null, ...intervals })
    const log = this.#directory.openLog('topic', id, 0, { ...defaultLogConfig, fileDeleteDelayMs: 10, retentionMs: -1 })
    this.#log = log
    await this.#simulation.complete(this.#directory.whenRecovered())
    log.listener = { ...IDLE_LISTENER, onDurable: () => log.updateHighWatermark(log.durableEndOffset) }
    log.updateHighWatermark(log.logEndOffset)
    this.#check()
  }

  async live(): Promise<void> {
    await this.open()
    const { random } = this.#simulation
    const log = this.#log
    const reason = random.pick(['exhausted', 'full', 'failed'] as const)
    this.#injectErrors(reason, random.pick([0, 0.02, 0.1]))
    // Recovery rebuilds the indexes of the last segments, which would hide the loss of one.
    const sparedCount = random.pick([0, 4])
    const swaps: Promise<unknown>[] = []
    for (let steps = random.between(10, 200); steps > 0 && !log.isOffline; steps--) {
      if (random.chance(0.3)) this.#withoutErrors(() => this.#append())
      if (random.chance(0.03)) this.#withoutErrors(() => this.#truncate())
      if (random.chance(0.01)) this.#deleteRecords()
      if (random.chance(0.2)) this.#read()
      swaps.push(log.integrity.exclusively(() => this.#swapSome(sparedCount)))
      await this.#simulation.run(random.pick([0.1, 1, 5, 10]))
    }
    if (reason === 'exhausted' && random.chance(0.1)) {
      this.#injectErrors(reason, 1)
      await this.#simulation.run(20_000)
    }
    this.#read()
    await this.#simulation.run(0.1)
    this.node.disk.fault = null
    assert.ok(!log.isOffline || reason !== 'exhausted', 'a lack of descriptors has taken the log offline')
    this.counts.offline += Number(log.isOffline)
    if (!log.isOffline && random.chance(0.3)) await this.#simulation.complete(Promise.all(swaps), 10_000)
    this.#durableOffset = log.durableEndOffset
    this.node[random.pick(['kill', 'crash'] as const)]()
    this.node.restart()
  }

  #injectErrors(reason: DiskError['reason'], chance: number): void {
    this.node.disk.fault = (operation, path) => {
      // The fsync of an open file needs no descriptor.
      if (reason === 'exhausted' && operation === 'sync' && path !== FOLDER) return null
      const isOfSwap = /\.(cleaned|swap)$/.test(path) || (operation === 'rename' && /\.(log|\w*index)$/.test(path))
      if (!(isOfSwap || path === FOLDER) || operation === 'read' || !this.#simulation.random.chance(chance)) return null
      this.counts.errors++
      return reason
    }
  }

  /** The model does not know what a failed append or truncation leaves; log-crash.ts tests that. */
  #withoutErrors(act: () => void): void {
    const { disk } = this.node
    const { fault } = disk
    disk.fault = null
    act()
    disk.fault = fault
  }

  #append(): void {
    const { random } = this.#simulation
    const log = this.#log
    const value = `v${++this.counts.appends}`
    const producer = { producerId: BigInt(this.counts.appends), producerEpoch: 0, timestamp }
    const transactional = random.chance(0.3)
    const records = [{ key: null, value: Buffer.from(value) }]
    if (log.append(buildBatch({ ...producer, baseSequence: 0, transactional, records }), 1, 'client').errorCode) return
    this.#model[log.logEndOffset - 1] = value
    if (transactional && log.append(buildEndTransactionBatch(producer, 'abort', 0), 1, 'coordinator').errorCode === 0) {
      this.#model[log.logEndOffset - 1] = MARKER
    }
    log.requestSync()
    if (random.chance(0.5)) log.integrity.tryRoll()
  }

  #truncate(): void {
    const offset = Math.max(this.#deletedOffset, this.#log.logEndOffset - this.#simulation.random.between(1, 8))
    try {
      this.#log.truncateTo(offset)
      this.#model.length = this.#log.logEndOffset
      this.counts.truncations++
    } catch (error) {
      if (!(error instanceof DiskError && error.reason === 'exhausted')) throw error
      this.counts.refusals++
    }
  }

  #deleteRecords(): void {
    const log = this.#log
    const offset = log.deleteRecordsBefore(this.#simulation.random.between(0, log.highWatermark))
    this.#deletedOffset = Math.max(this.#deletedOffset, offset)
  }

  /** A read keeps the file of its segment open. */
  #read(): void {
    const { logStartOffset, highWatermark } = this.#log
    if (logStartOffset >= highWatermark) return
    const offset = this.#simulation.random.between(logStartOffset, highWatermark - 1)
    this.#log.read(offset, 1 << 20, highWatermark, true, (errorCode, slices) => {
      releaseAll(slices)
      assert.notEqual(errorCode, ErrorCode.CORRUPT_MESSAGE)
    })
  }

  async #swapSome(sparedCount: number): Promise<void> {
    const { random } = this.#simulation
    const { segments, recoveryPoint, isCleanable } = this.#log
    const settled = segments.filter(
      (_, at) => (segments[at + 1 + sparedCount]?.baseOffset ?? Infinity) <= recoveryPoint,
    )
    if (settled.length === 0 || !isCleanable) return
    try {
      await this.#merge(this.#log, settled.slice(random.below(settled.length)).slice(0, random.between(1, 3)))
      this.counts.swaps++
    } catch (error) {
      if (!(error instanceof DiskError || error instanceof CleaningAborted)) throw error
    }
  }

  async #merge(log: Log, old: readonly Segment[]): Promise<void> {
    const { integrity, truncationCount } = log
    const merged = integrity.newReplacement(old[0]!.baseOffset)
    try {
      for (const segment of old) {
        merged.append(this.node.disk.bytes(segment.path('.log')))
        for (const entry of segment.indexes.transactions.entries) merged.indexes.transactions.append(entry)
      }
      await awaitIo((done) => merged.startWriting(done))
      merged.keepWritten()
      if (log.truncationCount !== truncationCount) throw new CleaningAborted()
      if (this.#simulation.random.chance(0.2)) void this.#readDuringSwap(log, merged)
      await swapIn(integrity.environment, log, merged, old, 0)
    } catch (error) {
      if (!log.segments.includes(merged)) removeCleaned(integrity.environment, merged)
      throw error
    }
  }

  /** Keeps the new segment's file pinned until it has its final name, as an unbroken series of readers does. */
  async #readDuringSwap(log: Log, merged: Segment): Promise<void> {
    const expected = this.node.disk.bytes(merged.path('.log'))
    while (!log.segments.includes(merged) && !merged.isReleased) await sleep(this.node.host.timers, 1)
    function* reads(): Coroutine {
      const file = merged.file()
      while (!merged.path('.log').endsWith('.log') && !log.isOffline) {
        const bytes = new Uint8Array(expected.length)
        yield* reading(file, bytes, 0)
        assert.equal(Buffer.compare(bytes, expected), 0, 'a read during a swap has returned other bytes')
      }
    }
    try {
      await new TimeBudget(this.node.host, 'background', 'reader').run(visit(merged, reads()))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
    }
  }

  #check(): void {
    const log = this.#log
    const { logStartOffset: start, logEndOffset: end } = log
    assert.ok(start <= this.#deletedOffset, `the log starts at ${start}, not at ${this.#deletedOffset}`)
    assert.ok(end >= this.#durableOffset, `the log ends at ${end}, and was durable up to ${this.#durableOffset}`)
    assert.ok(end <= this.#model.length, `the log ends at ${end}, and was truncated to ${this.#model.length}`)
    assert.equal(log.damage.length, 0, 'the log is damaged')
    this.#model.length = end
    const expected = this.#model.slice(start)
    assert.deepEqual(
      valuesOf(log).filter((value) => value.startsWith('v')),
      expected.filter((value) => value !== MARKER),
    )
    const markers = expected.flatMap((value, index) => (value === MARKER && index > 0 ? [start + index] : []))
    const listed = log.abortedTransactions(start, end).map(({ lastOffset }) => lastOffset)
    assert.deepEqual(
      listed.filter((offset) => offset > start),
      markers,
    )
  }
}
