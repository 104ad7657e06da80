// A log in a log directory, for the scenarios of test/sim/every-call.ts, with the checks that all of them share.

import { strict as assert } from 'node:assert'
import { DiskError } from '../../../host/disk.ts'
import { type Simulation, simulate } from '../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchProducerId, isControl, viewOf } from '../../../protocol/records/batch.ts'
import { type BatchOptions, buildBatch } from '../../../protocol/records/builder.ts'
import { buildEndTransactionBatch } from '../../../protocol/records/control.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import { checkSegment } from '../../../storage/cleaner/checked-cleaning.ts'
import { Pace } from '../../../storage/cleaner/pace.ts'
import type { LogDirectory } from '../../../storage/directory/log-directory.ts'
import type { StorageOptions } from '../../../storage/environment.ts'
import type { Log } from '../../../storage/log/log.ts'
import { defaultLogConfig, type LogConfig } from '../../../storage/log/log-config.ts'
import type { Trial } from '../../sim/every-call.ts'
import { openDirectory, TOPIC_ID } from '../logs.ts'

const timestamp = 1_767_225_600_000
const REPLICATED = { replicatedEpoch: 9 }
const ERROR = /^\S+ ERROR/

/** Each text is a record: `key=value`. */
export function batchOf(texts: string, options: Partial<BatchOptions> = {}): Uint8Array {
  const records = texts.split(' ').map((text) => ({ key: Buffer.from(text.split('=')[0]!), value: Buffer.from(text) }))
  return buildBatch({ timestamp, records, ...options })
}

export const by = (producerId: bigint, baseSequence = 0) => ({ producerId, producerEpoch: 0, baseSequence })

export class StoredLog {
  readonly simulation: Simulation
  readonly node
  directory!: LogDirectory
  logs: Log[] = []
  partitionCount = 1
  leaderEpoch = 1
  readonly config: LogConfig
  readonly #storage: Partial<StorageOptions>
  #eventCount = 0

  constructor(seed: number, config: Partial<LogConfig> = {}, storage: Partial<StorageOptions> = {}) {
    this.simulation = simulate(seed)
    this.node = this.simulation.node('a')
    this.config = { ...defaultLogConfig, fileDeleteDelayMs: 10, indexIntervalBytes: 1, retentionMs: -1, ...config }
    this.#storage = { journalSize: 0, ...storage }
  }

  get log(): Log {
    return this.logs[0]!
  }

  /** Starts a new process. */
  async open(): Promise<this> {
    this.node.restart()
    this.#eventCount = this.node.logger.events.length
    this.directory = openDirectory(this.node, this.#storage)
    const openLog = (partition) => this.directory.openLog('topic', TOPIC_ID, partition, this.config, REPLICATED)
    this.logs = Array.from({ length: this.partitionCount }, (_, partition) => openLog(partition))
    await this.simulation.complete(this.directory.whenRecovered())
    this.log.updateHighWatermark(this.log.durableEndOffset)
    return this
  }

  trial(operate: Trial['operate'], check: Trial['check']): Trial {
    return { simulation: this.simulation, node: this.node, operate, recover: () => this.open(), check }
  }

  /** Resolves once the batch is durable, and rejects with DiskError if the log has refused or lost it. */
  async append(bytes: Uint8Array, log = this.log): Promise<void> {
    const origin = isControl(viewOf(bytes), 0) ? 'coordinator' : 'client'
    const { errorCode, errorMessage, lastOffset } = log.append(bytes, this.leaderEpoch, origin)
    if (errorCode === ErrorCode.KAFKA_STORAGE_ERROR) throw new DiskError('failed', log.directory, `${errorMessage}`)
    assert.equal(errorCode, ErrorCode.NONE, `${errorMessage}`)
    log.requestSync()
    const isLost = () => log.isOffline || log.logEndOffset <= lastOffset
    await this.simulation.runUntil(() => log.durableEndOffset > lastOffset || isLost())
    if (log.durableEndOffset <= lastOffset) throw new DiskError('failed', log.directory, 'the append has failed')
    log.updateHighWatermark(log.durableEndOffset)
  }

  abort(producerId: bigint): Promise<void> {
    return this.append(buildEndTransactionBatch({ ...by(producerId), timestamp }, 'abort', 0))
  }

  /** Appends each batch to a segment of its own. Recovery rebuilds the indexes of the last segments alone. */
  async appendSegments(...batches: Uint8Array[]): Promise<void> {
    for (const bytes of batches) {
      this.log.roll()
      await this.append(bytes)
    }
    await this.simulation.run(50)
    await this.simulation.complete(this.directory.persistRecoveryPoint(this.log))
  }

  get pace(): Pace {
    const isAborted = () => this.log.isEnding
    return new Pace(this.node.host, () => Number.POSITIVE_INFINITY, isAborted)
  }

  /** The records that a read-committed consumer gets, and those of open transactions, as `offset:key=value`. */
  async records(log = this.log): Promise<string[]> {
    const texts: string[] = []
    const readAll = async () => {
      for (let offset = log.logStartOffset; offset < log.logEndOffset;) offset = await readBatch(log, offset, texts)
    }
    await this.simulation.complete(readAll())
    return texts
  }

  /** The log is whole, its indexes are right, and it takes a record that survives one more power failure. */
  async checkSound(): Promise<void> {
    const { log, node, simulation } = this
    const lines = () => node.logger.lines().slice(this.#eventCount)
    const expected = [...(await this.records()), `${log.logEndOffset}:last=1`]
    const leftOver = node.disk.names(log.directory).filter((name) => /\.(cleaned|swap)$/.test(name))
    assert.deepEqual(leftOver, [])
    for (const segment of log.segments) await simulation.complete(checkSegment(log, segment, this.pace, () => {}))
    assert.deepEqual([log.damage, lines().filter((line) => ERROR.test(line) || /are rebuilt/.test(line))], [[], []])
    await this.append(batchOf('last=1'))
    node.crash()
    await this.open()
    assert.deepEqual([await this.records(), lines().filter((line) => ERROR.test(line))], [expected, []])
  }
}

/** Resolves to the next offset. */
async function readBatch(log: Log, from: number, texts: string[]): Promise<number> {
  const { promise, resolve } = Promise.withResolvers<[number, Uint8Array, number]>()
  log.read(
    from,
    1,
    log.logEndOffset,
    true,
    (code, slices, _size, next) => resolve([code, Buffer.concat(slices), next]),
    true,
  )
  const [errorCode, bytes, nextOffset] = await promise
  assert.ok(errorCode === ErrorCode.NONE && nextOffset > from, `offset ${from} is not read: error ${errorCode}`)
  if (bytes.length === 0 || isControl(viewOf(bytes), 0)) return nextOffset
  const id = batchProducerId(viewOf(bytes), 0)
  if (log.abortedTransactions(from, nextOffset).some(({ producerId }) => producerId === id)) return nextOffset
  for (const { offset, value } of readRecords(bytes)) if (offset >= from) texts.push(`${offset}:${Buffer.from(value!)}`)
  return nextOffset
}
