// Reviews the properties that each broker runs with.

import { parsePortRange } from '../../../broker/config/tables/instances.ts'
import type { BrokerDescription } from '../../../client/admin/cluster.ts'
import type { ConfigEntry } from '../../../client/admin/configs.ts'
import { isLoopback } from '../../../host/ip-address.ts'
import { isFurtherCore } from '../../../protocol/broker-ids.ts'
import type { Finding } from '../finding.ts'
import { note, ok, problem, unknown, warning } from './verdicts.ts'

/** The replicas and the in-sync replicas with which the loss of one broker neither loses records nor stops writes. */
export const SAFE_REPLICAS = 3
export const SAFE_MIN_ISR = 2

const FACTORS = [
  'default.replication.factor',
  'offsets.topic.replication.factor',
  'transaction.state.log.replication.factor',
  'share.coordinator.state.topic.replication.factor',
]
const QUOTA_CALLBACK = 'client.quota.callback.class'
const MASTER_KEYS = ['milena.encryption.key.file', 'milena.encryption.transit.url']

export interface ConfiguredBroker extends BrokerDescription {
  readonly configs: ReadonlyMap<string, Pick<ConfigEntry, 'value' | 'source' | 'isSensitive'>>
}

/** Empty if the property has no value, or is not told. */
export const textOf = ({ configs }: ConfiguredBroker, name: string): string => configs.get(name)?.value ?? ''

export const listOf = (broker: ConfiguredBroker, name: string): string[] => textOf(broker, name).match(/[^\s,]+/g) ?? []

/** A firewall that is open for dedicated instances is then open for the metrics too. */
function hasMetricsAmongInstances(broker: ConfiguredBroker): boolean {
  const range = parsePortRange(textOf(broker, 'milena.instances.ports'))
  if (range === null || !textOf(broker, 'milena.service.listeners')) return false
  return listOf(broker, 'milena.http.listeners').some((url) => {
    const [, host = '', port] = /\/\/\[?(.*?)\]?:(\d+)\/?$/.exec(url) ?? []
    return !isLoopback(host) && Number(port) >= range.first && Number(port) <= range.last
  })
}

/** Apache Kafka, which lacks Milena's properties, does run that class. */
function reviewQuotaCallback(broker: ConfiguredBroker): Finding[] {
  if (!broker.configs.has('milena.flush.on.acks.all') || textOf(broker, QUOTA_CALLBACK) === '') return []
  const message = `${QUOTA_CALLBACK} is not enforced, because Milena cannot run Java plug-ins`
  return [warning('plug-ins', 'ignored-plug-in', message, 'Replace it with quotas, and remove the property.')]
}

