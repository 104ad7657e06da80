// Stores results together with their acknowledgements, at the leader of their jobs' partition. The outbox makes the two
// one step (share/dead-letters/outbox.ts): a result is stored exactly if its acknowledgement has finished the job.

import type { Host } from '../../../host/host.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { buildBatch, type RecordInput } from '../../../protocol/records/builder.ts'
import { NO_TOKEN } from '../../../protocol/share-record-state.ts'
import { resetCountOf } from '../../../protocol/share-removals.ts'
import { resultsName } from '../../metadata/derived-topics.ts'
import type { Partition } from '../../replication/partition.ts'
import type { Encryption } from '../../security/encryption/encryption.ts'
import type { CopySender } from '../copy/copy-sender.ts'
import { takeAt } from '../delay/source-log.ts'
import { type Place, readDerivedId, readStoredId, textOf } from '../jobs/message-id.ts'
import type { LockChange } from '../sessionless/calls.ts'
import type { SharePartition } from '../share/share-partition.ts'
import { resultRecord } from './format.ts'

/** The worker gets a response after this long, and the write goes on. */
const WAIT_MS = 10_000

export interface ResultWriterParts {
  readonly host: Host
  readonly copySender: CopySender
  readonly encryption: Pick<Encryption, 'inherit'>
}

interface Job {
  readonly id: string
  readonly place: Place
}

/** What the results of one partition need before their locks are judged, after which nothing may be awaited. */
export interface Prepared {
  readonly topic: string
  readonly index: number
  readonly token: string
  /** By offset. A job whose record is gone is absent. */
  readonly jobs: ReadonlyMap<number, Job>
}

export interface StoredResult {
  /** The job's. */
  readonly id: string
  readonly value: Uint8Array
}

/** By offset. */
export type StoredResults = ReadonlyMap<number, StoredResult>

export class ResultWriter {
  /** Is called once the results are durable. */
  onStored = (_share: SharePartition, _results: StoredResults): void => {}
  readonly #parts: ResultWriterParts

  constructor(parts: ResultWriterParts) {
    this.#parts = parts
  }

  /** `entries` have results. Resolves to null if these cannot be stored at present. */
  async prepare({ key, partition }: SharePartition, entries: readonly LockChange[]): Promise<Prepared | null> {
    const { copySender, encryption } = this.#parts
    const [topic, index] = [resultsName(key.groupId), entries[0]!.resultIndex]
    try {
      const [token, jobs] = await Promise.all([
        copySender.issue({ topic, index }),
        this.#jobsOf(partition, entries),
        encryption.inherit(partition.topic, topic, index),
      ])
      if (typeof token === 'string' && token !== NO_TOKEN) return { topic, index, token, jobs }
      this.#onFailure(partition, typeof token === 'number' ? errorName(token) : 'its leader issues no tokens')
    } catch (error) {
      this.#onFailure(partition, String(error))
    }
    return null
  }

  async #jobsOf(partition: Partition, entries: readonly LockChange[]): Promise<Map<number, Job>> {
    const { topic, index, log } = partition
    const offsets = entries.flatMap(({ offset }) => (offset >= 0 && offset < log.logEndOffset ? offset : []))
    const nextTurn = () => new TimeBudget(this.#parts.host, 'bulk', 'reading the ids of jobs').next()
    const jobs = await takeAt(partition, offsets, nextTurn, ({ offset, timestamp }, headers) => {
      const stored = readStoredId(headers)
      const place = { partition: index, offset, timestamp }
      const id = stored ? textOf(stored) : readDerivedId(topic, place, headers)
      return [offset, { id, place }] as const
    })
    return new Map(jobs)
  }

  /**
   * Finishes the locked records of these successes, all or none, and resolves to an error code. Those without a result
   * take part, so that none overtakes an earlier one of its key.
   */
  store(share: SharePartition, prepared: Prepared, successes: readonly LockChange[]): Promise<number> {
    const { jobs, token, ...target } = prepared
    const results = new Map<number, StoredResult>()
    const records: RecordInput[] = []
    for (const { offset, result: value } of successes) {
      const job = jobs.get(offset)
      if (value === null || job === undefined) continue
      results.set(offset, { id: job.id, value })
      records.push(resultRecord(job.place, resetCountOf(share.removals), value))
    }
    const copy = { ...target, batch: buildBatch({ records }), isOversized: true }
    const offsets = successes.map(({ offset }) => offset)
    const stored = share.outbox!.finish(offsets, token, copy).then(({ errorCode, errorMessage }) => {
      if (errorCode !== ErrorCode.NONE) this.#onFailure(share.partition, errorMessage ?? errorName(errorCode))
      else {
        // The waiters of the share partition would learn only that the jobs have ended, so they come second.
        this.onStored(share, results)
        share.wake()
      }
      return errorCode
    })
    return within(this.#parts.host.timers, WAIT_MS, stored, ErrorCode.REQUEST_TIMED_OUT)
  }

  #onFailure({ topic }: Partition, problem: string): void {
    this.#parts.host.failures?.repeated('storing deliveries', `results: ${problem}`, 0, topic)
  }
}
