// Has a thread decode the keys and values of a batch with their schemas. A batch goes there in small pieces, and the
// topics share the thread's time equally, so a topic waits for about one piece of each other topic. A record cannot be
// interrupted except by ending the thread. A very costly one is therefore cut off early and decoded again in a second
// thread, where such topics hold up only each other.

import { SchemasUnavailable } from '../../../broker/api/service-port.ts'
import type { Part } from '../../../client/payloads/formats.ts'
import { type Results, SLICE_SIZE, type Task } from '../../../client/registry/schema-tasks.ts'
import { SchemaWorker, WorkerUnavailable } from '../../../client/registry/schema-worker.ts'
import type { Host } from '../../../host/host.ts'
import { free } from '../../../host/memory/free.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { batchCodec, viewOf } from '../../../protocol/records/batch.ts'
import { decompress, decompressInPool } from '../../../protocol/records/compression.ts'
import { OversizeBatch } from '../../../protocol/records/errors.ts'
import { RECORDS } from '../../../protocol/records/layout.ts'
import { recordEnd } from '../../../protocol/records/record.ts'
import { MAX_FAULTS, type RecordFault } from '../../../protocol/records/record-validator.ts'
import { RecordReader } from '../../../protocol/records/varint.ts'
import { SchemaError } from '../../../schemas/schema.ts'
import { RegistryError } from '../errors.ts'
import { sourceOf } from '../parser.ts'
import type { RegistryState, Version } from '../state.ts'

/** `body` is what follows the schema's id. */
export type VisitBody = (part: Part, schema: Version, body: Uint8Array) => void
/** Visits the parts of a record that are to be decoded. The reader is positioned at the record's key. */
type ReadRecord = (record: RecordReader, visit: VisitBody) => void

interface Body {
  readonly index: number
  readonly part: Part
  readonly bytes: Uint8Array
}

/** One is prepared while the other is in the thread. */
const BATCHES_PER_TOPIC = 2
const MAX_PIECE_RECORDS = 1000
/** Records up to this size are decompressed at once, which takes gzip about 3 ms. */
const SMALL_SIZE = 1024 * 1024
/** Of the records of a compressed batch, which stay in memory during its check. */
const MAX_DECOMPRESSED_SIZE = 32 * 1024 * 1024
/** The batches between those two sizes that are checked at a time, of all ordinary topics and of all costly ones. */
const MAX_LARGE_BATCHES = { ordinary: 4, costly: 1 }
/** The thread's time for one batch. The largest batch of ordinary records takes a few seconds. */
const MAX_BATCH_MS = 20_000
/** A job is meant to end after 20 ms. After one of this length, its topic counts as costly for COSTLY_FOR_MS. */
const COSTLY_JOB_MS = 250
const COSTLY_FOR_MS = 600_000
/** A job in the ordinary thread is cut off after this time, which is what it can cost the other topics. */
const ORDINARY_DEADLINE_MS = 500

export class ContentChecks {
  readonly #host: Host
  /** It is not the registry's own, which would have to wait behind the records. */
  readonly #worker: SchemaWorker
  readonly #costlyWorker: SchemaWorker
  /** By topic, on the monotonic clock. */
  readonly #costlyUntilMs = new Map<string, number>()
  readonly #budget: TimeBudget
  /** For each topic that has a batch here. */
  readonly #turns = new Map<string, Semaphore>()
  readonly #largeBatches = new Semaphore(MAX_LARGE_BATCHES.ordinary)
  readonly #largeCostlyBatches = new Semaphore(MAX_LARGE_BATCHES.costly)

  constructor(host: Host) {
    this.#host = host
    this.#worker = new SchemaWorker(host, ORDINARY_DEADLINE_MS)
    this.#costlyWorker = new SchemaWorker(host)
    this.#budget = new TimeBudget(host, 'bulk', 'schema validation')
  }

