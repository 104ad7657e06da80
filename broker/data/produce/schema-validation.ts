// Holds produced batches to their topic's schema rule. Every such batch comes here from validation-queue.ts, and the
// registry plugs in as `source`. The ids are checked in the pass that validates the records anyway:
//
//   pass ── every id is known to be right ──▶ content, if the rule asks for it ──▶ accepted
//    ▲  └── the registry has to be asked ──┐
//    └─────────────────────────────────────┘
//
// A batch that cannot be judged gets a retriable error, and is never appended.

import type { RecordCheck, RecordFault } from '../../../protocol/records/record-validator.ts'
import type { SchemaRule } from '../../../protocol/records/schema-rule.ts'
import { decodingError, recordFaultsError } from '../../../storage/log/append/append-errors.ts'
import type { Acceptance } from '../../../storage/log/append/append-validator.ts'
import type { LogConfig } from '../../../storage/log/log-config.ts'
import { type SchemaReason, type SchemaRefusal, type SchemaRefusals, uncheckedError } from './schema-refusals.ts'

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
  /** For a batch whose ids have passed. Also rejects with the errors of decompression, and if it is not awaited. */
  contentFaults(batch: Uint8Array, isAwaited: () => boolean): Promise<RecordFault[]>
}

export interface SchemaSource {
  /** null until `loadChecks` has resolved. */
  readonly checks: { start(rule: SchemaRule): BatchCheck } | null
  loadChecks(): Promise<{ start(rule: SchemaRule): BatchCheck }>
}

/** A pass may lack a current state, then the names of records, and then both again after a confirming read. */
const MAX_PASSES = 5

const checksContent = ({ key, value }: SchemaRule): boolean => Boolean(key?.checksContent || value?.checksContent)

export class SchemaValidation {
  source: SchemaSource | null = null
  readonly refusals: SchemaRefusals

  constructor(refusals: SchemaRefusals) {
    this.refusals = refusals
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
    isAwaited: () => boolean,
  ): Promise<Acceptance> {
    try {
      if (this.source === null) throw new SchemasUnavailable('the broker is starting')
      const check = (this.source.checks ?? (await this.source.loadChecks())).start(rule)
      for (let count = 0; count < MAX_PASSES; count++) {
        if (!check.isDecided) await check.prepare()
        const acceptance = await pass(withCheck(config, check))
        if (!check.isDecided) continue
        if (!(acceptance instanceof Uint8Array) || !checksContent(rule)) return withReason(acceptance, check.reason)
        const faults = await check.contentFaults(batch, isAwaited)
        return faults.length === 0 ? acceptance : withReason(recordFaultsError(faults), 'bad_content')
      }
      throw new SchemasUnavailable('the schemas keep changing')
    } catch (error) {
      return error instanceof SchemasUnavailable ? uncheckedError(error.message) : decodingError(error)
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
