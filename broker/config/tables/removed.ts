// The server properties that Kafka 4 or Milena has removed. Those that still have a meaning have a row.

import { boolean, long, password, UNLIMITED } from '../config-row.ts'

export const removedConfigs = {
  'delegation.token.master.key': password(null, {
    removed: true,
    doc: 'The former name of delegation.token.secret.key, which wins if both are set.',
  }),
  'log.message.downconversion.enable': boolean(true, {
    removed: true,
    dynamic: 'cluster',
    doc: 'Whether records are converted for consumers that know only message formats 0 and 1.',
  }),
  'log.message.timestamp.difference.max.ms': long(UNLIMITED, {
    removed: true,
    min: 0,
    dynamic: 'cluster',
    doc: 'How far the timestamp of a record may differ from the clock, in each direction that has no limit of its own.',
  }),
}

/** These configure ZooKeeper, or parts of Kafka that Milena does not have. `*` stands for the rest of a name. */
export const IGNORED_PROPERTIES: readonly string[] = [
  'auto.include.jmx.reporter',
  'broker.id.generation.enable',
  'control.plane.listener.name',
  'controlled.shutdown.max.retries',
  'controlled.shutdown.retry.backoff.ms',
  'eligible.leader.replicas.enable',
  'group.coordinator.new.enable',
  'group.share.enable',
  'group.share.max.groups',
  'inter.broker.protocol.version',
  'leader.imbalance.per.broker.percentage',
  'log.message.format.version',
  'metadata.log.segment.min.bytes',
  'offsets.commit.required.acks',
  'password.encoder.*',
  'reserved.broker.max.id',
  'zookeeper.*',
]

/** Nodes of release 0.8 need these to be safe, so a file keeps them until a rolling upgrade has ended. */
export const ALWAYS_ON: readonly string[] = [
  'milena.instances.login.required',
  'milena.lone.start.wait',
  'milena.replica.recovery.wait.ms',
]

/** Without this list, a file with one of these would be told to use a property with a similar name. */
export const FORMER_KNOBS: readonly string[] = [
  'milena.audit.spool.max.bytes',
  'milena.auto.balance.max.moves',
  'milena.backup.check.interval.ms',
  'milena.direct.io.enable',
  'milena.registry.max.connections',
  'milena.remote.cache.bytes',
  'milena.repair.max.bytes.per.second',
  'milena.scrub.enable',
  'milena.validate.records',
]

export const isIgnoredProperty = (name: string): boolean =>
  IGNORED_PROPERTIES.some((one) => (one.endsWith('*') ? name.startsWith(one.slice(0, -1)) : name === one))
