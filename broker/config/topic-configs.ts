// Kafka's topic configs, each with the server property from which a topic without a value of its own inherits.
// A row with `doc`, its own or an inherited one, acts in Milena. Milena's own are named `milena.*`.
// They and the configs of schema validation are listed only where they are set.

import { inherited } from './broker-configs.ts'
import { boolean, int, list, long, string, throttledReplicas, UNLIMITED } from './config-row.ts'
import { annotations, labelsFault } from './group-configs.ts'
import { schemaConfigs } from './schema-configs.ts'

export const topicConfigs = {
  'cleanup.policy': inherited('log.cleanup.policy'),
  'compression.gzip.level': inherited('compression.gzip.level'),
  'compression.lz4.level': inherited('compression.lz4.level'),
  'compression.type': inherited('compression.type'),
  'compression.zstd.level': inherited('compression.zstd.level'),
  'delete.retention.ms': inherited('log.cleaner.delete.retention.ms'),
  'errors.deadletterqueue.group.enable': boolean(false, { doc: 'Whether share groups may write dead letters to it.' }),
  'file.delete.delay.ms': inherited('log.segment.delete.delay.ms'),
  'flush.messages': inherited(
    'log.flush.interval.messages',
    'Records after which the log is synced to disk, whatever acks say.',
  ),
  'flush.ms': long(UNLIMITED, {
    server: 'log.flush.interval.ms',
    min: 0,
    doc: 'Time after which a written record is synced to disk, whatever acks say.',
  }),
  'follower.replication.throttled.replicas': list('', {
    check: throttledReplicas,
    doc: 'Replicas that follower.replication.throttled.rate limits, as PARTITION:BROKER pairs or *.',
  }),
  'index.interval.bytes': inherited('log.index.interval.bytes'),
  'internal.segment.bytes': int(null, { internal: true }),
  'leader.replication.throttled.replicas': list('', {
    check: throttledReplicas,
    doc: 'Replicas that leader.replication.throttled.rate limits, as PARTITION:BROKER pairs or *.',
  }),
  'local.retention.bytes': inherited('log.local.retention.bytes'),
  'local.retention.ms': inherited('log.local.retention.ms'),
  'max.compaction.lag.ms': inherited('log.cleaner.max.compaction.lag.ms'),
  'max.decompressed.message.bytes': inherited('max.decompressed.message.bytes'),
  'max.message.bytes': inherited('message.max.bytes'),
  'message.downconversion.enable': inherited('log.message.downconversion.enable'),
  'message.format.version': string('3.0-IV1', {
    removed: true,
    check: (text) => (/^\d+(\.\d+)+(-IV\d+)?$/.test(text) ? null : 'Must be a version of Kafka, such as 2.8'),
  }),
  'message.timestamp.after.max.ms': inherited('log.message.timestamp.after.max.ms'),
  'message.timestamp.before.max.ms': inherited('log.message.timestamp.before.max.ms'),
  'message.timestamp.difference.max.ms': inherited('log.message.timestamp.difference.max.ms'),
  'message.timestamp.type': inherited('log.message.timestamp.type'),
  'milena.annotations': annotations,
  'milena.backup.enable': inherited('milena.backup.enable'),
  'milena.cancel.enable': boolean(false, {
    doc: "Share groups and the inlet leave out cancelled messages. A queue's first cancellation sets it.",
  }),
  'milena.delay.enable': boolean(false, {
    doc: 'Whether records can be delayed by producing them to the inlet TOPIC.delayed, which this creates.',
  }),
  'milena.delay.max.bytes': long(10_737_418_240, {
    min: 1,
    doc: 'Size of a partition of the inlet at which it refuses records.',
  }),
  'milena.delay.target.id': string(null, { doc: 'Set by the controller on an inlet: the id of its topic.' }),
  'milena.encryption.enable': inherited(
    'milena.encryption.enable',
    'Whether new records are encrypted on disk. Once a topic has a data key, it stays encrypted.',
  ),
  'milena.encryption.key.rotation.ms': inherited(
    'milena.encryption.key.rotation.ms',
    'Age at which the topic gets a new data key.',
  ),
  'milena.encryption.key.version': int(1, {
    min: 1,
    doc: 'Lowest version of the data key for new records; raise it to rotate the key at once.',
  }),
  'milena.fair.enable': boolean(false, {
    doc: 'Queue groups serve a key (the `dms.key` header) with few records in flight before one with many.',
  }),
  'milena.flush.on.acks.all': inherited(
    'milena.flush.on.acks.all',
    'Whether acks=all waits for the fsync on every in-sync replica; false trusts the page cache, as Kafka does.',
  ),
  'milena.priority.enable': boolean(false, {
    doc: 'Share groups serve the partitions by their priorities. A queue with `priorities` sets it.',
  }),
  'milena.priority.partitions': int(0, {
    min: 0,
    doc: 'Number of partitions for each priority, in the order normal, high, low.',
  }),
  'milena.remote.max.delay.ms': inherited('milena.remote.max.delay.ms'),
  'milena.retention.min.ms': long(0, {
    min: 0,
    doc: 'Age below which no segment leaves the disk by `retention.ms` or `local.retention.*`. Messages still expire.',
  }),
  'milena.view.labels': list('', {
    check: labelsFault,
    doc: 'A view gets only records with these labels (`dms.tag` headers).',
  }),
  'milena.view.labels.match': string('or', {
    values: ['and', 'or'],
    doc: 'Whether a record needs all of `milena.view.labels` or any of them.',
  }),
  'milena.view.source': string(null, { doc: 'Makes a new topic a view: the broker fills it from this topic.' }),
  'milena.view.source.id': string(null, { doc: 'Set by the controller on a view: the id of its source.' }),
  'min.cleanable.dirty.ratio': inherited(
    'log.cleaner.min.cleanable.ratio',
    'Share of dirty bytes from which the log is compacted.',
  ),
  'min.compaction.lag.ms': inherited('log.cleaner.min.compaction.lag.ms'),
  'min.insync.replicas': inherited('min.insync.replicas'),
  preallocate: inherited('log.preallocate'),
  'remote.copy.lag.bytes': inherited('log.remote.copy.lag.bytes'),
  'remote.copy.lag.ms': inherited('log.remote.copy.lag.ms'),
  'remote.log.copy.disable': boolean(false, {
    doc: 'Stops the uploads of a tiered topic, which is still read from the bucket.',
  }),
  'remote.log.delete.on.disable': boolean(false, {
    doc: 'Allows remote.storage.enable to be turned off, which deletes the records that only the bucket has.',
  }),
  'remote.storage.enable': boolean(false, { doc: 'Whether the records of the topic are uploaded to tiered storage.' }),
  'retention.bytes': inherited('log.retention.bytes'),
  'retention.ms': long(604_800_000, {
    server: 'log.retention.ms',
    min: -1,
    doc: 'Age at which segments are deleted, -1 for never.',
  }),
  'segment.bytes': inherited('log.segment.bytes', 'Size at which the log rolls to a new segment.'),
  'segment.index.bytes': inherited('log.index.size.max.bytes'),
  'segment.jitter.ms': long(0, {
    server: 'log.roll.jitter.ms',
    min: 0,
    doc: 'Largest random amount by which segment.ms is shortened.',
  }),
  'segment.ms': long(604_800_000, {
    server: 'log.roll.ms',
    min: 1,
    doc: 'Age at which the log rolls to a new segment.',
  }),
  'unclean.leader.election.enable': inherited('unclean.leader.election.enable'),
  ...schemaConfigs,
}
