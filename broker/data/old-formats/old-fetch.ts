// A consumer's Fetch 0–3. It reads and waits as any other, and then replaces the batches with messages.
//
//   read, or wait ──▶ convert ──messages, an error, or nothing was read──▶ done
//        ▲               │
//        └───────────────┘ only batches without messages: go on behind them
//
// The size limits apply to the messages. Before v3 a message that exceeds its partition's limit is cut short, which
// tells the client to raise that limit. In v3 it is sent whole if it is the first of the response (KIP-74).

import { areInMemory, dropChunks } from '../../../host/file-part.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { Conversion } from '../../../protocol/records/conversion.ts'
import { type DownConverted, downConvert } from '../../../protocol/records/down-convert.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import { decodingError } from '../../../storage/log/append/append-errors.ts'
import type { Leader } from '../../replication/leader/leader.ts'
import type { FetchLimits } from '../fetch/fetch-limits.ts'
import { type FetchTarget, isUnknownOrDenied } from '../fetch/fetch-target.ts'
import type { SkippedRanges } from '../fetch/skipped-ranges.ts'
import type { ConverterParts } from './parts.ts'

const MAGIC_1_SINCE = 2
const RESPONSE_LIMIT_SINCE = 3
/** A fetch opens no further batch once it has decompressed and converted this many bytes. */
const MAX_COST = 16 * 1024 * 1024
/** The next fetch goes on where these reads have ended. */
const MAX_READS = 16
/** A read behind skipped batches has at least this size, since more of them may follow. */
const SKIPPING_SIZE = 256 * 1024

export interface OldFetchRequest {
  readonly apiVersion: number
  readonly targets: readonly FetchTarget[]
  readonly limits: FetchLimits
  readonly mayRead: ((target: FetchTarget) => boolean) | null
  /** Is aborted when the connection has gone. */
  readonly signal: AbortSignal
}

/** A target with what the client has asked for, which reading may change in the target itself. */
interface Asked {
  readonly target: FetchTarget
  readonly offset: number
  readonly maxSize: number
  leader: Leader | null
  /** Retained, and charged to the memory of responses. */
  batches: readonly Uint8Array[]
}

type RunJob = (job: (conversion: Conversion) => Promise<void>) => Promise<void>

export class OldFetch {
  readonly #parts: ConverterParts
  readonly #skipped: SkippedRanges
  readonly #request: OldFetchRequest
  readonly #runJob: RunJob
  readonly #asked: readonly Asked[]
  #chargedSize = 0
  #responseSize = 0
  #hasSkipped = false

