// An instance as the API shows it.

import type { Static } from 'typebox'
import { describeLogDirs } from '../../../../client/admin/log-dirs.ts'
import { ClientError } from '../../../../client/errors.ts'
import type { Address } from '../../../../host/network.ts'
import { formatAddress } from '../../../../host/network.ts'
import { within } from '../../../../host/scheduling/sleep.ts'
import { ServiceError } from '../../../errors.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import type { Instance } from '../../../instances/definition.ts'
import { gigabyteSize } from '../../../instances/limits.ts'
import { productOf } from '../../../instances/products.ts'
import { statusOf } from '../../../instances/status.ts'
import type { ShownInstance } from './shown-instance.ts'

const USAGE_TIMEOUT_MS = 2000

const DEFAULT_LABELS = {
  engine_version: '3.x',
  vpc_id: '',
  subnet_id: '',
  security_group_id: '',
  enterprise_project_id: '0',
  storage_spec_code: 'dms.physical.storage.high',
  maintain_begin: '02:00:00',
  maintain_end: '06:00:00',
  ipv6_enable: false,
}

/** What clients read of the cloud's features that have no counterpart here. */
const CONSTANTS = {
  engine: 'kafka',
  type: 'cluster',
  charging_mode: 1,
  service_type: 'advanced',
  storage_type: 'hec',
  storage_resource_id: '',
  vpc_name: '',
  subnet_name: '',
  subnet_cidr: '',
  security_group_name: '',
  enable_publicip: false,
  public_bandwidth: 0,
  public_connect_address: '',
  public_access_enabled: 'false',
  kafka_public_status: 'closed',
  ipv6_connect_addresses: [],
  ssl_two_way_enable: false,
  cert_replaced: false,
  trace_enable: false,
  connector_enable: false,
  new_spec_billing_enable: false,
  ces_version: 'linux',
}

/** `serviceUrl` is the base of the REST API, as the caller reaches it. */
export async function showInstance(context: InstanceContext, instance: Instance, serviceUrl: string) {
  const { services, store } = context
  const { status, reason } = statusOf(instance, store.brokersOf(instance))
  const addresses = store.addressesOf(instance)
  const port = addresses[0]?.port ?? 0
  const hosts = addresses.filter((address) => address.port === port).map(({ host }) => host)
  const usedSize = status === 'RUNNING' ? await usedStorageSize(context, instance) : null
  const hasLogins = instance.accessUser !== null
  const shown: Static<typeof ShownInstance> = {
    instance_id: instance.id,
    name: instance.name,
    description: instance.description,
    status,
    ...(reason !== null && { status_reason: reason }),
    created_at: String(instance.createdAtMs),
    connect_address: hosts.join(),
    port,
    kafka_private_connect_address: addresses.map(formatAddress).join(),
    rest_connect_address: hasLogins ? `${serviceUrl}/instances/${instance.id}` : '',
    product_id: instance.productId,
    specification: `${instance.bandwidthMb}MB`,
    partition_num: String(instance.partitionLimit),
    total_storage_space: instance.storageGb,
    ...(usedSize !== null && {
      used_storage_space: Math.round(usedSize / gigabyteSize(services.config)),
      used_storage_bytes: usedSize,
    }),
    broker_num: instance.brokerCount,
    node_num: instance.brokers.length,
    max_replication: instance.brokers.length,
    available_zones: [...instance.zones],
    retention_policy: instance.retentionPolicy,
    enable_auto_topic: instance.createsTopics,
    ssl_enable: hasLogins,
    kafka_security_protocol: instance.protocol,
    sasl_enabled_mechanisms: [...instance.mechanisms],
    access_user: instance.accessUser ?? '',
    disk_encrypted: instance.diskKey !== null,
    disk_encrypted_key: instance.diskKey?.isDefault === false ? instance.diskKey.keyId : '',
    tags: [...instance.tags],
  }
  return {
    ...shown,
    storage_space: instance.storageGb,
    resource_spec_code: productOf(instance.productId).specCode,
    user_id: instance.creator.id,
    user_name: instance.creator.name,
    available_zone_names: instance.zones,
    enable_acl: hasLogins,
    rest_enable: hasLogins,
    broker_ssl_enable: instance.protocol === 'SASL_SSL',
    cross_vpc_info: crossVpcInfo(addresses),
    ...shownLabels(instance),
    ...CONSTANTS,
  }
}

/** Terraform's resource for flavors sends HH:mm and expects HH:mm:ss. Its older resources expect what they sent. */
function shownLabels({ labels, productId }: Instance) {
  const all = { ...DEFAULT_LABELS, ...labels }
  if (!productOf(productId).isPerBroker) return all
  const withSeconds = (time: string) => (time.length === 'HH:mm'.length ? `${time}:00` : time)
  return { ...all, maintain_begin: withSeconds(all.maintain_begin), maintain_end: withSeconds(all.maintain_end) }
}

/** After an extension Terraform waits until this has an entry for each broker. */
function crossVpcInfo(addresses: readonly Address[]): string {
  const areDistinct = new Set(addresses.map(({ host }) => host)).size === addresses.length
  const entries = addresses.map((address) => [
    areDistinct ? address.host : formatAddress(address),
    { advertised_ip: address.host, port: address.port, port_id: '' },
  ])
  return JSON.stringify(Object.fromEntries(entries))
}

/** The size of all replicas; null if a broker does not respond in time. */
async function usedStorageSize({ services, clients }: InstanceContext, instance: Instance): Promise<number | null> {
  const measure = async (): Promise<number | null> => {
    try {
      const brokerIds = instance.brokers.map(({ id }) => id)
      const { logDirs, failures } = await describeLogDirs(await clients.service(instance), { brokerIds })
      const replicas = logDirs.flatMap((logDir) => logDir.replicas)
      return failures.length > 0 ? null : replicas.reduce((size, { sizeBytes }) => size + sizeBytes, 0)
    } catch (error) {
      if (error instanceof ClientError || error instanceof ServiceError) return null
      throw error
    }
  }
  return await within(services.host.timers, USAGE_TIMEOUT_MS, measure(), null)
}
