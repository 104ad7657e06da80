// The properties of one broker of an instance. No text of a request becomes the name of a property, and the only values
// that come from one are validated numbers, choices and the initial user's name.

import {
  type BrokerConfig,
  readSecret,
  type ServicePort,
  STANDARD_AUTHORIZER,
  segmentSizeWithin,
} from '../../../broker/api/service-port.ts'
import { MIN_ITERATIONS, SALT_SIZE, SCRAM_HASHES, saltPassword } from '../../../client/connection/sasl/scram-keys.ts'
import { countNodesOf } from '../../../protocol/broker-ids.ts'
import type { Authority } from '../authority.ts'
import type { Issued } from '../certificates.ts'
import {
  type Instance,
  type InstanceBroker,
  SERVICE_USER,
  serviceSecretContext,
  TENANT_PROPERTIES,
  userSecretContext,
} from '../definition.ts'
import { masterKeyOf } from '../disk-key.ts'
import { heapSizeWithin, limitProperties, resourcesPerBroker, storagePerBroker } from '../limits.ts'
import { currentEtcdName } from '../placement.ts'
import { bucketProperties } from './bucket.ts'
import type { InstanceNode, NodeListener } from './node.ts'

type Properties = Record<string, string>

interface Hosts {
  readonly bound: string
  readonly advertised: string
}

export interface BrokerHosts {
  readonly client: Hosts
  readonly internal: Hosts
  readonly isInternalTls: boolean
}

const LOOPBACK: Hosts = { bound: '127.0.0.1', advertised: '127.0.0.1' }
const CLIENT = 'listener.name.client.'
const INTERNAL = 'listener.name.internal.'
const PLAIN_MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule'
/** An instance on etcd has these in common with its nodes. */
const CLUSTER_PROPERTIES = ['broker.session.timeout.ms', 'milena.lone.start.wait.all']
const MEBIBYTE = 1024 * 1024
const MAX_REPLICAS = 3
/** Enough for about 70,000 ACLs. A hundred full instances fit in etcd's default quota of 2 GiB. */
const MAX_METADATA_SIZE = 8 * MEBIBYTE
const MAX_SEGMENT_SIZE = 1024 * MEBIBYTE
/** The rest is for requests, and for loading the stored state at the next start. */
const STORED_PART_OF_HEAP = 0.6
/** The memory that is set aside for each connection, with its TLS buffers. */
const CONNECTION_SIZE = 64 * 1024
/** Per second. A TLS handshake takes up to 2 ms, and comes before any request that the CPU limit could hold back. */
const CONNECTIONS_PER_CPU_PERCENT = 5

/** The internal listener's password crosses a network only under TLS. */
export function brokerHosts(node: InstanceNode, instance: Instance): BrokerHosts {
  const hostsOf = ({ address, advertised }: NodeListener) => ({ bound: address.host, advertised: advertised!.host })
  const advertised = node.listeners.filter((listener) => listener.advertised !== null)
  const interBroker = advertised.find(({ address }) => address.name === node.interBrokerListener) ?? advertised[0]!
  const isAlone = instance.etcdName === null && countNodesOf(node.services.metadata.image.brokers) === 1
  const internal = isAlone ? LOOPBACK : hostsOf(interBroker)
  const isLoopback = /^(127\.[\d.]+|localhost|::1)$/.test(internal.advertised)
  return { client: hostsOf(advertised[0]!), internal, isInternalTls: !isLoopback || instance.protocol === 'SASL_SSL' }
}

