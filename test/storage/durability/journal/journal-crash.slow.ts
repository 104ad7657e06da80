// Crashes under load: many logs, a small journal that is overwritten and erased often, overlapping records and fsyncs,
// writes in the thread pool, changes between the journal and the segments' own fsyncs, and disk faults.
//
// SEED=n replays one seed; SEEDS=n runs that many.

import t, { type Test } from 'tap'
import { DiskError } from '../../../../host/disk.ts'
import type { DiskOptions } from '../../../../host/simulated/disk-options.ts'
import type { SimulatedNode } from '../../../../host/simulated/node.ts'
import { SeededRandom } from '../../../../host/simulated/random.ts'
import { type Simulation, simulate } from '../../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { Syncable } from '../../../../storage/durability/commit/group-commit.ts'
import { SyncPacer } from '../../../../storage/durability/commit/sync-pacer.ts'
import { toSectors } from '../../../../storage/durability/journal/journal-layout.ts'
import { WriteSlot } from '../../../../storage/durability/journal/write-slot.ts'
import type { Log } from '../../../../storage/log/log.ts'
import { type WaitingWrite, waitingWrites } from '../page-cache.ts'
import { open, record, valuesOf } from './journaled-logs.ts'

const firstSeed = Number(process.env['SEED'] ?? 1)
const seedCount = process.env['SEED'] === undefined ? Number(process.env['SEEDS'] ?? 40) : 1

/** Far more than any sync takes. */
const DRAIN_MS = 20_000

const SYNC_LATENCIES_MS = [
  [0.5, 1],
  [0.5, 20],
  [2, 20],
  [3, 4],
] as const

interface Model {
  values: string[]
  durableEndOffset: number
}

class Run {
  readonly simulation: Simulation
  readonly node: SimulatedNode
  readonly random: SeededRandom
  readonly models: Model[]
  /** The records are too small to saturate a disk, so the run decides when its throughput is the limit. */
  isThroughputLimited = false
  readonly #t: Test
  #where = ''
  #serial = 0
  #faultsAtBoot = 0
  #isInStep = false
  /** The fsyncs of large appends leave the journal little room to overlap, so some boots have none. */
  #hasLargeAppends = true
  /** After a failed fsync the page cache shows bytes that the medium lacks, until the machine starts again. */
  #hasFailedSegment = false
  replayed = 0
  faults = 0
  drains = 0
  /** The journal records that began beside two others, and the fsyncs that began beside one of the same log. */
  deepRecords = 0
  overlappingSyncs = 0
  #opened: ReturnType<typeof open>
  #logs: Log[] = []
  #waitingWrites: WaitingWrite[] = []
  /** The partition that the next #deletePartition deletes. */
  #doomed: Log | null = null

  constructor(t: Test, seed: number) {
    this.#t = t
    this.simulation = simulate(seed)
    this.random = new SeededRandom(seed)
    const { random } = this
    const [fastestSync, slowestSync] = random.pick(SYNC_LATENCIES_MS)
    const slowestWrite = random.pick([0.1, 5, 100])
    const disk: DiskOptions = { syncLatencyMs: [fastestSync, slowestSync], writeLatencyMs: [0.05, slowestWrite] }
    disk.blockSize = random.pick([8, 8, 64, 1024, 4096])
    this.node = this.simulation.node('a', { disk })
    this.models = Array.from({ length: random.between(2, 24) }, () => ({ values: [], durableEndOffset: 0 }))
    this.#opened = this.#open()
  }

