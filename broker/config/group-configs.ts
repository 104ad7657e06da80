// Kafka's group configs (KIP-848, KIP-932, KIP-1071), each with the server property that stands in when a group has no
// value of its own. A row with `doc` acts in Milena.

import { LIMIT_NAMES, LIMITS, MAX_LIMIT, rateMistake } from '../../protocol/group-limits.ts'
import { MAX_LABELS, MAX_RETRY_DELAY_MS } from '../../protocol/records/queue-headers.ts'
import { inherited } from './broker-configs.ts'
import {
  boolean,
  type ConfigRow,
  canonicalText,
  configFault,
  double,
  int,
  list,
  long,
  offsetReset,
  splitList,
  string,
} from './config-row.ts'

export const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'

const MAX_ANNOTATIONS_LENGTH = 8192

/** A config of topics and of groups. */
export const annotations = string(null, {
  check: (text) =>
    text.length > MAX_ANNOTATIONS_LENGTH ? `At most ${MAX_ANNOTATIONS_LENGTH} characters are allowed` : null,
  doc: 'Text that the broker only stores. The instance API keeps descriptions here.',
})

export const groupConfigs = {
  'consumer.assignment.interval.ms': inherited(
    'group.consumer.assignment.interval.ms',
    'Shortest time between two target assignments.',
  ),
  'consumer.assignor.offload.enable': inherited('group.consumer.assignor.offload.enable'),
  'consumer.heartbeat.interval.ms': inherited(
    'group.consumer.heartbeat.interval.ms',
    'Heartbeat interval of the members.',
  ),
  'consumer.session.timeout.ms': inherited(
    'group.consumer.session.timeout.ms',
    'Time without a heartbeat after which a member is removed.',
  ),
  'errors.deadletterqueue.copy.record.enable': boolean(false, {
    doc: 'Whether dead letters have the key, the value and the headers of the record.',
  }),
  'errors.deadletterqueue.topic.name': string('', {
    doc: 'Dead-letter topic for records that are rejected or exceed the delivery limit; empty disables it.',
  }),
  'milena.annotations': annotations,
  'milena.broadcast.enable': boolean(false, {
    doc: 'Every subscriber of the share group, named by its `client.id`, gets every record.',
  }),
  'milena.delivery.limit': int(null, {
    min: 1,
    max: 1000,
    also: -1,
    doc: 'Delivery attempts per record, or -1 for no limit. Replaces `share.delivery.count.limit`.',
  }),
  'milena.fifo.enable': boolean(false, {
    doc: 'The share group gets no record while another with the same `dms.key` header, or also without one, is locked.',
  }),
  'milena.labels': list('', {
    check: labelsFault,
    doc: 'The share group gets only records with these labels (`dms.tag` headers).',
  }),
  'milena.labels.match': string('or', {
    values: ['and', 'or'],
    doc: 'Whether a record needs all of `milena.labels` or any of them.',
  }),
  [LIMITS.concurrency.config]: int(null, { min: 1, max: MAX_LIMIT, doc: `${LIMITS.concurrency.doc}, in each topic.` }),
  [LIMITS.key_concurrency.config]: int(null, { min: 1, max: MAX_LIMIT, doc: `${LIMITS.key_concurrency.doc}.` }),
  [LIMITS.key_rate.config]: string(null, { check: rateMistake, doc: `${LIMITS.key_rate.doc}.` }),
  [LIMITS.rate.config]: string(null, { check: rateMistake, doc: `${LIMITS.rate.doc}, in each topic.` }),
  'milena.pause.enable': boolean(false, { doc: 'The share group gets no records. Its members can still acknowledge.' }),
  'milena.pause.until.ms': long(0, {
    min: 0,
    doc: 'The share group is paused until this time, in epoch milliseconds.',
  }),
  'milena.retry.delay.ms': int(0, {
    min: 0,
    max: MAX_RETRY_DELAY_MS,
    doc: 'How long a record waits after its first failed delivery. With 0 there is no back-off.',
  }),
  'milena.retry.factor': double(2, { min: 1, max: 100, doc: 'Multiplies the retry delay with each further delivery.' }),
  'milena.retry.jitter': double(0, {
    min: 0,
    max: 1,
    doc: 'The share of a retry delay that may be taken off at random.',
  }),
  'milena.retry.max.delay.ms': int(MAX_RETRY_DELAY_MS, {
    min: 0,
    max: MAX_RETRY_DELAY_MS,
    doc: 'The longest retry delay.',
  }),
  'share.assignment.interval.ms': inherited(
    'group.share.assignment.interval.ms',
    'Shortest time between two assignments.',
  ),
  'share.assignor.offload.enable': inherited('group.share.assignor.offload.enable'),
  'share.auto.offset.reset': string('latest', {
    check: offsetReset,
    doc: 'Start offset of a share group: latest, earliest, or by_duration:DURATION (ISO 8601).',
  }),
  'share.delivery.count.limit': int(5, {
    server: 'group.share.delivery.count.limit',
    min: 2,
    doc: 'Maximum delivery attempts per record.',
  }),
  'share.heartbeat.interval.ms': inherited('group.share.heartbeat.interval.ms', 'Heartbeat interval of the members.'),
  'share.isolation.level': string('read_uncommitted', {
    values: ['read_committed', 'read_uncommitted'],
    doc: 'With read_committed, records of aborted transactions are not delivered.',
  }),
  'share.partition.max.record.locks': int(2000, {
    server: 'group.share.partition.max.record.locks',
    min: 100,
    doc: 'Records of one partition that the group may have in flight.',
  }),
  'share.record.lock.duration.ms': int(30_000, {
    server: 'group.share.record.lock.duration.ms',
    min: 1000,
    doc: 'How long an acquired record stays locked to its member.',
  }),
  'share.renew.acknowledge.enable': boolean(true, { doc: 'Whether members may renew their record locks.' }),
  'share.session.timeout.ms': inherited(
    'group.share.session.timeout.ms',
    'Time without a heartbeat after which a member is removed.',
  ),
  'streams.acceptable.recovery.lag': inherited(
    'group.streams.acceptable.recovery.lag',
    'Offsets that a task may be behind and still count as up to date.',
  ),
  'streams.assignment.interval.ms': inherited(
    'group.streams.assignment.interval.ms',
    'Shortest time between two assignments.',
  ),
  'streams.assignor.name': string(null, { server: 'group.streams.assignors' }),
  'streams.assignor.offload.enable': inherited('group.streams.assignor.offload.enable'),
  'streams.heartbeat.interval.ms': inherited(
    'group.streams.heartbeat.interval.ms',
    'Heartbeat interval of the members.',
  ),
  'streams.initial.rebalance.delay.ms': inherited(
    'group.streams.initial.rebalance.delay.ms',
    'How long the first assignment waits for more members.',
  ),
  'streams.num.standby.replicas': inherited(
    'group.streams.num.standby.replicas',
    'Standby replicas of each stateful task.',
  ),
  'streams.num.warmup.replicas': inherited('group.streams.num.warmup.replicas'),
  'streams.rack.aware.assignment.tags': inherited(
    'group.streams.rack.aware.assignment.tags',
    'Tags that each client must have.',
  ),
  'streams.session.timeout.ms': inherited(
    'group.streams.session.timeout.ms',
    'Time without a heartbeat after which a member is removed.',
  ),
  'streams.task.offset.interval.ms': inherited(
    'group.streams.task.offset.interval.ms',
    'Interval at which members report their task offsets.',
  ),
}

