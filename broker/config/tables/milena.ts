// Keys of Milena's own. They begin with `milena.`, so that they never meet one of Kafka's.

import { boolean, int, list, long, string } from '../config-row.ts'
import { startLevelsFault } from '../loggers.ts'

export const milenaConfigs = {
  'milena.client.leases.enable': boolean(false, {
    doc: 'Whether clients may lock and acknowledge records without a share session, for HTTP access to instances.',
  }),
  'milena.old.api.versions.enable': boolean(true, {
    doc: 'Whether clients may use the API versions that Kafka 3.9 serves and Kafka 4 has dropped.',
  }),
  'milena.flush.on.acks.all': boolean(true, {
    doc: 'Whether acks=all waits until the records are synced to disk; false trusts the page cache, as Kafka does.',
  }),
  'milena.stall.timeout.ms': int(5000, {
    min: 1000,
    dynamic: 'cluster',
    doc: 'After this time without progress of its disk or its followers, a leader hands over or drops the followers.',
  }),
  'milena.cluster.id': string(null, {
    check: (text) => (/^[\w.:=+/-]{1,255}$/.test(text) ? null : 'Must be 1 to 255 letters, digits or _ - . : = + /'),
    doc: 'Cluster id for new data directories; random if not set. Existing directories must have this id.',
  }),
  'milena.auto.format.enable': boolean(true, {
    doc: 'Whether a missing or empty log directory is formatted; false stops the start, in case a disk is not mounted.',
  }),
  'milena.known.dirs.file': string(null, {
    nonEmpty: true,
    doc: 'Where the node lists its directories, instead of in ~/.local/state. Then even a deleted one stops a start.',
  }),
  'milena.lone.start.wait.all': boolean(false, {
    doc: 'Whether, after all nodes were down, clients and deletions wait for all of them instead of a majority or two.',
  }),
  'milena.node.certificate.host': string(null, {
    nonEmpty: true,
    doc: "A host name for which a caller's certificate must be valid on the inter-broker and controller TLS listeners.",
  }),
  'milena.queued.max.response.bytes': long(268435456, {
    min: 1048576,
    doc: 'Memory limit for responses that are read from disk or wait for slow clients; may be exceeded by 25 %.',
  }),
  'milena.journal.size': int(67_108_864, {
    min: 0,
    doc: 'Bytes in each log directory for the journal, by which small appends with acks=all share one sync; 0: none.',
  }),
  'milena.journal.after.syncs': int(20, {
    min: 0,
    internal: true,
    doc: 'The journal is begun when as many syncs have been waited for that it could have spared.',
  }),
  'milena.journal.beside.size': int(16_384, {
    min: 0,
    internal: true,
    doc: 'From so many bytes on, what waits for the journal is synced beside the record under way: by default a batch.',
  }),
  'milena.joins.voters': boolean(false, {
    internal: true,
    doc: 'Set by a node whose only bootstrap server is another node, or whose directories belong to voters.',
  }),
  'milena.max.coordinator.bytes': long(null, {
    min: 1,
    doc: 'Memory for groups, members, offsets, transactional ids and share partitions. The default follows the heap.',
  }),
  'milena.max.partitions.for.auto.create': int(null, {
    min: 1,
    doc: 'A broker with this many partitions creates no topic automatically. The default follows the heap.',
  }),
  'milena.max.producer.ids': int(null, {
    min: 1,
    doc: 'Producers that a broker remembers, counted once for each partition. The default follows the heap.',
  }),
  'milena.tail.cache.max.bytes': int(67_108_864, {
    // The controller replays its newest records from this cache, before they are written.
    min: 65_536,
    internal: true,
    doc: 'The size up to which the tail cache grows, so that a test of memory need not wait until it is full.',
  }),
  'milena.set.aside.retention.ms': long(604_800_000, {
    min: -1,
    dynamic: 'cluster',
    doc: 'How long set-aside records stay; -1: for ever. If it is not set, at least for the retention of their topic.',
  }),
  'milena.erasure.delay.ms': long(86_400_000, {
    min: 100,
    dynamic: 'cluster',
    doc: 'How long a deleted record may stay in the journal, or in a segment that has other records too.',
  }),
  'milena.scrub.period.ms': long(604_800_000, {
    min: 1000,
    dynamic: 'cluster',
    doc: 'The scrub reads every segment within this time, or sets the metric milena_scrub_behind.',
  }),
  'milena.scrub.max.bytes.per.second': long(8_388_608, {
    min: 1024,
    dynamic: 'cluster',
    doc: "Limit for the scrub's reads, over all log directories of a broker.",
  }),
  'milena.encryption.enable': boolean(false, {
    dynamic: 'cluster',
    doc: 'Whether topics without a setting of their own are encrypted on disk; see docs/guides/data-protection.md.',
  }),
  'milena.encryption.key.file': string(null, {
    nonEmpty: true,
    doc: 'File of master keys, each 32 random bytes in base64 on a line. The first wraps data keys; all unwrap.',
  }),
  'milena.encryption.key.rotation.ms': long(7_776_000_000, {
    min: 3_600_000,
    dynamic: 'cluster',
    doc: 'Age at which an encrypted topic gets a new data key.',
  }),
  'milena.encryption.transit.url': string(null, {
    check: (text) =>
      /^https?:\/\/[^\s@?#]+$/.test(text) && URL.canParse(text) ? null : 'Must be http(s)://HOST[:PORT]',
    doc: 'Address of an OpenBao or Vault whose transit engine holds the master key, as https://vault:8200.',
  }),
  'milena.encryption.transit.mount': string('transit', {
    check: (text) => (/^[\w-]+(\/[\w-]+)*$/.test(text) ? null : 'Must be a path of letters, digits, _ and -'),
    doc: 'Path at which the transit engine is mounted, after its namespace if it has one.',
  }),
  'milena.encryption.transit.key': string('milena', {
    check: (text) => (/^\w[\w.-]*$/.test(text) ? null : 'Must be letters, digits, _ . and -'),
    doc: 'Name of the master key in the transit engine.',
  }),
  'milena.encryption.transit.token.file': string(null, {
    nonEmpty: true,
    doc: 'File with the token for the transit engine, read at each request.',
  }),
  'milena.http.listeners': list(null, {
    doc: 'Where /metrics, /healthz and /readyz are served, as http://127.0.0.1:9644; nowhere by default.',
  }),
  'milena.http.listeners.optional': boolean(false, {
    internal: true,
    doc: 'Whether a listener for metrics whose port is taken is only a warning, as with the default of the image.',
  }),
  'milena.resources.file': string(null, {
    nonEmpty: true,
    doc: 'YAML file of topics, queues and users that the node applies at its start; see docs/guides/declare.md.',
  }),
  'milena.audit.enable': boolean(false, {
    doc: 'Whether management operations, denials and failed logins go to __milena_audit; true with a REST listener.',
  }),
  'milena.audit.retention.ms': long(31_536_000_000, {
    min: 86_400_000,
    also: -1,
    doc: 'How long this broker keeps the records of the audit topic; -1: for ever.',
  }),
  'milena.queues.max.per.project': int(30, {
    min: 0,
    max: 5000,
    doc: 'Queues that one project may have. Unless this is set, SQS creates up to 1,000.',
  }),
  // 256 GiB hold a megabyte per second for the 72 hours that a queue retains.
  'milena.queues.max.bytes.per.project': long(274_877_906_944, {
    min: 0,
    dynamic: 'cluster',
    doc: "Bytes that one project's queues may store, with delayed messages and dead letters, counting one replica.",
  }),
  'milena.queues.max.acls': int(1000, {
    min: 100,
    doc: "ACLs that are stored for one queue. Beyond them nodes decide by its policies, and Kafka's brokers deny.",
  }),
  'milena.queues.max.decompressed.bytes': int(16_777_216, {
    min: 1_048_576,
    max: 134_217_728,
    doc: 'Largest batch that a Kafka producer may send to a queue, decompressed. Each receive decompresses a batch.',
  }),
  // An id takes 36 to 72 bytes. One project gets half of these, enough for 13,000 sends per second for 300 s.
  'milena.queues.max.deduplication.ids': int(8_000_000, {
    min: 100,
    dynamic: 'cluster',
    doc: 'De-duplication ids that a node holds for its queues. One queue can use half of them.',
  }),
  'milena.queues.max.groups': int(3, { min: 1, max: 10, doc: 'Consumer groups that one queue may have.' }),
  'milena.queues.partitions': int(3, {
    min: 1,
    max: 100,
    doc: 'Partitions of a new queue, unless it is FIFO. A queue of SQS gets one unless this is set.',
  }),
  'milena.log.levels': list('', {
    check: startLevelsFault,
    doc: 'Levels of loggers from the start, as root:WARN,kafka.request.logger:DEBUG; the others inherit.',
  }),
  'milena.log.format': string('text', {
    values: ['text', 'json'],
    doc: 'How the command writes its log: readable lines, or a JSON object a line.',
  }),
}