/** `brokerCount` includes those that are down. */
export function reviewSettings(broker: ConfiguredBroker, brokerCount: number): Finding[] {
  const text = (name: string) => textOf(broker, name)
  const isOn = (name: string) => text(name) === 'true'
  /** Apache Kafka lacks Milena's properties, and hides the values of its plug-ins' properties. */
  const given = (subject: string, names: readonly string[], check: (subject: string) => Finding): Finding => {
    const hidden = names.find((name) => broker.configs.get(name)?.isSensitive !== false)
    if (hidden === undefined) return check(subject)
    return unknown(
      subject,
      `${hidden} is not reported, as by Apache Kafka`,
      "Look at the broker's properties yourself.",
    )
  }
  const replicas = Math.min(SAFE_REPLICAS, brokerCount)
  // Kafka before 4.0 has no share coordinator.
  const factors = FACTORS.filter((name) => !name.startsWith('share.') || broker.configs.has(name))
  const findings = [
    given('new topics', [...factors, 'min.insync.replicas'], (subject) => {
      const low = factors.filter((name) => Number(text(name)) < replicas)
      if (low.length > 0) {
        const remedy = `Set ${low.map((name) => `${name}=${replicas}`).join(' ')}, and restart the brokers one by one.`
        return problem(subject, 'low-replication', `they get fewer than ${replicas} replicas`, remedy)
      }
      if (replicas === SAFE_REPLICAS && Number(text('min.insync.replicas')) < SAFE_MIN_ISR) {
        const remedy = `Run: milena configs set --cluster min.insync.replicas=${SAFE_MIN_ISR}`
        return problem(subject, 'min-isr', 'one replica alone may acknowledge a write', remedy)
      }
      return ok(subject, `replication factor ${text(FACTORS[0]!)}, min.insync.replicas ${text('min.insync.replicas')}`)
    }),
    given('fsync', ['milena.flush.on.acks.all'], (subject) => {
      if (isOn('milena.flush.on.acks.all')) return ok(subject, 'acks=all waits for the disk')
      const message = 'a power failure can lose acknowledged records'
      return warning(subject, 'no-fsync', message, 'Remove milena.flush.on.acks.all=false.')
    }),
    given('ACLs', ['authorizer.class.name'], (subject) => {
      if (text('authorizer.class.name') === '') {
        const remedy =
          'Set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer, and super.users to ' +
          'the administrators and the nodes. Clients without ACLs are then denied, so also set ' +
          'allow.everyone.if.no.acl.found=true until you have created theirs.'
        return problem(subject, 'no-acls', 'every client may do everything', remedy)
      }
      // Milena reports this property only if it is set.
      const isMilena = broker.configs.has('milena.flush.on.acks.all')
      return given(subject, isMilena ? [] : ['allow.everyone.if.no.acl.found'], () => {
        if (!isOn('allow.everyone.if.no.acl.found')) return ok(subject, 'what no ACL allows is denied')
        const remedy = 'Give the clients their ACLs, and remove allow.everyone.if.no.acl.found=true.'
        return problem(subject, 'no-acls', 'every client may use the resources that have no ACL', remedy)
      })
    }),
    given('master key', MASTER_KEYS, (subject) => {
      if (MASTER_KEYS.some(text)) return ok(subject, 'it is set')
      const remedy =
        'Write one with openssl rand -base64 32, unless another node has one. Keep a copy, and give every node ' +
        'the same file in milena.encryption.key.file.'
      return problem(subject, 'no-master-key', 'there is none, so access keys and signing keys are unencrypted', remedy)
    }),
    given('audit log', ['milena.audit.enable', 'milena.service.listeners'], (subject) => {
      const isImplied =
        broker.configs.get('milena.audit.enable')?.source === 'default' && text('milena.service.listeners')
      if (isOn('milena.audit.enable') || isImplied) return ok(subject, 'it is on')
      return note(subject, 'no-audit', 'changes and denials are not recorded', 'Set milena.audit.enable=true.')
    }),
    given('metrics', ['milena.http.listeners'], (subject) => {
      if (isFurtherCore(broker.id)) return ok(subject, "they are part of the node's")
      if (hasMetricsAmongInstances(broker)) {
        const message = `their port has no login, and is among those of instances, ${text('milena.instances.ports')}`
        return warning(subject, 'exposed-metrics', message, 'Set milena.instances.ports to a range without that port.')
      }
      if (text('milena.http.listeners')) return ok(subject, 'they are served, without a login')
      const remedy = 'Set milena.http.listeners=http://HOST:9644, on a private network.'
      return note(subject, 'no-metrics', 'neither metrics nor health checks are served', remedy)
    }),
    ...reviewQuotaCallback(broker),
  ]
  // Replicas can be rebuilt only on a broker that does not have them yet.
  if (brokerCount <= SAFE_REPLICAS) return findings
  const rebuilding = given('rebuilding', ['milena.auto.balance.enable'], (subject) => {
    if (isOn('milena.auto.balance.enable')) return ok(subject, 'the replicas of a lost broker are rebuilt')
    const remedy = 'Run: milena configs set --cluster milena.auto.balance.enable=true'
    return note(subject, 'no-rebuilding', 'the replicas of a lost broker wait for an operator', remedy)
  })
  return [...findings, rebuilding]
}