export function labelsFault(text: string): string | null {
  return splitList(text).length > MAX_LABELS ? `At most ${MAX_LABELS} labels are allowed` : null
}

/** A group's own value if that is valid, otherwise the default. */
export function groupText(own: ReadonlyMap<string, string>, name: keyof typeof groupConfigs): string {
  const value = own.get(name)
  const row: ConfigRow = groupConfigs[name]
  const isValid = value !== undefined && configFault(name, row, value) === null
  return isValid ? canonicalText(row, value) : (row.default ?? '')
}

/** Whether a share group has any of the settings of a queue. */
export function hasQueueSettings(own: ReadonlyMap<string, string>): boolean {
  return (
    groupText(own, 'milena.delivery.limit') !== '' ||
    splitList(groupText(own, 'milena.labels')).length > 0 ||
    groupText(own, 'milena.fifo.enable') === 'true' ||
    groupText(own, 'milena.broadcast.enable') === 'true' ||
    Number(groupText(own, 'milena.retry.delay.ms')) > 0 ||
    LIMIT_NAMES.some((name) => groupText(own, LIMITS[name].config) !== '')
  )
}

/** Whether a share group's dead letters have the key, the value and the headers of their records. */
export function copiesDeadLetters(own: ReadonlyMap<string, string>): boolean {
  return groupText(own, 'errors.deadletterqueue.copy.record.enable') === 'true' || hasQueueSettings(own)
}