  #open(): ReturnType<typeof open> {
    const { random } = this
    this.#waitingWrites = waitingWrites(this.node, 0, toSectors(this.node.disk.options.blockSize))
    const opened = open(this.node, {
      journalConcurrentFromSize: random.pick([0, 0, 2000, 16_384]),
      journalSize: random.pick([16_384, 16_384, 32_768, 65_536, 262_144, 262_144, 1 << 20, 1 << 20, 0]),
      tailCacheSize: random.pick([10_000, 1 << 20]),
      maxOpenFiles: random.pick([2, 100]),
      slowWriteMs: random.pick([0, 0, 1000]),
      poolWriteFromSize: random.pick([1, 1, 500]),
    })
    const inFlight: Syncable[] = []
    opened.commits.observer = {
      onSyncStarted: (sync) => {
        if (inFlight.includes(sync)) this.overlappingSyncs++
        inFlight.push(sync)
        if (sync instanceof WriteSlot && sync.index >= 2) this.deepRecords++
      },
      onSyncEnded: (sync) => {
        if (inFlight.includes(sync)) inFlight.splice(inFlight.indexOf(sync), 1)
      },
    }
    return opened
  }

  get #isOffline(): boolean {
    return this.#opened.directory.isOffline
  }

  async boot(where: string): Promise<void> {
    const { random, simulation, models } = this
    this.#where = where
    this.#hasLargeAppends = random.chance(0.6)
    this.#faultsAtBoot = this.faults
    this.#doomed = null
    const segmentBytes = random.pick([30_000, 1_000_000])
    this.#logs = models.map((model, partition) => this.#openLog(model, partition, segmentBytes))
    if (random.chance(0.8)) await simulation.complete(this.#opened.directory.whenRecovered())
    // A log that has just been read from its files does not write directly.
    if (random.chance(0.6)) await simulation.run(2000)
    if (random.chance(0.5)) await this.#warmUp()
    const steps = random.pick([5, 50, 200])
    const faultAt = random.chance(0.5) ? random.below(steps) : -1
    for (let step = 0; step < steps && !this.#isOffline; step++) {
      if (step === faultAt) this.#breakDisk()
      this.#isInStep = true
      this.#step()
      this.#isInStep = false
      await simulation.run(random.pick([0, 0.1, 1, 3]))
    }
    if (random.chance(0.3)) await this.#drain()
    this.node.disk.fault = null
  }

  /** Gives the journal time to open, and new logs time to become durable. */
  async #warmUp(): Promise<void> {
    for (let count = 0; count < 3; count++) {
      this.#step()
      await this.simulation.run(300)
    }
  }

  #openLog(model: Model, partition: number, segmentBytes: number): Log {
    const log = this.#opened.log(partition, { segmentBytes })
    this.replayed += log.recoveryReport?.replayed ?? 0
    const found = valuesOf(log)
    if (found.length < model.durableEndOffset || found.some((value, offset) => value !== model.values[offset])) {
      const different = found.findIndex((value, offset) => value !== model.values[offset])
      const ends = `ends at ${found.length}, durable ${model.durableEndOffset}; differs at ${different}`
      this.#t.fail(`${this.#where}: ${partition} ${ends}`)
    }
    model.values = found
    log.listener = {
      mayDefer: () => this.random.chance(0.95),
      onWritten() {},
      onDurable: () => {
        model.durableEndOffset = log.durableEndOffset
      },
      onFailed: (error) => {
        if (this.faults === this.#faultsAtBoot) this.#t.fail(`${this.#where}: ${error.message}`)
      },
    }
    return log
  }

  /** Fails one to three operations of one kind on the journal's files, or fsyncs of segments. */
  #breakDisk(): void {
    const { random } = this
    const kind = random.pick(['sync', 'sync', 'write', 'write', 'open'] as const)
    const reason = { sync: 'failed', write: random.pick(['failed', 'full'] as const), open: 'exhausted' } as const
    const files = kind === 'sync' ? random.pick(['journal', '.log']) : 'journal'
    let left = random.pick([1, 1, 2, 3])
    this.node.disk.fault = (operation, path) => {
      if (operation !== kind || !path.includes(files) || left === 0) return null
      // The model does not know what a truncation leaves if its blocking fsync fails.
      if (files === '.log' && this.#isInStep) return null
      this.#hasFailedSegment ||= files === '.log'
      left--
      this.faults++
      return reason[kind]
    }
  }

  #step(): void {
    const { random, models } = this
    if (random.chance(0.03)) this.#opened.directory.checkpoint()
    if (random.chance(0.02)) this.#truncate()
    if (random.chance(0.02) && !this.#isOffline) random.pick(this.#logs).roll()
    if (random.chance(0.03)) this.#deletePartition()
    if (random.chance(this.isThroughputLimited ? 0.1 : 0.05)) this.isThroughputLimited = !this.isThroughputLimited
    for (let count = random.below(6); count > 0 && !this.#isOffline; count--) {
      // The first log is busy with small appends, so that it defers them and is often in several records.
      const partition = random.chance(0.5) ? 0 : random.below(models.length)
      const value = `${this.#serial++}`
      const log = this.#logs[partition]!
      const isSmall = partition === 0 || !this.#hasLargeAppends
      const size = random.pick(isSmall ? [0, 100] : [0, 100, 1000, 3000, 9000, 20_000])
      const { errorCode } = log.append(record(value, size), 1, 'client')
      if (errorCode !== ErrorCode.NONE) {
        if (!this.#isOffline) throw new Error(`append returns ${errorCode}`)
        return
      }
      models[partition]!.values.push(value)
      if (random.chance(0.9)) log.requestSync()
    }
  }

  /** Deletes a partition outside the model, which makes the journal drain and erase its files. */
  #deletePartition(): void {
    if (this.#isOffline) return
    if (this.#doomed !== null) this.#opened.directory.deleteLog(this.#doomed)
    this.#doomed = this.#opened.log(100 + this.#serial++, { fileDeleteDelayMs: this.random.pick([0, 10]) })
    this.#doomed.append(record('deleted'), 1, 'client')
    this.#doomed.requestSync()
  }

  #truncate(): void {
    const { random, models } = this
    const partition = random.chance(0.3) ? 0 : random.below(models.length)
    const model = models[partition]!
    const offset = random.below(model.values.length + 1)
    try {
      this.#logs[partition]!.truncateTo(offset)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      // Expected: a pool write is in flight, the previous run's journal has no room, or a fault is injected.
      // If the fault has taken the directory offline, the truncation may have reached the medium all the same.
      if (this.#isOffline) model.durableEndOffset = Math.min(model.durableEndOffset, offset)
      return
    }
    model.values = model.values.slice(0, offset)
    model.durableEndOffset = Math.min(model.durableEndOffset, offset)
  }

  /** Checks that every append eventually becomes durable. */
  async #drain(): Promise<void> {
    for (const log of this.#logs) log.requestSync()
    await this.simulation.run(DRAIN_MS)
    if (this.#isOffline) return
    this.drains++
    for (const [index, { durableEndOffset, logEndOffset }] of this.#logs.entries()) {
      if (durableEndOffset < logEndOffset) {
        this.#t.fail(`${this.#where}: ${index} waits at ${durableEndOffset} of ${logEndOffset}`)
      }
    }
  }

  async end(): Promise<void> {
    const { node, random } = this
    const mustCrash = this.#isOffline || this.#hasFailedSegment
    this.#hasFailedSegment = false
    const how = mustCrash ? 'crash' : random.pick(['crash', 'crash', 'kill', 'close'] as const)
    if (how === 'close') await this.simulation.complete(this.#opened.directory.close(1))
    else node[how]()
    // A power failure may leave a file that ends within a page, where the preallocation continues.
    const waiting = this.#waitingWrites.find(({ name, isBlocking }) => isBlocking && name.includes('journal'))
    if (waiting) this.#t.fail(`${this.#where}: a write to ${waiting.name} at ${waiting.position} needs a read`)
    node.restart()
    this.#opened = this.#open()
  }
}

t.setTimeout(3_600_000)
t.test(`crashes, seeds ${firstSeed} to ${firstSeed + seedCount - 1}`, async (t) => {
  const total = { replayed: 0, faults: 0, drains: 0, deep: 0, overlapping: 0 }
  let run: Run
  const limited = Object.getOwnPropertyDescriptor(SyncPacer.prototype, 'isThroughputLimited')!
  Object.defineProperty(SyncPacer.prototype, 'isThroughputLimited', { get: () => run?.isThroughputLimited ?? false })
  t.teardown(() => Object.defineProperty(SyncPacer.prototype, 'isThroughputLimited', limited))
  t.capture(SyncPacer.prototype, 'prefersSegment', () => run.random.chance(0.5))
  for (let seed = firstSeed; seed < firstSeed + seedCount && t.passing(); seed++) {
    run = new Run(t, seed)
    for (let boot = 0; boot < 5 && t.passing(); boot++) {
      await run.boot(`seed ${seed}, boot ${boot}`)
      await run.end()
    }
    total.replayed += run.replayed
    total.faults += run.faults
    total.drains += run.drains
    total.deep += run.deepRecords
    total.overlapping += run.overlappingSyncs
  }
  t.ok(seedCount < 10 || Object.values(total).every((count) => count > 0), JSON.stringify(total))
})
