// Routes ignore unknown fields, because SDKs send some. These fields do mean something elsewhere, so whoever sends one
// would wrongly believe that it is in effect.

import type { JsonSource } from '../../../../client/records/json-source.ts'
import { NUMBERS, REFERENCES } from '../../../../protocol/queue-settings.ts'
import { invalid } from '../../../errors.ts'
import type { Queue } from '../../../queues/definition.ts'

/** The fields of settings, by the names that a receive, a send or a resource file has for the same thing. */
const SETTING_FIELDS = {
  lock_seconds: NUMBERS.lockDurationMs.field,
  delay_ms: NUMBERS.delayMs.field,
  dead_letter_queue: REFERENCES.deadLetterQueueId.field,
  allowed_sources: REFERENCES.allowedSourceIds.field,
}

/** null if the field is absent. */
const given = (body: JsonSource, field: string): unknown => JSON.parse(body.member(field)?.text ?? 'null')

export function refuseForeignFields(body: JsonSource): void {
  for (const [foreign, field] of Object.entries(SETTING_FIELDS)) {
    if (given(body, foreign) === null || given(body, field) !== null) continue
    throw invalid(`The field for this setting is ${field}, not ${foreign}.`)
  }
}

/** A change may repeat what the queue has. */
export function refuseFixedFields(body: JsonSource, { name, mode, partitionCount }: Queue): void {
  const fixed = { name, queue_mode: mode, partition_count: partitionCount, defaults: null }
  for (const [field, value] of Object.entries(fixed)) {
    if ((given(body, field) ?? value) !== value) throw invalid(`The ${field} of a queue cannot be changed.`)
  }
}
