// Crashes at arbitrary moments, over many seeds, of a machine whose logs share a directory, with full disks, exhausted
// file handles, truncations, retention and changes of settings in between. After each restart:
//
//   what was durable is there, and after a kill also what was written and not deferred;
//   offsets are dense and records those appended; what is missing is missing from the end;
//   producer state, aborted transactions, last stable offset and leader epochs follow from the batches that are left;
//   every entry of every index points at a batch.
//
// SEED=n replays one seed; SEEDS=n runs that many.

import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { DiskError } from '../../host/disk.ts'
import type { SimulatedNode } from '../../host/simulated/node.ts'
import { SeededRandom } from '../../host/simulated/random.ts'
import { type Simulation, simulate } from '../../host/simulated/simulation.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { buildBatch, type RecordInput } from '../../protocol/records/builder.ts'
import { buildEndTransactionBatch } from '../../protocol/records/control.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { Log } from '../../storage/log/log.ts'
import { defaultLogConfig, type LogConfig } from '../../storage/log/log-config.ts'
import { latencyOfSeed } from '../sim/disks.ts'
import { checkRestarted, Model, type ModelBatch, type ModelProducer } from './crash-model.ts'
import { openDirectory, TOPIC_ID } from './logs.ts'

const firstSeed = Number(process.env['SEED'] ?? 1)
const seedCount = process.env['SEED'] === undefined ? Number(process.env['SEEDS'] ?? 100) : 1

/** One of the machine's logs. */
interface ModelledLog {
  log: Log
  readonly model: Model
  config: LogConfig
  leaderEpoch: number
}

class Run {
  readonly simulation: Simulation
  readonly node: SimulatedNode
  readonly random: SeededRandom
  readonly logs: ModelledLog[] = []
  directory: LogDirectory

  constructor(seed: number) {
    this.simulation = simulate(seed)
    this.node = this.simulation.node('a', { disk: latencyOfSeed(seed) })
    this.random = new SeededRandom(seed)
    this.directory = this.openDirectory()
    for (let count = this.random.pick([1, 2, 4]); count > 0; count--) {
      const model = new Model()
      const config = this.newConfig()
      this.logs.push({ log: this.openLog(this.logs.length, model, config), model, config, leaderEpoch: 0 })
    }
  }

  newConfig(): LogConfig {
    const { random } = this
    return {
      ...defaultLogConfig,
      segmentBytes: random.pick([1500, 4000, 20_000, 1_000_000]),
      segmentIndexBytes: random.pick([48, 240, 10_000_000]),
      segmentMs: random.pick([50, 10_000, 604_800_000]),
      indexIntervalBytes: random.pick([0, 100, 1000, 4096]),
      retentionMs: random.pick([-1, -1, -1, 500, 5000]),
      retentionBytes: random.pick([-1, -1, 0, 5000, 20_000]),
      flushMessages: random.pick([1, 7, Number.POSITIVE_INFINITY]),
      fileDeleteDelayMs: random.pick([0, 1000]),
    }
  }

  openDirectory(): LogDirectory {
    const { random } = this
    return openDirectory(this.node, {
      tailCacheSize: random.pick([0, 5000, 1 << 20]),
      maxOpenFiles: random.pick([1, 3, 100]),
      indexMemorySize: random.pick([0, 1 << 20]),
      slowWriteMs: random.pick([0, 0, 1000]),
      poolWriteFromSize: random.pick([1, 500]),
      journalSize: random.pick([0, 16_384, 16_384, 262_144]),
      journalAfterSyncs: random.pick([0, 3]),
      journalConcurrentFromSize: random.pick([0, 0, 16_384]),
    })
  }

  openLog(partition: number, model: Model, config: LogConfig): Log {
    const log = this.directory.openLog('topic', TOPIC_ID, partition, config)
    log.listener = {
      mayDefer: () => this.random.chance(0.9),
      onWritten: () => {},
      onDurable: () => {
        model.durableEndOffset = Math.max(model.durableEndOffset, log.durableEndOffset)
      },
      onFailed: () => {
        const isWriting = log.segments.some((segment) => segment.isWriting)
        model.doubtful = isWriting ? model.batches.filter((batch) => batch.lastOffset >= log.logEndOffset) : []
        model.cut(log.logEndOffset)
      },
    }
    return log
  }