export async function brokerProperties(
  node: InstanceNode,
  authority: Authority,
  instance: Instance,
  broker: InstanceBroker,
  hosts: BrokerHosts,
): Promise<Properties> {
  const { services } = node
  const { config } = services
  const { diskKey } = instance
  const rack = config.get('broker.rack')
  const segmentSize = segmentSizeWithin(storagePerBroker(config, instance))
  return {
    'node.id': String(broker.id),
    ...(rack ? { 'broker.rack': rack } : {}),
    'milena.log.format': config.get('milena.log.format'),
    'auto.create.topics.enable': String(instance.createsTopics),
    'group.initial.rebalance.delay.ms': '0',
    'log.retention.hours': '72',
    'log.retention.check.interval.ms': '60000',
    'log.segment.bytes': String(Math.min(MAX_SEGMENT_SIZE, segmentSize)),
    'log.segment.delete.delay.ms': '1000',
    'max.connections.per.ip': '1000',
    'message.max.bytes': '10485760',
    'milena.limit.metadata.bytes': String(MAX_METADATA_SIZE),
    ...replicationAndTenantProperties(instance),
    ...limitProperties(config, instance),
    ...budgetProperties(config, instance),
    ...listenerProperties(instance, broker, hosts),
    ...(await loginProperties(services, instance)),
    ...(hosts.isInternalTls && (await tlsProperties(services, authority, instance, hosts))),
    ...(await etcdProperties(node, instance)),
    ...(await bucketProperties(services, instance)),
    ...(diskKey !== null && {
      'milena.encryption.enable': 'true',
      'milena.encryption.key': await masterKeyOf(services, instance, diskKey),
    }),
  }
}

/** The buffers and files whose default sizes are too large for a small product (docs/reference/limits.md). */
function budgetProperties(config: BrokerConfig, instance: Instance): Properties {
  const { cpuPercent, memorySize } = resourcesPerBroker(config, instance)
  const partOf = (size: number, divisor: number, mostMb: number) =>
    String(MEBIBYTE * Math.min(mostMb, Math.ceil(size / divisor / MEBIBYTE)))
  return {
    'queued.max.request.bytes': partOf(memorySize, 8, 256),
    'socket.request.max.bytes': partOf(memorySize, 8, 100),
    'milena.queued.max.response.bytes': partOf(memorySize, 8, 256),
    'log.cleaner.dedupe.buffer.size': partOf(memorySize, 32, 128),
    [`${CLIENT}max.connections`]: String(Math.floor(memorySize / CONNECTION_SIZE)),
    [`${CLIENT}max.connection.creation.rate`]: String(cpuPercent * CONNECTIONS_PER_CPU_PERCENT),
    'milena.limit.heap.bytes': String(Math.floor(heapSizeWithin(memorySize) * STORED_PART_OF_HEAP)),
    'milena.journal.size': partOf(Math.max(64 * MEBIBYTE, storagePerBroker(config, instance)), 16, 64),
    // The log of share groups is cut only this often.
    'share.coordinator.state.topic.prune.interval.ms': '30000',
    'share.coordinator.cold.partition.snapshot.interval.ms': '60000',
    'metadata.log.segment.bytes': String(MAX_METADATA_SIZE * 2),
  }
}

function replicationAndTenantProperties({ brokers, configs }: Instance): Properties {
  const own = Object.fromEntries(Object.entries(TENANT_PROPERTIES).map(([name, text]) => [name, configs[name] ?? text]))
  const replicas = Math.min(MAX_REPLICAS, brokers.length)
  const inSync = String(replicas === MAX_REPLICAS ? 2 : 1)
  return {
    ...own,
    'default.replication.factor': String(Math.min(replicas, Number(own['default.replication.factor']))),
    'offsets.topic.replication.factor': String(replicas),
    'transaction.state.log.replication.factor': String(replicas),
    'transaction.state.log.min.isr': inSync,
    'share.coordinator.state.topic.replication.factor': String(replicas),
    'share.coordinator.state.topic.min.isr': inSync,
  }
}

function listenerProperties({ protocol }: Instance, { port, internalPort }: InstanceBroker, hosts: BrokerHosts) {
  const bracketed = (host: string) => (host.includes(':') ? `[${host}]` : host)
  const listeners = (side: keyof Hosts) =>
    `CLIENT://${bracketed(hosts.client[side])}:${port},INTERNAL://${bracketed(hosts.internal[side])}:${internalPort}`
  const internal = hosts.isInternalTls ? 'SASL_SSL' : 'SASL_PLAINTEXT'
  return {
    listeners: listeners('bound'),
    'advertised.listeners': listeners('advertised'),
    // No controller listener is opened, but the map has to name one.
    'listener.security.protocol.map': `CLIENT:${protocol},INTERNAL:${internal},CONTROLLER:${internal}`,
    'inter.broker.listener.name': 'INTERNAL',
    'milena.operator.listener': 'INTERNAL',
  }
}

