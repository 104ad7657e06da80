// Kafka's server properties: node, controller, metadata log, brokers' sessions.
// A row with `doc` acts in Milena; the others are accepted, shown, and named in a warning when set.

import { boolean, className, int, list, long, string, UNLIMITED } from '../config-row.ts'

export const clusterConfigs = {
  'alter.config.policy.class.name': className(null),
  'auto.leader.rebalance.enable': boolean(true, {
    doc: 'Whether the controller periodically gives partitions back to their preferred replicas.',
  }),
  'broker.heartbeat.interval.ms': int(2000, {
    doc: "Interval between heartbeats to the controller. If not set, 200 in a cluster with Milena's controller.",
  }),
  'broker.id': int(-1, { doc: 'Older name of node.id.' }),
  'broker.rack': string(null, {
    doc: 'Rack of this node. Reported to clients; the replicas of a new partition are spread over racks.',
  }),
  'broker.session.timeout.ms': int(9000, {
    doc: 'Silence after which the controller fences a broker. If not set, 2000, or more for a slow broker.',
  }),
  'controlled.shutdown.enable': boolean(true),
  'controller.listener.names': list(null, {
    doc: 'Listeners of the controllers. A controller opens all of them, and nodes connect with the first.',
  }),
  'controller.performance.always.log.threshold.ms': long(2000, { min: 0, internal: true }),
  'controller.performance.sample.period.ms': long(60_000, { min: 100, internal: true }),
  'controller.quorum.append.linger.ms': int(25, { min: 0 }),
  'controller.quorum.auto.join.enable': boolean(false, {
    doc: 'A controller that is no voter adds itself, unless an operator has removed it.',
  }),
  'controller.quorum.bootstrap.servers': list('', {
    doc: 'The listeners of the controllers that a node asks first, as HOST:PORT. New ones become the first voters.',
  }),
  'controller.quorum.election.backoff.max.ms': int(1000, { min: 0 }),
  'controller.quorum.election.timeout.ms': int(1000, {
    min: 0,
    doc: 'Silence of their leader after which several voters elect another, from 100 to 50000. If not set, 500.',
  }),
  'controller.quorum.fetch.max.bytes': int(1_048_576, { min: 1 }),
  'controller.quorum.fetch.snapshot.max.bytes': int(1_048_576, { min: 1 }),
  'controller.quorum.fetch.timeout.ms': int(2000, { min: 0 }),
  'controller.quorum.request.timeout.ms': int(2000, {
    min: 0,
    doc: 'How late the response to a metadata fetch may be before the next controller is tried.',
  }),
  'controller.quorum.retry.backoff.ms': int(20, { min: 0 }),
  'controller.quorum.voters': list('', {
    doc: 'The first voters, as ID@HOST:PORT. Once they have begun a cluster, this only says whom a node asks first.',
  }),
  'controller.quota.window.num': int(11, {
    min: 1,
    doc: 'Number of windows in the burst allowance of controller mutation quotas.',
  }),
  'controller.quota.window.size.seconds': int(1, { min: 1, doc: 'Length of one quota window.' }),
  'controller.socket.timeout.ms': int(30_000),
  'initial.broker.registration.timeout.ms': int(60_000, {
    doc: 'How long a starting broker retries while another process holds its node.id.',
  }),
  'internal.metadata.delete.delay.millis': long(60_000, { internal: true }),
  'internal.metadata.log.segment.bytes': int(null, { internal: true }),
  'internal.metadata.max.batch.size.in.bytes': int(8_388_608, { internal: true }),
  'leader.imbalance.check.interval.seconds': long(300, {
    min: 1,
    doc: 'Interval between automatic elections of preferred leaders.',
  }),
  'metadata.log.dir': string(null, { doc: 'Directory of the metadata log; the first of log.dirs when not set.' }),
  'metadata.log.max.record.bytes.between.snapshots': long(20_971_520, {
    min: 1,
    doc: 'Bytes of metadata log after which a snapshot is written.',
  }),
  'metadata.log.max.snapshot.interval.ms': long(3_600_000, {
    min: 0,
    doc: 'Time after which a snapshot is written when the metadata changed; 0 for never.',
  }),
  'metadata.log.segment.bytes': int(1_073_741_824, { min: 8_388_608, doc: 'Size at which the metadata log rolls.' }),
  'metadata.log.segment.ms': long(604_800_000),
  'metadata.max.idle.interval.ms': int(500, { min: 0 }),
  'metadata.max.retention.bytes': long(104_857_600),
  'metadata.max.retention.ms': long(604_800_000),
  'node.id': int(null, { min: 0, doc: 'Id of this node in the cluster.' }),
  'process.roles': list(null, {
    values: ['broker', 'controller'],
    doc: 'broker for a node that serves clients, controller for one that keeps the metadata, or both.',
  }),
  'server.max.startup.time.ms': long(UNLIMITED, { min: 0, internal: true }),
  'unstable.api.versions.enable': boolean(false, { internal: true }),
  'unstable.feature.versions.enable': boolean(false, { internal: true }),
}
