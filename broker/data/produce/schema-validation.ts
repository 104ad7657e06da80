// Holds produced batches to their topic's schema rule. Every such batch comes here from validation-queue.ts, and the
// registry plugs in as `source`. The ids are checked in the pass that validates the records anyway:
//
//   pass ── every id is known to be right ──▶ content, if the rule asks for it ──▶ accepted
//    ▲  └── the registry has to be asked ──┐
//    └─────────────────────────────────────┘
//
// A batch that cannot be judged gets a retriable error, and is never appended.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { RecordCheck, RecordFault } from '../../../protocol/records/record-validator.ts'
import type { SchemaRule } from '../../../protocol/records/schema-rule.ts'
import { decodingError, recordFaultsError } from '../../../storage/log/append-errors.ts'
import { appendError } from '../../../storage/log/append-result.ts'
import type { Acceptance } from '../../../storage/log/append-validator.ts'
import type { LogConfig } from '../../../storage/log/log-config.ts'
import type { SchemaReason, SchemaRefusal, SchemaRefusals } from './schema-refusals.ts'

/** Says nothing about the batch, and a later attempt may succeed. */
export class SchemasUnavailable extends Error {
  override readonly name = 'SchemasUnavailable'
}

/** The check of one batch. Its asynchronous methods reject with SchemasUnavailable. */
export interface BatchCheck {
  readonly checkRecord: RecordCheck
  /** False if the last pass over the records has lacked something, so that its result does not count. */
  readonly isDecided: boolean
  /** Why the first of the refused records is refused; null if none is. */
  readonly reason: SchemaReason | null
  /** Gets what the last pass has lacked, and begins a new one. */
  prepare(): Promise<void>
  /** For a batch whose ids have passed. Also rejects with the errors of decompression. */
  contentFaults(batch: Uint8Array): Promise<RecordFault[]>
}

export interface SchemaSource {
  /** null until `loadChecks` has resolved. */
  readonly checks: { start(rule: SchemaRule): BatchCheck } | null
  loadChecks(): Promise<{ start(rule: SchemaRule): BatchCheck }>
}

/** A pass may lack a current state, then the names of records, and then both again after a confirming read. */
const MAX_PASSES = 5
/** Waiting batches hold memory that all producers share, so together they get only this share of it. */
const WAITING_SHARE = 0.25

const checksContent = ({ key, value }: SchemaRule): boolean => Boolean(key?.checksContent || value?.checksContent)

export class SchemaValidation {
  source: SchemaSource | null = null
  readonly refusals: SchemaRefusals
  readonly #maxWaitingSize: number
  /** By topic, the bytes of the batches that wait for the registry or for the check of their content. */
  readonly #waitingSizes = new Map<string, number>()

  constructor(refusals: SchemaRefusals, requestMemorySize: number) {
    this.refusals = refusals
    this.#maxWaitingSize = requestMemorySize * WAITING_SHARE
  }

  /** Returns null if the batch has to go through `accept`. `pass` validates it by a config, or returns null too. */
  acceptIfKnown(config: LogConfig, rule: SchemaRule, pass: (config: LogConfig) => Acceptance | null) {
    const check = checksContent(rule) ? undefined : this.source?.checks?.start(rule)
    if (!check?.isDecided) return null
    const acceptance = pass(withCheck(config, check))
    return acceptance === null || !check.isDecided ? null : withReason(acceptance, check.reason)
  }

  async accept(
    config: LogConfig,
    rule: SchemaRule,
    batch: Uint8Array,
    pass: (config: LogConfig) => Promise<Acceptance>,
  ): Promise<Acceptance> {
    try {
      if (this.source === null) throw new SchemasUnavailable('the broker is starting')
      const check = (this.source.checks ?? (await this.source.loadChecks())).start(rule)
      for (let count = 0; count < MAX_PASSES; count++) {
        if (!check.isDecided) await this.#waitFor(rule, batch, () => check.prepare())
        const acceptance = await pass(withCheck(config, check))
        if (!check.isDecided) continue
        if (!(acceptance instanceof Uint8Array) || !checksContent(rule)) return withReason(acceptance, check.reason)
        const faults = await this.#waitFor(rule, batch, () => check.contentFaults(batch))
        return faults.length === 0 ? acceptance : withReason(recordFaultsError(faults), 'bad_content')
      }
      throw new SchemasUnavailable('the schemas keep changing')
    } catch (error) {
      if (!(error instanceof SchemasUnavailable)) return decodingError(error)
      // Every client retries after this error, and knows that nothing was stored.
      const message = `the schemas of the batch cannot be checked now: ${error.message}`
      return withReason(appendError(ErrorCode.NOT_ENOUGH_REPLICAS, message), 'unavailable')
    }
  }

  /** The topics that wait have equal shares of the memory, and each may have at least one batch. */
  async #waitFor<Result>({ topic }: SchemaRule, { length }: Uint8Array, work: () => Promise<Result>): Promise<Result> {
    const sizes = this.#waitingSizes
    const size = sizes.get(topic) ?? 0
    if (size > 0 && size + length > this.#maxWaitingSize / sizes.size) {
      throw new SchemasUnavailable('too many batches of the topic are waiting')
    }
    sizes.set(topic, size + length)
    try {
      return await work()
    } finally {
      const left = sizes.get(topic)! - length
      if (left === 0) sizes.delete(topic)
      else sizes.set(topic, left)
    }
  }
}

function withCheck(config: LogConfig, { checkRecord }: BatchCheck): LogConfig {
  const first = config.checkRecord
  return { ...config, checkRecord: first ? (...record) => first(...record) ?? checkRecord(...record) : checkRecord }
}

function withReason(acceptance: Acceptance, reason: SchemaReason | null): Acceptance | SchemaRefusal {
  const isRefused = reason !== null && !(acceptance instanceof Uint8Array)
  return isRefused ? { ...acceptance, schemaReason: reason } : acceptance
}