  constructor(parts: ConverterParts, skipped: SkippedRanges, request: OldFetchRequest, runJob: RunJob) {
    this.#parts = parts
    this.#skipped = skipped
    this.#request = request
    this.#runJob = runJob
    const { targets, limits } = request
    // Clients rotate their partitions only for a limit that they have set. Ours must not starve the last ones.
    const isOrdered = request.apiVersion >= RESPONSE_LIMIT_SINCE && limits.maxSize <= MAX_COST
    const first = isOrdered || targets.length === 0 ? 0 : parts.host.random.below(targets.length)
    this.#asked = [...targets.slice(first), ...targets.slice(0, first)].map((target) => {
      return { target, offset: target.fetchOffset, maxSize: Math.max(0, target.maxSize), leader: null, batches: [] }
    })
  }

  async run(): Promise<void> {
    const { clock } = this.#parts.host
    const { targets, limits, signal } = this.#request
    const endMs = clock.monotonic() + limits.maxWaitMs
    for (let count = 0; count < MAX_READS && !signal.aborted; count++) {
      this.#hasSkipped = false
      try {
        await this.#read(count === 0 ? limits.maxWaitMs : Math.ceil(endMs - clock.monotonic()))
        if (this.#chargedSize > 0) await this.#runJob((conversion) => this.#convertAll(conversion))
      } finally {
        this.#releaseBatches()
      }
      const hasError = targets.some(({ errorCode }) => errorCode !== ErrorCode.NONE && !isUnknownOrDenied(errorCode))
      if (!this.#hasSkipped || this.#responseSize > 0 || hasError) return
    }
  }

  #read(maxWaitMs: number): Promise<void> {
    const { limits, mayRead, signal } = this.#request
    return new Promise((resolve) => {
      const done = (): void => {
        signal.removeEventListener('abort', cancel)
        this.#takeBatches()
        resolve()
      }
      const cancel = (): void => {
        fetch.cancel()
        resolve()
      }
      const targets = this.#asked.map(({ target }) => target)
      const reading = { ...limits, maxSize: Math.min(limits.maxSize, MAX_COST), maxWaitMs, converts: true }
      const fetch = this.#parts.fetches.prepare(targets, reading, null, done, mayRead)
      for (const asked of this.#asked) this.#position(asked)
      signal.addEventListener('abort', cancel)
      fetch.start()
    })
  }

  #position(asked: Asked): void {
    const { target, offset, maxSize } = asked
    if (target.partition === null || target.errorCode !== ErrorCode.NONE) return
    const { leader, log } = target.partition
    if (!log.config.messageDownConversionEnable) target.errorCode = ErrorCode.UNSUPPORTED_VERSION
    else if (log.config.compressionType === 'zstd') target.errorCode = ErrorCode.UNSUPPORTED_COMPRESSION_TYPE
    asked.leader = leader
    target.fetchOffset = leader === null ? offset : this.#skipped.endOf(leader, offset)
    target.maxSize = target.fetchOffset > offset ? Math.max(maxSize, SKIPPING_SIZE) : maxSize
  }

  #takeBatches(): void {
    for (const asked of this.#asked) {
      const { target } = asked
      if (!areInMemory(target.records)) throw new Error('assertion: a fetch to convert has read a part of a file')
      asked.batches = target.records
      this.#chargedSize += target.recordsSize
      target.recordsSize = 0
    }
    this.#parts.responseMemory.charge(this.#chargedSize)
  }

  #releaseBatches(): void {
    for (const asked of this.#asked) {
      dropChunks(asked.batches)
      asked.batches = []
    }
    this.#parts.responseMemory.release(this.#chargedSize)
    this.#chargedSize = 0
  }

  async #convertAll(conversion: Conversion): Promise<void> {
    const { apiVersion, limits, signal } = this.#request
    const magic = apiVersion >= MAGIC_1_SINCE ? 1 : 0
    // Messages can be several times as large as their batches. They take over the batches' memory, and ask for more.
    this.#chargedSize += this.#parts.responseMemory.grant(Math.min(limits.maxSize, MAX_COST))
    const maxResponseSize = Math.min(limits.maxSize, this.#chargedSize)
    for (const asked of this.#asked) {
      if (signal.aborted || conversion.cost >= MAX_COST) return
      if (asked.batches.length === 0) continue
      const maxSize = Math.min(asked.maxSize, maxResponseSize - this.#responseSize)
      const down = { magic, fromOffset: asked.target.fetchOffset, maxSize, maxCost: MAX_COST } as const
      const converted = await downConvert(asked.batches, conversion, down)
      if (converted.count > 0) this.#takeMessages(asked, converted, maxSize)
      else this.#takeNothing(asked, converted)
    }
  }

  #takeMessages({ target, maxSize }: Asked, { messages, count }: DownConverted, room: number): void {
    const isCut = this.#request.apiVersion < RESPONSE_LIMIT_SINCE && messages.length > maxSize
    // The piece is copied, so that the response does not keep the whole message in memory.
    const sent = isCut ? Buffer.from(messages.subarray(0, maxSize)) : messages
    if (sent.length === 0 || (sent.length > room && this.#responseSize > 0)) return
    target.records = [sent]
    target.recordsSize = sent.length
    this.#responseSize += sent.length
    this.#parts.counts.fetchConversions += count
  }

  #takeNothing({ target, leader, offset }: Asked, { nextOffset, obstacle }: DownConverted): void {
    if (obstacle === 'zstd') target.fail(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE)
    else if (obstacle instanceof CorruptBatch) target.fail(ErrorCode.CORRUPT_MESSAGE)
    else if (obstacle !== null) target.fail(decodingError(obstacle).errorCode)
    else if (leader !== null) {
      this.#skipped.add(leader, offset, nextOffset)
      this.#hasSkipped = true
    }
  }
}