async function loginProperties(services: ServicePort, instance: Instance): Promise<Properties> {
  const { id, accessUser, mechanisms } = instance
  const secret = await readSecret(services, instance.serviceSecret, serviceSecretContext(id))
  const options = `username="${SERVICE_USER}" password="${secret}" "user_${SERVICE_USER}"="${secret}"`
  return {
    'authorizer.class.name': STANDARD_AUTHORIZER,
    'super.users': `User:${accessUser ?? 'ANONYMOUS'}`,
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    [`${INTERNAL}plain.sasl.jaas.config`]: `${PLAIN_MODULE} required ${options};`,
    ...(accessUser !== null && {
      [`${CLIENT}sasl.enabled.mechanisms`]: mechanisms.join(),
      [`${CLIENT}milena.sasl.plain.scram.users`]: 'true',
      'milena.client.leases.enable': 'true',
      'milena.scram.bootstrap.users': await bootstrapUser(services, instance, accessUser),
    }),
  }
}

/** Salted, because the property's syntax cannot hold every password. */
async function bootstrapUser(services: ServicePort, { id, users }: Instance, name: string): Promise<string> {
  const { secret } = users.find((user) => user.name === name)!
  const password = await readSecret(services, secret, userSecretContext(id, name))
  const hash = SCRAM_HASHES.find((one) => one.name === 'SCRAM-SHA-512')!
  const salt = services.host.random.fill(new Uint8Array(SALT_SIZE))
  const salted = await saltPassword(services.host, hash, password, { salt, iterations: MIN_ITERATIONS })
  const base64 = (bytes: Uint8Array) => Buffer.from(bytes).toString('base64')
  const salting = `iterations=${MIN_ITERATIONS},salt=${base64(salt)}`
  return `${hash.name}=[name=${name},${salting},saltedpassword=${base64(salted)}]`
}

/** They change while the broker runs, when the authority is rotated. */
export async function tlsProperties(
  services: ServicePort,
  authority: Authority,
  { protocol }: Instance,
  hosts: BrokerHosts,
) {
  const issued = await authority.forServer([hosts.client.advertised, hosts.internal.advertised])
  return {
    ...pemKeyStore(INTERNAL, issued),
    [`${INTERNAL}ssl.truststore.type`]: 'PEM',
    [`${INTERNAL}ssl.truststore.certificates`]: await authority.certificate(),
    ...(protocol === 'SASL_SSL' && (operatorKeyStore(services) ?? pemKeyStore(CLIENT, issued))),
  }
}

const pemKeyStore = (prefix: string, { key, certificate }: Issued): Properties => ({
  [`${prefix}ssl.keystore.type`]: 'PEM',
  [`${prefix}ssl.keystore.key`]: key,
  [`${prefix}ssl.keystore.certificate.chain`]: certificate,
})

function operatorKeyStore({ config }: ServicePort): Properties | null {
  const location = config.get('milena.instances.ssl.keystore.location')
  const password = config.get('milena.instances.ssl.keystore.password')
  if (location === null) return null
  return {
    [`${CLIENT}ssl.keystore.location`]: location,
    ...(password !== null && { [`${CLIENT}ssl.keystore.password`]: password }),
  }
}

async function etcdProperties({ services, shareVoters }: InstanceNode, instance: Instance): Promise<Properties> {
  const { config } = services
  const etcdName = currentEtcdName(services, instance)
  if (etcdName === null) return {}
  if (!config.role.isOnEtcd) throw new Error("the instance's etcd is not configured")
  const shared = [...config.staticValues].filter(
    ([name]) => name === 'milena.etcd.endpoints' || CLUSTER_PROPERTIES.includes(name),
  )
  const ofVoters = shareVoters && { 'milena.etcd.endpoints': await shareVoters() }
  return { ...Object.fromEntries(shared), ...ofVoters, 'milena.cluster.name': etcdName }
}
