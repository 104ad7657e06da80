// The settings of a queue as fields of requests and responses. A default has the name and the unit of the parameter
// that it stands in for.

import { type Static, type TBoolean, type TNumber, type TOptional, Type } from 'typebox'
import {
  ATTEMPTS,
  BACKOFF,
  fromFields,
  isKafkaMode,
  NUMBERS,
  type NumericSetting,
  REFERENCES,
  SWITCHES,
  type Table,
  toFields,
  UNITS,
} from '../../../../protocol/queue-settings.ts'
import { invalid } from '../../../errors.ts'
import { oneOf } from '../../../http/one-of.ts'
import { failsWith, matching } from '../../../http/route.ts'
import type { QueueNode } from '../../../queues/context.ts'
import { deadLetterQueueOf } from '../../../queues/dead-letter-queues.ts'
import { type Queue, type QueueMode, RETENTION_HOURS } from '../../../queues/definition.ts'
import { QueueError } from '../../../queues/errors.ts'
import { isFair } from '../../../queues/fairness.ts'
import type { QueueChange } from '../../../queues/manage-queues.ts'
import { referredId, referredQueue } from '../../../queues/references.ts'
import { HOUR_MS, MAX_ALLOWED_SOURCES, settingsOf } from '../../../queues/settings.ts'
import { sqsGroupOf } from '../../../queues/sqs-group.ts'
import { MAX_CONSUME_COUNT, QUEUE_ERROR } from './errors.ts'

/** The keyword of a schema that names the unit of a duration or a size. */
export const UNIT = 'x-unit'

const PLAIN = { ...NUMBERS, ...SWITCHES }

function schemaOf(row: Table[string]) {
  if (!('unit' in row)) return Type.Boolean({ description: row.doc })
  const { unit, min, max, doc } = row
  const options = { minimum: min / UNITS[unit].scale, maximum: max / UNITS[unit].scale, description: doc }
  if (unit === 'ratio') return Type.Number(options)
  return Type.Integer(unit === 'count' ? options : { ...options, description: `${doc}; in ${unit}`, [UNIT]: unit })
}

type Schemas<Rows extends Table> = {
  -readonly [Name in keyof Rows as Rows[Name]['field']]: TOptional<
    Rows[Name] extends NumericSetting ? TNumber : TBoolean
  >
}

const schemasOf = <Rows extends Table>(rows: Rows) =>
  Object.fromEntries(Object.values(rows).map((row) => [row.field, Type.Optional(schemaOf(row))])) as Schemas<Rows>

const BackoffFields = Type.Object(schemasOf(BACKOFF))
/** A response has all fields. */
export const ShownBackoff = Type.Required(BackoffFields)
export type ShownBackoff = Static<typeof ShownBackoff>

const { deadLetterQueueId: TARGET, allowedSourceIds: SOURCES, sqsGroup: SQS_GROUP } = REFERENCES

/** The fields of the table. DMS has only max_msg_size_byte among them. */
export const OwnSettings = Type.Object({
  ...schemasOf({ ...PLAIN, ATTEMPTS }),
  backoff: Type.Optional(BackoffFields),
  [TARGET.field]: Type.Optional(Type.String({ maxLength: 36, description: `${TARGET.doc}; empty for none` })),
  [SOURCES.field]: Type.Optional(
    Type.Array(Type.String({ maxLength: 36 }), { maxItems: MAX_ALLOWED_SOURCES, description: SOURCES.doc }),
  ),
  [SQS_GROUP.field]: Type.Optional(Type.String({ minLength: 1, maxLength: 32, description: SQS_GROUP.doc })),
})

export const Settings = Type.Object({
  description: Type.Optional(
    Type.String({
      maxLength: 160,
      ...matching('^[^<>]*$', 'cannot contain < or >'),
      ...failsWith(QUEUE_ERROR.descriptionCharacters, { maxLength: QUEUE_ERROR.descriptionLength }),
    }),
  ),
  redrive_policy: Type.Optional(oneOf(['enable', 'disable'])),
  max_consume_count: Type.Optional(
    Type.Integer({ description: '1 to 100; needed with redrive', ...failsWith(QUEUE_ERROR.maxConsumeCount) }),
  ),
  retention_hours: Type.Optional(
    Type.Integer({ minimum: 1, maximum: RETENTION_HOURS, ...failsWith(QUEUE_ERROR.retentionRange) }),
  ),
  ...OwnSettings.properties,
})

export function changeOf(mode: QueueMode, body: Static<typeof Settings>): QueueChange {
  const { retention_hours, retention_seconds, max_consume_count, max_attempts, allowed_source_ids } = body
  if (retention_hours !== undefined && !isKafkaMode(mode)) throw new QueueError('retention-not-allowed')
  if ((max_consume_count ?? 0) > MAX_CONSUME_COUNT) throw new QueueError('attempts-range')
  if (retention_hours !== undefined && retention_seconds !== undefined) {
    throw invalid('Give retention_hours or retention_seconds, not both.')
  }
  if (max_consume_count !== undefined && max_attempts !== undefined) {
    throw invalid('Give max_consume_count or max_attempts, not both.')
  }
  // Only DMS's own max_consume_count needs the policy beside it.
  const policy = body.redrive_policy ?? (max_attempts === undefined ? undefined : 'enable')
  return {
    description: body.description,
    hasDeadLetters: policy === undefined ? undefined : policy === 'enable',
    maxConsumeCount: max_attempts ?? max_consume_count,
    retentionMs: retention_hours && retention_hours * HOUR_MS,
    ...fromFields(PLAIN, body),
    backoff: body.backoff && fromFields(BACKOFF, body.backoff),
    sqsGroup: body.sqs_group,
    deadLetterQueueId: body.dead_letter_queue_id === '' ? null : body.dead_letter_queue_id,
    allowedSourceIds: allowed_source_ids?.includes('*') ? null : allowed_source_ids,
  }
}

export function showSettings(node: QueueNode, queue: Queue) {
  const settings = settingsOf(queue)
  const { backoff, deadLetterQueueId, allowedSourceIds } = settings
  const target = deadLetterQueueOf(node, queue)?.id ?? deadLetterQueueId
  const sourceIds = allowedSourceIds?.map((one) => referredQueue(node, queue, one)?.id ?? referredId(one))
  return {
    description: queue.description,
    reservation: Math.ceil(settings.retentionMs / 60_000),
    redrive_policy: queue.maxConsumeCount === null ? 'disable' : 'enable',
    max_consume_count: queue.maxConsumeCount ?? undefined,
    max_attempts: queue.maxConsumeCount ?? undefined,
    retention_hours: isKafkaMode(queue.mode) ? queue.retentionHours : undefined,
    ...toFields(PLAIN, { ...settings, isFair: isFair(node, queue) }),
    backoff: backoff === null ? undefined : toFields(BACKOFF, backoff),
    sqs_group: sqsGroupOf(queue)?.name,
    dead_letter_queue_id: target === null ? undefined : referredId(target),
    allowed_source_ids: sourceIds?.filter((id) => id !== ''),
  }
}
