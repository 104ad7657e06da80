// A log directory with every kind of file in it, a model of what it holds, and the means to damage it.

import type { SimulatedNode } from '../../host/simulated/node.ts'
import { type Simulation, simulate } from '../../host/simulated/simulation.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { batchProducerId, isControl, viewOf } from '../../protocol/records/batch.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { buildEndTransactionBatch } from '../../protocol/records/control.ts'
import { BatchCursor } from '../../protocol/records/cursor.ts'
import { readBatch } from '../../protocol/records/record.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { KnownLog } from '../../storage/directory/log-opener.ts'
import type { Log } from '../../storage/log/log.ts'
import { defaultLogConfig } from '../../storage/log/log-config.ts'
import { openDirectory, TOPIC_ID } from './logs.ts'

export const STOPS = ['clean stop', 'kill', 'power loss'] as const
export type Stop = (typeof STOPS)[number]

export const PARTITION = '/data/topic-0'
export const LOG_START_OFFSET = 2
const CONFIG = { ...defaultLogConfig, segmentBytes: 4096, indexIntervalBytes: 300, retentionMs: 3_600_000 }
const ROUNDS = 12
const READ_SIZE = 400

export interface ModelRecord {
  readonly offset: number
  readonly value: string
  readonly timestamp: number
  readonly isAborted: boolean
}

export class DamagedLog {
  readonly simulation: Simulation
  readonly node: SimulatedNode
  /** All that was acknowledged, from the log start offset on. */
  readonly records: ModelRecord[] = []
  directory!: LogDirectory
  log!: Log
  /** The idempotent producer's last batch, and its offset. */
  lastIdempotent: { batch: Uint8Array; offset: number } = { batch: new Uint8Array(), offset: -1 }

  private constructor(seed: number) {
    this.simulation = simulate(seed)
    this.node = this.simulation.node('a')
  }

  /** Several segments. The last records come after the checkpoints, and are durable in the journal alone. */
  static async filled(seed: number): Promise<DamagedLog> {
    const world = new DamagedLog(seed)
    await world.start()
    for (let round = 0; round < ROUNDS; round++) {
      world.#appendRound(round)
      await world.sync()
    }
    world.log.deleteRecordsBefore(LOG_START_OFFSET)
    world.records.splice(0, LOG_START_OFFSET)
    await world.simulation.run(50)
    world.directory.checkpoint()
    for (let count = 0; count < 2; count++) {
      world.append()
      await world.sync()
    }
    return world
  }

  async start(known: KnownLog = {}): Promise<void> {
    this.node.restart()
    this.directory = openDirectory(this.node, { journalSize: 65_536, journalAfterSyncs: 0, tailCacheSize: 1 << 20 })
    this.log = this.directory.openLog('topic', TOPIC_ID, 0, CONFIG, known)
    await this.simulation.complete(this.directory.whenRecovered())
    this.log.updateHighWatermark(this.log.logEndOffset)
  }

  async stop(how: Stop): Promise<void> {
    if (how === 'clean stop') await this.simulation.complete(this.directory.close(1))
    if (how === 'power loss') this.node.crash()
    else this.node.kill()
  }

  async sync(): Promise<void> {
    this.log.requestSync()
    await this.simulation.runUntil(() => this.log.durableEndOffset === this.log.logEndOffset)
    this.log.updateHighWatermark(this.log.logEndOffset)
  }

  /** Returns the record that it has added to the model. */
  append(options: Partial<Parameters<typeof buildBatch>[0]> = {}, isAborted = false): ModelRecord {
    const timestamp = this.node.wallClockMs() + this.records.length * 10
    const value = `record ${this.records.length} at ${timestamp}`.padEnd(100, '.')
    const batch = buildBatch({ timestamp, records: [{ key: null, value: Buffer.from(value) }], ...options })
    const copy = batch.slice()
    const { errorCode, errorMessage, baseOffset: offset } = this.log.append(batch, 1, 'client')
    if (errorCode !== ErrorCode.NONE) throw new Error(`append: ${errorCode} ${errorMessage}`)
    if (options.producerId === 1n) this.lastIdempotent = { batch: copy, offset }
    const record = { offset, value, timestamp, isAborted }
    this.records.push(record)
    return record
  }

  #appendRound(round: number): void {
    const isAborted = round % 2 === 0
    const producer = { producerId: 2n, producerEpoch: 0 }
    this.append()
    this.append({ producerId: 1n, producerEpoch: 0, baseSequence: round })
    this.append({ ...producer, baseSequence: 2 * round, transactional: true }, isAborted)
    this.append()
    this.append({ ...producer, baseSequence: 2 * round + 1, transactional: true }, isAborted)
    const about = { ...producer, timestamp: this.records.at(-1)!.timestamp }
    this.log.append(buildEndTransactionBatch(about, isAborted ? 'abort' : 'commit', 0), 1, 'coordinator')
  }

  /** As a read-committed consumer that steps over each offset that it cannot read. */
  async read(from = this.log.logStartOffset): Promise<ModelRecord[]> {
    const found: ModelRecord[] = []
    for (let offset = from; offset < this.log.logEndOffset;) {
      const nextOffset = await this.simulation.complete(this.#fetch(offset, found))
      offset = Math.max(nextOffset, offset + 1)
    }
    return found
  }

  #fetch(offset: number, into: ModelRecord[]): Promise<number> {
    const { log } = this
    return new Promise((resolve) => {
      log.read(offset, READ_SIZE, log.logEndOffset, true, (_code, slices, _size, nextOffset) => {
        const aborted = log.abortedTransactions(offset, nextOffset)
        const bytes = Buffer.concat(slices)
        const view = viewOf(bytes)
        const cursor = new BatchCursor()
        cursor.reset(bytes, view, 0, bytes.length)
        while (cursor.next()) {
          if (isControl(view, cursor.position)) continue
          const producerId = batchProducerId(view, cursor.position)
          for (const { offset: at, value, timestamp } of readBatch(bytes, view, cursor.position)) {
            const isAborted = aborted.some(
              (each) => each.producerId === producerId && each.firstOffset <= at && at < each.lastOffset,
            )
            into.push({ offset: at, value: Buffer.from(value ?? []).toString(), timestamp, isAborted })
          }
        }
        resolve(nextOffset)
      })
    })
  }

  /** Warnings and errors so far. */
  get alarms(): string[] {
    return this.node.logger.lines().filter((line) => /^\S+ (WARN|ERROR)/.test(line))
  }

  /** Paths of the partition's files with this suffix, in the order of their offsets. */
  files(suffix: string): string[] {
    const entries = this.node.restart().disk.list(PARTITION)
    return entries.filter(({ name }) => name.endsWith(suffix)).map(({ name }) => `${PARTITION}/${name}`)
  }

  truncate(path: string, size: number): void {
    const file = this.node.restart().disk.open(path, 'write')
    file.truncate(size)
    file.syncSync()
    file.close()
  }

  remove(path: string): void {
    this.node.restart().disk.removeDirectory(path)
  }
}