  async step(): Promise<void> {
    const { random } = this
    this.noteStarts()
    const one = random.pick(this.logs)
    const dice = random.below(100)
    if (dice < 45) this.append(one)
    else if (dice < 50) await this.burst(one)
    else if (dice < 60) one.log.requestSync()
    else if (dice < 84) await this.simulation.run(random.pick([0, 0.1, 1, 5]))
    else if (dice < 86) await this.simulation.run(random.pick([200, 1000, 70_000]))
    else if (dice < 88) this.directory.checkpoint()
    else if (dice < 89) one.leaderEpoch++
    else if (dice < 90) this.truncate(one)
    else if (dice < 92) this.deleteRecords(one)
    else if (dice < 94) this.applyRetention()
    else if (dice < 95) one.log.config = one.config = this.newConfig()
    else if (dice < 97) await this.withFault(one, 'write', 'full')
    else if (dice < 99) await this.withFault(one, 'open', 'exhausted')
    else this.roll(one.log)
  }

  /** Awaited appends in quick succession, which are deferred and fill both journal records. */
  async burst(one: ModelledLog): Promise<void> {
    for (let count = 0; count < 4; count++) {
      this.append(one)
      one.log.requestSync()
      await this.simulation.run(this.random.pick([0.1, 0.3, 2]))
    }
  }

  append(one: ModelledLog): void {
    const { random } = this
    const { log, model } = one
    const producerId = random.pick([-1, 1, 2, 3])
    const producer = model.producers().get(producerId)
    // No idempotent producer has more than five batches in flight.
    const isInFlight = (batch: ModelBatch) =>
      batch.producerId === producerId && batch.baseOffset >= log.writtenEndOffset
    if (producerId >= 0 && model.batches.filter(isInFlight).length >= 5) return
    const isOpen = (producer?.transactionFirstOffset ?? -1) >= 0
    if (producer !== undefined && isOpen && random.chance(0.3)) {
      const kind = random.pick<'commit' | 'abort'>(['commit', 'abort'])
      const marker = { producerId: BigInt(producerId), producerEpoch: producer.epoch, timestamp: this.now() }
      this.appendBytes(one, buildEndTransactionBatch(marker, kind, 0), [], { producerId, kind, producer })
      return
    }
    const values = Array.from({ length: 1 + random.below(4) }, () => model.nextValue())
    const isTransactional = producerId > 0 && (isOpen || random.chance(0.3))
    const filler = 'x'.repeat(random.pick([0, 10, 300]))
    const records: RecordInput[] = values.map((value) => ({
      key: new TextEncoder().encode(filler),
      value: new TextEncoder().encode(value),
    }))
    const baseSequence = producerId < 0 ? -1 : (producer?.lastSequence ?? -1) + 1
    const bytes = buildBatch({
      records,
      timestamp: this.now(),
      ...(producerId < 0 ? {} : { producerId: BigInt(producerId), producerEpoch: producer?.epoch ?? 0, baseSequence }),
      transactional: isTransactional,
    })
    const kind = isTransactional ? 'transactional' : 'plain'
    const lastSequence = producerId < 0 ? -1 : baseSequence + values.length - 1
    this.appendBytes(one, bytes, values, { producerId, kind, producer, lastSequence })
    if (random.chance(0.3)) log.requestSync()
  }

  appendBytes(
    { log, model, leaderEpoch }: ModelledLog,
    bytes: Uint8Array,
    values: readonly string[],
    about: { producerId: number; kind: ModelBatch['kind']; producer: ModelProducer | undefined; lastSequence?: number },
  ): void {
    const result = log.append(bytes, leaderEpoch, values.length === 0 ? 'coordinator' : 'client')
    if (result.errorCode === ErrorCode.KAFKA_STORAGE_ERROR) return
    if (result.errorCode !== ErrorCode.NONE || result.duplicate) throw new Error(JSON.stringify(result))
    if (result.baseOffset !== model.endOffset) throw new Error(`${result.baseOffset} after ${model.endOffset}`)
    model.doubtful = []
    model.batches.push({
      baseOffset: result.baseOffset,
      lastOffset: result.lastOffset,
      epoch: leaderEpoch,
      values,
      producerId: about.producerId,
      producerEpoch: about.producer?.epoch ?? 0,
      lastSequence: about.lastSequence ?? about.producer?.lastSequence ?? -1,
      kind: about.kind,
    })
  }

