// The DMS error codes of queues, groups and messages, and the response for each reason of a QueueError.

import { MAX_SUBSCRIBER_NAME_LENGTH } from '../../../../protocol/subscribers.ts'
import { DMS_ERROR, errorTable } from '../../../http/failure.ts'
import { QueueError } from '../../../queues/errors.ts'

/** DMS's limit. The field max_attempts allows more. */
export const MAX_CONSUME_COUNT = 100

/** The codes that schemas or several reasons use. */
export const QUEUE_ERROR = {
  label: 10240004,
  nameCharacters: 10240007,
  descriptionCharacters: 10240010,
  queueNameLength: 10240011,
  groupNameLength: 10240012,
  descriptionLength: 10240013,
  maxMessages: 10240014,
  queueIdFormat: 10240015,
  groupIdFormat: 10240016,
  tooManyGroups: 10240019,
  timeWait: 10240021,
  maxConsumeCount: 10240022,
  retentionRange: 10240027,
  tagKeyMissing: 10240035,
  tagKeyFormat: 10240036,
  tagValueFormat: 10240039,
  tagAction: 10240040,
  tooManyTags: 10240044,
  ackStatus: 10540003,
  consumeFailed: 10542204,
  ackWait: 10542206,
  invalidHandle: 10542209,
  labelMatch: 10550035,
} as const

const { invalidField, invalidUrlParameter, requestFormat } = DMS_ERROR
const { consumeFailed, invalidHandle, maxConsumeCount, tooManyGroups, tooManyTags } = QUEUE_ERROR

export const queueErrors = errorTable(QueueError, {
  'unknown-queue': [404, 10240401],
  'queue-exists': [400, 10240017],
  'being-created': [400, 10240032, 'The queue or its group is being created. Try again shortly.'],
  'retention-not-allowed': [400, 10240028, 'retention_hours is only for KAFKA_HA and KAFKA_HT queues.'],
  'dead-letters-not-allowed': [400, invalidField, 'redrive_policy can be enabled only for NORMAL and FIFO queues.'],
  'dead-letters-disabled': [400, invalidField, 'The queue has no dead letters, because its redrive_policy is disable.'],
  'dead-letters-permanent': [
    400,
    invalidField,
    'redrive_policy cannot be disabled, because dead letters would be lost.',
  ],
  'dead-letter-queue': [400, invalidField],
  'attempts-range': [400, maxConsumeCount, `Redrive needs a max_consume_count from 1 to ${MAX_CONSUME_COUNT}.`],
  'attempts-need-dead-letters': [400, maxConsumeCount, 'max_consume_count needs the redrive_policy enable.'],
  'unknown-schedule': [404, invalidUrlParameter],
  'unknown-job': [404, 10240460, 'The queue has no job with this id. Its retention may have ended.'],
  'unknown-tag': [404, 10240426],
  'tag-repeated': [400, 10240045, 'The request names a tag key twice.'],
  'tag-value-missing': [400, 10240038],
  'too-many-tags': [400, tooManyTags],
  'unknown-group': [404, 10240405],
  'group-exists': [400, 10240018],
  'too-many-groups': [400, tooManyGroups],
  'group-has-members': [409, invalidField, 'Kafka consumers are members of the group. Stop them first.'],
  'delay-not-allowed': [400, requestFormat, 'Only NORMAL and FIFO queues can delay messages.'],
  'storage-failed': [507, 10250004],
  'subscriber-name': [
    400,
    invalidUrlParameter,
    `A subscriber of a broadcast group needs a client_id of up to ${MAX_SUBSCRIBER_NAME_LENGTH} bytes.`,
  ],
  'too-many-subscribers': [400, consumeFailed, 'The broadcast group has its maximum number of subscribers.'],
  'other-label-rule': [400, consumeFailed],
  'consumer-group': [
    400,
    consumeFailed,
    'Kafka consumers use this group as a consumer group. REST needs a share group.',
  ],
  'invalid-handle': [400, invalidHandle, 'The handler is unknown, has expired or has been acknowledged already.'],
  'foreign-handle': [400, 10540004, 'The handler belongs to another queue or consumer group.'],
  'letters-not-chosen': [400, invalidField, 'Give messages, cause, or all as true.'],
  'letters-chosen-twice': [400, invalidField, 'Give messages or cause, not both.'],
  'move-task-running': [409, invalidField, 'The queue has a running move task already.'],
  'move-task-target': [400, invalidField],
  'unknown-move-task': [404, invalidUrlParameter, 'The queue has no running move task with this id.'],
})
