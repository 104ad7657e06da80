// The server properties of tiered storage: Kafka's, and Milena's own for the store.
// A row with `doc` acts in Milena; the others are accepted, shown, and named in a warning when set.

import { parseS3Host } from '../../../client/aws/s3-hosts.ts'
import { isPointName } from '../../../protocol/backups.ts'
import { boolean, double, int, list, long, password, string, UNLIMITED } from '../config-row.ts'

function urlFault(text: string): string | [shown: string, reason: string] | null {
  // Some tools take the keys in the URL, where DescribeConfigs and the log would show them.
  if (!text.startsWith('file:') && /[@?]/.test(text)) {
    return ['[hidden]', 'Must have no @ and no query; keys go into milena.remote.access.key and .secret.key']
  }
  const isValid = /^(https?:\/\/[^\s#/]+\/[^\s#/][^\s#]*|file:\/\/\/[^?#]+)$/.test(text) && URL.canParse(text)
  const isBucketHost = /^https?:\/\/[^\s#/]+\/?$/.test(text) && parseS3Host(URL.parse(text)?.hostname ?? '').bucket
  return isValid || isBucketHost ? null : 'Must be http(s)://HOST/BUCKET[/PREFIX] or file:///DIRECTORY'
}

export const remoteStorageConfigs = {
  'remote.fetch.max.wait.ms': int(500, {
    min: 1,
    dynamic: 'cluster',
    doc: 'How long a fetch that has nothing else to return waits for records from the bucket.',
  }),
  'remote.list.offsets.request.timeout.ms': long(30_000, {
    min: 1,
    dynamic: 'cluster',
    doc: 'Time limit of a search by timestamp in the bucket.',
  }),
  'remote.log.index.file.cache.total.size.bytes': long(1_073_741_824, {
    min: 1,
    dynamic: 'cluster',
    doc: 'Memory for the indexes of segments in the bucket; at most 32 MiB of it is used.',
  }),
  'remote.log.index.file.cache.ttl.ms': long(900_000, { min: -1, internal: true }),
  'remote.log.manager.copier.thread.pool.size': int(10, { min: 1, also: -1, dynamic: 'cluster' }),
  'remote.log.manager.copy.max.bytes.per.second': long(UNLIMITED, {
    min: 1,
    dynamic: 'cluster',
    doc: 'Limit on the uploads of this broker to the bucket.',
  }),
  'remote.log.manager.copy.quota.window.num': int(11, { min: 1 }),
  'remote.log.manager.copy.quota.window.size.seconds': int(1, { min: 1 }),
  'remote.log.manager.expiration.thread.pool.size': int(10, { min: 1, also: -1, dynamic: 'cluster' }),
  'remote.log.manager.fetch.max.bytes.per.second': long(UNLIMITED, {
    min: 1,
    dynamic: 'cluster',
    doc: 'Limit on the reads of this broker from the bucket.',
  }),
  'remote.log.manager.fetch.quota.window.num': int(11, { min: 1 }),
  'remote.log.manager.fetch.quota.window.size.seconds': int(1, { min: 1 }),
  'remote.log.manager.follower.thread.pool.size': int(2, { min: 1, dynamic: 'cluster' }),
  'remote.log.manager.task.interval.ms': long(30_000, {
    min: 1,
    doc: 'Period of uploads, of retention in the bucket, and of its deletions.',
  }),
  'remote.log.manager.task.retry.backoff.max.ms': long(30_000, {
    min: 1,
    internal: true,
    doc: 'Longest wait before a failed upload is tried again.',
  }),
  'remote.log.manager.task.retry.backoff.ms': long(500, {
    min: 1,
    internal: true,
    doc: 'First wait before a failed upload is tried again.',
  }),
  'remote.log.manager.task.retry.jitter': double(0.2, { min: 0, max: 0.5, internal: true }),
  'remote.log.manager.thread.pool.size': int(2, { min: 1 }),
  'remote.log.metadata.custom.metadata.max.bytes': int(128, { min: 0 }),
  'remote.log.metadata.manager.class.name': string(
    'org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager',
    { nonEmpty: true },
  ),
  'remote.log.metadata.manager.class.path': string(null),
  'remote.log.metadata.manager.impl.prefix': string('rlmm.config.', { nonEmpty: true }),
  'remote.log.metadata.manager.listener.name': string(null, { nonEmpty: true }),
  'remote.log.reader.max.pending.tasks': int(100, { min: 1 }),
  'remote.log.reader.threads': int(10, { min: 1, dynamic: 'cluster' }),
  'remote.log.storage.manager.class.name': string(null, { nonEmpty: true }),
  'remote.log.storage.manager.class.path': string(null),
  'remote.log.storage.manager.impl.prefix': string('rsm.config.', { nonEmpty: true }),
  'remote.log.storage.system.enable': boolean(false, {
    doc: 'Whether this broker has tiered storage. It needs milena.remote.url.',
  }),
  'milena.remote.url': string(null, {
    check: urlFault,
    doc: 'The bucket for tiering and backups: https://HOST/BUCKET/PREFIX with the S3 API, or file:///DIRECTORY.',
  }),
  'milena.remote.access.key': string(null, { nonEmpty: true, doc: 'The id of the access key for the bucket.' }),
  'milena.remote.secret.key': password(null, { nonEmpty: true, doc: 'The secret of milena.remote.access.key.' }),
  'milena.remote.credential.sources': list('environment,web-identity,profile', {
    values: ['environment', 'web-identity', 'profile', 'container', 'instance'],
    doc: 'Where keys for the bucket are looked for without those two properties, in this order.',
  }),
  'milena.mirror.credential.sources': list('', {
    values: ['environment', 'web-identity', 'profile', 'container', 'instance'],
    doc: "Where a mirror without keys may find this node's own, to log in to Amazon MSK. By default it may not.",
  }),
  'milena.remote.region': string(null, {
    check: (text) => (/^[\w.-]{1,64}$/.test(text) ? null : 'Must be letters, digits, _ . and -'),
    doc: 'The region in signatures; by default that in the host name, then AWS_REGION, then us-east-1.',
  }),
  'milena.remote.addressing': string('auto', {
    values: ['auto', 'path', 'host'],
    doc: 'Whether requests name the bucket in the path or in the host name; auto knows the large services.',
  }),
  'milena.remote.sse': string(null, {
    values: ['AES256', 'aws:kms', 'aws:kms:dsse'],
    doc: "The server-side encryption that each upload asks for, instead of the bucket's default.",
  }),
  'milena.remote.sse.kms.key': string(null, {
    check: (text) => (/^[!-~]{1,2048}$/.test(text) ? null : 'Must be the id, alias or ARN of a key'),
    doc: "The key in the store's KMS for server-side encryption. With it, milena.remote.sse is aws:kms by default.",
  }),
  'milena.remote.ca.file': string(null, {
    nonEmpty: true,
    doc: 'PEM file of the certificate authorities that are trusted for the store, instead of the usual ones.',
  }),
  'milena.remote.max.delay.ms': long(600_000, {
    min: 0,
    dynamic: 'cluster',
    doc: 'After this time the records of a tiered topic are uploaded even if their segment is still active.',
  }),
  'milena.remote.restore': boolean(false, {
    doc: 'Whether a new cluster is restored from the bucket. A restored cluster ignores it; any other refuses it.',
  }),
  'milena.remote.restore.point': string(null, {
    check: (text) => (isPointName(text) ? null : 'Must be an id, or a time such as 2026-01-31T09:00:00Z'),
    doc: 'The restore point to restore: its id, or a time for the last one before. By default the newest.',
  }),
  'milena.remote.restore.topics': list('', {
    doc: 'The only topics whose records a rehearsal downloads. By default it downloads all.',
  }),
  'milena.remote.restore.skip': list('', {
    doc: 'Topics whose records a restore does not download.',
  }),
  'milena.remote.restore.accept.gaps': boolean(false, {
    doc: 'Whether a restore leaves out the records that the bucket has lost, and names them. By default it stops.',
  }),
  'milena.remote.restore.nodes': int(1, {
    min: 1,
    doc: 'How many nodes share the download of a restore. With 1, the first node has all records when it is ready.',
  }),
  'milena.remote.read.only': boolean(false, {
    doc: 'Makes an empty node serve a restore point as a rehearsal, without any change to the bucket.',
  }),
  'milena.backup.enable': boolean(false, {
    doc: 'Whether restore points in milena.remote.url have untiered topics too. A node with it needs a master key.',
  }),
  'milena.backup.interval.ms': long(null, {
    min: 1,
    dynamic: 'cluster',
    doc: 'With backups, the time between two restore points; by default remote.log.manager.task.interval.ms.',
  }),
  'milena.backup.retention.ms': long(604_800_000, {
    min: 0,
    dynamic: 'cluster',
    doc: 'How long a restore point of a cluster with backups is kept after the next one has been taken.',
  }),
  'milena.backup.check.read.interval.ms': long(604_800_000, {
    min: -1,
    dynamic: 'cluster',
    doc: 'The pause between two checks that read every byte of the newest restore point. -1 means never.',
  }),
  'milena.backup.check.bytes.per.second': long(1_048_576, {
    min: 65_536,
    dynamic: 'cluster',
    doc: "Limit on what the cluster's check of its backup reads from the bucket.",
  }),
  'milena.remote.adopt': string(null, {
    nonEmpty: true,
    doc: 'Takes a bucket over from a cluster that is gone, by the name of its last marker. This counts as a restore.',
  }),
  'milena.remote.damage.wait.ms': long(86_400_000, {
    min: -1,
    dynamic: 'cluster',
    doc: 'How long uploads wait before they skip damaged records that no replica has. -1 means no limit.',
  }),
}