  truncate(one: ModelledLog): void {
    const { log, model } = one
    // A follower takes back what was durable, too, when its leader does not have it.
    const low = Math.max(this.random.chance(0.3) ? 0 : model.durableEndOffset, log.logStartOffset)
    const candidates = model.batches.filter((batch) => batch.baseOffset >= low)
    if (candidates.length === 0) return
    const { baseOffset } = this.random.pick(candidates)
    // The pool is still writing there, or the journal of the life before has no room.
    if (!isDone(() => log.truncateTo(baseOffset))) return
    model.cut(baseOffset)
    model.durableEndOffset = Math.min(model.durableEndOffset, baseOffset)
    one.leaderEpoch++
  }

  deleteRecords({ log, model }: ModelledLog): void {
    this.moveHighWatermarks()
    if (log.highWatermark <= log.logStartOffset) return
    const offset = log.deleteRecordsBefore(this.random.between(log.logStartOffset, log.highWatermark))
    void this.directory.persistLogStartOffsets().then((error) => {
      if (error === null) model.deletedTo = Math.max(model.deletedTo, offset)
    })
  }

  applyRetention(): void {
    this.moveHighWatermarks()
    this.directory.applyRetention()
  }

  moveHighWatermarks(): void {
    for (const { log } of this.logs) log.updateHighWatermark(Math.max(log.highWatermark, log.durableEndOffset))
  }

  noteStarts(): void {
    for (const { log, model } of this.logs) {
      model.highestStartOffset = Math.max(model.highestStartOffset, log.logStartOffset)
    }
  }

  async withFault(one: ModelledLog, failing: 'write' | 'open', reason: 'full' | 'exhausted'): Promise<void> {
    const { random, node, simulation } = this
    const chance = random.pick([0.3, 1])
    if (random.chance(0.5)) await this.burst(one)
    node.disk.fault = (operation) => (operation === failing && random.chance(chance) ? reason : null)
    for (let index = 0; index < 4; index++) {
      this.append(one)
      if (random.chance(0.3)) await simulation.run(random.pick([0, 0.05, 0.2, 2]))
    }
    if (random.chance(0.3)) this.roll(one.log)
    if (random.chance(0.3)) this.applyRetention()
    await simulation.run(random.pick([0, 0.2, 5]))
    node.disk.fault = null
    if (random.chance(0.8)) await simulation.run(300)
  }

  roll(log: Log): void {
    isDone(() => log.roll())
  }

  now(): number {
    return this.node.wallClockMs()
  }

  async restart(how: 'crash' | 'kill' | 'close'): Promise<void> {
    if (how === 'close') {
      await this.simulation.complete(this.directory.close(1))
      for (const { log, model } of this.logs) model.durableEndOffset = log.logEndOffset
    } else {
      // A process ends between two callbacks, not between a callback and the promises that it resolved.
      await setImmediate()
      this.node[how]()
    }
    const writtenEnds = this.logs.map(({ log }) => log.undeferredEndOffset)
    this.noteStarts()
    this.node.restart()
    this.directory = this.openDirectory()
    for (const [partition, one] of this.logs.entries()) one.log = this.openLog(partition, one.model, one.config)
    const short = this.logs.find(({ log }, partition) => log.logEndOffset < writtenEnds[partition]!)
    if (how === 'kill' && short !== undefined)
      throw new Error(`a kill takes written records from ${short.log.directory}`)
  }
}

/** False: the disk did not take it. */
function isDone(act: () => void): boolean {
  try {
    act()
    return true
  } catch (error) {
    if (error instanceof DiskError) return false
    throw error
  }
}

t.setTimeout(3_600_000)
t.test(`crashes, seeds ${firstSeed} to ${firstSeed + seedCount - 1}`, async (t) => {
  for (let seed = firstSeed; seed < firstSeed + seedCount; seed++) {
    const run = new Run(seed)
    const { random } = run
    try {
      for (let restart = 0; restart < 5; restart++) {
        // Nobody is served before all that was recovered is on disk; but the next crash may come before.
        const steps = restart > 0 && random.chance(0.2) ? 0 : random.pick([3, 30, 150])
        if (steps > 0) await run.simulation.complete(run.directory.whenRecovered())
        for (let index = 0; index < steps; index++) await run.step()
        const how = random.pick<'crash' | 'kill' | 'close'>(['crash', 'crash', 'kill', 'close'])
        await run.restart(how)
        for (const [partition, { log, model }] of run.logs.entries()) {
          checkRestarted(t, log, model, `seed ${seed}, ${how} ${restart}, log ${partition}`)
        }
      }
    } catch (error) {
      t.fail(`seed ${seed}: ${error instanceof Error ? error.stack : String(error)}`)
    }
    if (!t.passing()) break
  }
  t.pass(`${seedCount} seeds`)
})
