// Counts the batches that schema validation refuses, for the metric and the list of problems.

import type { Clock } from '../../../host/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { type AppendResult, appendError } from '../../../storage/log/append/append-result.ts'
import type { Acceptance } from '../../../storage/log/append/append-validator.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { ClientIdentity } from '../../network/clients/client.ts'

/** The keys are labels of the metric. The texts quote no record, because they are shown without the right to read. */
export const SCHEMA_REASONS = {
  no_id: 'a record has no schema id',
  unknown_id: 'a schema id is not in the registry',
  wrong_subject: "a schema is not in the topic's subject",
  bad_content: 'a record does not match its schema',
  unavailable: 'the check has to be retried',
} as const

export type SchemaReason = keyof typeof SCHEMA_REASONS

export interface SchemaRefusal extends AppendResult {
  readonly schemaReason: SchemaReason
}

export const isSchemaRefusal = (acceptance: Acceptance): acceptance is SchemaRefusal => 'schemaReason' in acceptance

/** Every client retries after this error, and knows that nothing was stored. */
export const uncheckedError = (why: string): SchemaRefusal => ({
  ...appendError(ErrorCode.NOT_ENOUGH_REPLICAS, `the schemas of the batch cannot be checked now: ${why}`),
  schemaReason: 'unavailable',
})

/** The batch was not judged, and its producer sends it again. */
export const isUnchecked = (acceptance: Acceptance): boolean =>
  isSchemaRefusal(acceptance) && acceptance.schemaReason === 'unavailable'

/** Refusals are recent until there has been none for this long. */
const RECENT_MS = 300_000

/** Of one topic, for one reason. Times are monotonic. */
interface Tally {
  total: number
  recentCount: number
  recentSinceMs: number
  lastMs: number
  lastClient: ClientIdentity
}

export class SchemaRefusals {
  readonly #clock: Clock
  /** An entry ends with its topic. */
  readonly #byTopic = new Map<string, Map<SchemaReason, Tally>>()

  constructor(clock: Clock, metadata: Pick<MetadataLoader, 'subscribe'>) {
    this.#clock = clock
    metadata.subscribe((_image, { deletedTopics }) => {
      for (const { name } of deletedTopics) this.#byTopic.delete(name)
    })
  }

  add(topic: string, reason: SchemaReason, client: ClientIdentity): void {
    const nowMs = this.#clock.monotonic()
    const tallies = this.#byTopic.getOrInsertComputed(topic, () => new Map<SchemaReason, Tally>())
    const last = tallies.get(reason)
    const recent = last !== undefined && nowMs - last.lastMs < RECENT_MS ? last : undefined
    tallies.set(reason, {
      total: (last?.total ?? 0) + 1,
      recentCount: (recent?.recentCount ?? 0) + 1,
      recentSinceMs: recent?.recentSinceMs ?? nowMs,
      lastMs: nowMs,
      lastClient: client,
    })
  }

  all(): (Tally & { topic: string; reason: SchemaReason; isRecent: boolean })[] {
    const nowMs = this.#clock.monotonic()
    return [...this.#byTopic].flatMap(([topic, tallies]) =>
      Array.from(tallies, ([reason, one]) => ({ ...one, topic, reason, isRecent: nowMs - one.lastMs < RECENT_MS })),
    )
  }
}