  /** Only the thread for costly topics decides that a task exceeds a limit. Rejects as SchemaWorker does. */
  async run<Given extends Task>(topic: string, task: Given): Promise<Results[Given['kind']]> {
    try {
      if (!this.#isCostly(topic)) return await this.#worker.run(task, topic)
    } catch (error) {
      if (!(error instanceof SchemaError) || error.reason !== 'limit') throw error
      this.#markCostly(topic)
    }
    return await this.#costlyWorker.run(task, topic)
  }

  async close(): Promise<void> {
    await Promise.all([this.#worker.close(), this.#costlyWorker.close()])
  }

  /** The batch must be well-formed. The check ends with the first piece that has a fault. */
  async faultsOf(
    topic: string,
    batch: Uint8Array,
    state: RegistryState,
    isAwaited: () => boolean,
    read: ReadRecord,
  ): Promise<RecordFault[]> {
    const turns = this.#turns.getOrInsertComputed(topic, () => new Semaphore(BATCHES_PER_TOPIC))
    try {
      const check = (records: Uint8Array) => this.#check(topic, records, state, read)
      return await turns.run(() => {
        // Its producer sends such a batch again, so checking it would keep the backlog from ever shrinking.
        if (!isAwaited()) throw new SchemasUnavailable('the request has timed out')
        return this.#withRecords(topic, batch, check)
      })
    } catch (error) {
      throw error instanceof WorkerUnavailable ? new SchemasUnavailable(error.message) : error
    } finally {
      if (turns.pendingCount === 0) this.#turns.delete(topic)
    }
  }

  #withRecords<Result>(
    topic: string,
    batch: Uint8Array,
    use: (records: Uint8Array) => Promise<Result>,
  ): Promise<Result> {
    const codec = batchCodec(viewOf(batch), 0)!
    const sent = batch.subarray(RECORDS)
    try {
      return use(codec === 'none' ? sent : decompress(codec, sent, SMALL_SIZE))
    } catch (error) {
      if (!(error instanceof OversizeBatch)) throw error
    }
    const largeBatches = this.#isCostly(topic) ? this.#largeCostlyBatches : this.#largeBatches
    return largeBatches.run(async () =>
      use(
        await this.#host.offload(
          (nextTurn) => decompressInPool(codec, sent, MAX_DECOMPRESSED_SIZE, nextTurn),
          () => decompress(codec, sent, MAX_DECOMPRESSED_SIZE),
        ),
      ),
    )
  }

  async #check(topic: string, records: Uint8Array, state: RegistryState, read: ReadRecord): Promise<RecordFault[]> {
    const faults = new Map<number, RecordFault>()
    const refuse = ({ index, part }: Body, { id }: Version, why: string): void => {
      faults.set(index, { index, kind: 'check', text: `the ${part} cannot be read with the schema ${id}: ${why}` })
    }
    let leftMs = MAX_BATCH_MS
    for (const piece of piecesOf(records, read)) {
      for (const [schema, bodies] of piece) {
        for (let rest = bodies; rest.length > 0 && faults.size < MAX_FAULTS;) {
          const result = leftMs > 0 ? await this.#decode(topic, state, schema, rest) : TOO_SLOW
          if (typeof result === 'string') {
            refuse(rest[0]!, schema, result)
            return sorted(faults)
          }
          for (const [position, why] of result.faults) refuse(rest[position]!, schema, why)
          if (result.hasHitLimit) return sorted(faults)
          leftMs -= result.spentMs
          rest = rest.slice(result.count)
        }
      }
      if (faults.size > 0) break
      // A piece of tombstones has not waited for the thread.
      if (piece.size === 0 && this.#budget.isOver) await this.#budget.next()
    }
    return sorted(faults)
  }

  /** Resolves to the result for the first bodies, or to why none can be decoded. */
  async #decode(topic: string, state: RegistryState, version: Version, bodies: readonly Body[]) {
    try {
      const task = { kind: 'validate', schema: sourceOf(state, version), ...packed(bodies) } as const
      const result = await this.run(topic, task)
      // Unless they are freed, these copies cause several full collections per second, which stall every client.
      free(task.bodies)
      if (result.spentMs >= COSTLY_JOB_MS) this.#markCostly(topic)
      return result
    } catch (error) {
      if (error instanceof SchemaError && error.reason === 'limit') this.#markCostly(topic)
      if (error instanceof SchemaError || error instanceof RegistryError) return error.message
      throw error
    }
  }

  #isCostly(topic: string): boolean {
    return (this.#costlyUntilMs.get(topic) ?? 0) > this.#host.clock.monotonic()
  }

  #markCostly(topic: string): void {
    const nowMs = this.#host.clock.monotonic()
    for (const [other, untilMs] of this.#costlyUntilMs) if (untilMs <= nowMs) this.#costlyUntilMs.delete(other)
    this.#costlyUntilMs.set(topic, nowMs + COSTLY_FOR_MS)
  }
}

const TOO_SLOW = `the batch takes more than ${MAX_BATCH_MS} ms to decode; send smaller batches`

const sorted = (faults: ReadonlyMap<number, RecordFault>): RecordFault[] =>
  [...faults.values()].sort((a, b) => a.index - b.index).slice(0, MAX_FAULTS)

/** Each piece has its bodies by their schemas. */
function* piecesOf(records: Uint8Array, read: ReadRecord): Generator<Map<Version, Body[]>> {
  const reader = new RecordReader(records, 0, records.length)
  for (let index = 0; reader.left > 0;) {
    const piece = new Map<Version, Body[]>()
    const visit: VisitBody = (part, schema, bytes) =>
      piece.getOrInsertComputed(schema, () => []).push({ index, part, bytes })
    const [sizeLimit, indexLimit] = [reader.position + SLICE_SIZE, index + MAX_PIECE_RECORDS]
    for (; reader.left > 0 && reader.position < sizeLimit && index < indexLimit; index++) {
      const end = recordEnd(reader)
      reader.position++ // attributes: unused
      reader.varlong() // timestamp delta
      reader.varint() // offset delta
      read(reader, visit)
      reader.position = end
    }
    yield piece
  }
}

/** One buffer is copied to the thread many times faster than a buffer for each body. */
function packed(bodies: readonly Body[]): { bodies: Uint8Array; ends: Int32Array } {
  const all = new Uint8Array(bodies.reduce((size, { bytes }) => size + bytes.length, 0))
  const ends = new Int32Array(bodies.length)
  let end = 0
  for (const [position, { bytes }] of bodies.entries()) {
    all.set(bytes, end)
    end += bytes.length
    ends[position] = end
  }
  return { bodies: all, ends }
}
