// Creates an instance. The v1.0 body and the v2 body differ only in their optional members, so one schema takes both.

import { type Static, Type } from 'typebox'
import { storeSecret } from '../../../../broker/api/service-port.ts'
import { checkMayCreateCredentials, type ProjectCaller } from '../../../caller.ts'
import { badRequest } from '../../../http/failure.ts'
import { jsonResponse } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { failsWith, type Route, route } from '../../../http/route.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import {
  INSTANCE_FORMAT,
  type Instance,
  RETENTION_POLICIES,
  SASL_MECHANISMS,
  serviceSecretContext,
  userSecretContext,
} from '../../../instances/definition.ts'
import { newDiskKey, requireKey } from '../../../instances/disk-key.ts'
import {
  availableBrokerCount,
  etcdNameOf,
  maxBrokerCount,
  nodesByZone,
  place,
  withoutSilentNodes,
} from '../../../instances/placement.ts'
import {
  ENGINE_VERSIONS,
  MAX_BROKERS,
  MAX_STORAGE_GB,
  PRODUCTS,
  productOf,
  sizesOf,
} from '../../../instances/products.ts'
import { missingProtection } from '../../../instances/protection.ts'
import { newUuid } from '../../../uuid.ts'
import { INSTANCE_ERROR, notSupported } from './errors.ts'
import { checkName, labelsOf, UpdatableLabels } from './members.ts'
import { allPaths, checkPassword, Description, InstanceName, Label, Password, UserName } from './schemas.ts'
import { Tags, withTags } from './tags.ts'

const DEFAULT_BROKER_COUNT = 3
const SECRET_SIZE = 32

const Labels = Type.Object({
  ...UpdatableLabels.properties,
  engine_version: Type.Optional(oneOf(ENGINE_VERSIONS, INSTANCE_ERROR.engineVersion)),
  vpc_id: Label,
  subnet_id: Label,
  storage_spec_code: Label,
  arch_type: Label,
  ipv6_enable: Type.Optional(Type.Boolean()),
})

const Flag = Type.Optional(Type.Boolean())

const Order = Type.Object(
  {
    name: InstanceName,
    description: Type.Optional(Description),
    engine: Type.Optional(oneOf(['kafka'], INSTANCE_ERROR.engine)),
    product_id: Label,
    specification: Type.Optional(Type.String({ maxLength: 64, description: "Up to the product's bandwidth, as 10MB" })),
    partition_num: Type.Optional(
      Type.Unsafe<number | string>({
        type: ['integer', 'string'],
        minimum: 0,
        pattern: '^\\d{0,6}$',
        ...failsWith(INSTANCE_ERROR.partitions),
      }),
    ),
    storage_space: Type.Optional(
      Type.Integer({ minimum: 1, maximum: MAX_STORAGE_GB, description: 'GB', ...failsWith(INSTANCE_ERROR.diskSpace) }),
    ),
    broker_num: Type.Optional(Type.Integer({ minimum: 1, maximum: MAX_BROKERS })),
    available_zones: Type.Optional(
      Type.Array(Type.String({ maxLength: 255 }), { maxItems: MAX_BROKERS, ...failsWith(INSTANCE_ERROR.zone) }),
    ),
    retention_policy: Type.Optional(oneOf(RETENTION_POLICIES, INSTANCE_ERROR.retentionPolicy)),
    enable_auto_topic: Flag,
    ssl_enable: Type.Optional(Type.Boolean({ description: 'false: no logins and no TLS, unless the node has them' })),
    access_user: Type.Optional(UserName),
    password: Type.Optional(Password),
    kafka_security_protocol: Type.Optional(oneOf(['SASL_SSL', 'SASL_PLAINTEXT'], INSTANCE_ERROR.parameter)),
    sasl_enabled_mechanisms: Type.Optional(
      Type.Array(oneOf(SASL_MECHANISMS, INSTANCE_ERROR.parameter), { maxItems: SASL_MECHANISMS.length }),
    ),
    disk_encrypted_enable: Flag,
    disk_encrypted_key: Label,
    enable_publicip: Flag,
    publicip_id: Label,
    vpc_client_plain: Flag,
    tags: Type.Optional(Tags),
    ...Labels.properties,
  },
  failsWith(INSTANCE_ERROR.parameter),
)
type Order = Static<typeof Order>

const Created = Type.Object({
  instance_id: Type.String(),
  warnings: Type.Optional(Type.Array(Type.String(), { description: 'Absent if there are none' })),
})
export type CreatedInstance = Static<typeof Created>

const TWO_BROKERS =
  'The instance has two brokers, and surviving the loss of any one node takes three. ' +
  'If a node is lost after a power failure, partitions may stay offline until it returns.'

export const createRoute = (context: InstanceContext): Route =>
  route({
    method: 'POST',
    paths: allPaths('/instances'),
    summary: 'Creates a Kafka instance; its status is CREATING until its brokers serve',
    access: 'full',
    body: Order,
    responses: { 200: Created },
    audit: { name: 'createDMSInstanceTask', resources: ({ body }) => [{ type: 'kafka', name: body.name }] },
    handle: async ({ caller, body }) => {
      const { id, plannedBrokerCount } = await create(context, caller, body)
      // An order for more brokers also gets two if its zones have only two nodes.
      return jsonResponse(200, { instance_id: id, ...(plannedBrokerCount === 2 && { warnings: [TWO_BROKERS] }) })
    },
  })

async function create(context: InstanceContext, caller: ProjectCaller, order: Order): Promise<Instance> {
  const { services, store } = context
  const { host, config, catalog } = services
  if (order.password !== undefined) checkMayCreateCredentials(caller)
  checkSupported(context, order)
  await catalog.sync()
  const owner = { id: newUuid(host.random), projectId: caller.project.id }
  const sizes = orderedSizes(order)
  const zones = orderedZones(context, order)
  const secret = Buffer.from(host.random.fill(new Uint8Array(SECRET_SIZE))).toString('hex')
  const defined: Omit<Instance, 'brokers'> = {
    format: INSTANCE_FORMAT,
    ...owner,
    name: order.name,
    description: order.description ?? '',
    createdAtMs: host.clock.now(),
    creator: { id: caller.user.id, name: caller.user.name },
    state: 'creating',
    failure: null,
    generation: 1,
    taskId: null,
    ...sizes,
    zones,
    retentionPolicy: order.retention_policy ?? 'produce_reject',
    createsTopics: order.enable_auto_topic ?? false,
    storageExtensionCount: 0,
    tags: withTags([], order.tags ?? []),
    ...(await orderedLogins(context, owner.id, order)),
    serviceSecret: await storeSecret(services, secret, serviceSecretContext(owner.id)),
    diskKey: order.disk_encrypted_enable ? await newDiskKey(services, owner, order.disk_encrypted_key ?? '') : null,
    etcdName: etcdNameOf(services, owner.id),
    configs: {},
    labels: labelsOf(Labels, order),
    tasks: [],
  }
  const live = await withoutSilentNodes(services, zones)
  return await store.create(owner.projectId, () => {
    caller.confirm()
    const quota = config.get('milena.instances.max.per.project')
    checkName(store, defined)
    if (store.ofProject(owner.projectId).length >= quota) {
      throw badRequest(INSTANCE_ERROR.quota, `A project may have ${quota} instances, with those that have failed.`)
    }
    if (defined.diskKey !== null) requireKey(services, owner.projectId, defined.diskKey.keyId)
    const plannedBrokerCount = Math.min(sizes.brokerCount, maxBrokerCount(services, zones))
    const count = Math.min(plannedBrokerCount, availableBrokerCount(live, zones))
    return { ...defined, plannedBrokerCount, brokers: place(live, store.all(), { zones, count, existing: [] }) }
  })
}

function checkSupported({ services }: InstanceContext, order: Order): void {
  if (services.host.startBroker === undefined) {
    throw notSupported('An instance on a broker that keeps its data in memory', 'start a broker with log.dirs')
  }
  if (order.enable_publicip || order.publicip_id) {
    throw notSupported('A public IP address', "an instance listens where the service's nodes do")
  }
  if (order.vpc_client_plain) throw notSupported('vpc_client_plain', 'an instance has one listener for clients')
  if (order.disk_encrypted_key && !order.disk_encrypted_enable) {
    throw badRequest(INSTANCE_ERROR.diskKey, 'disk_encrypted_key needs disk_encrypted_enable.')
  }
}

/** The product sets the upper bounds, and `specification` and `partition_num` may ask for less. */
function orderedSizes(order: Order) {
  const { product_id: id, specification = '' } = order
  const [, megabytes] = /^([1-9]\d{0,5})MB$/.exec(specification) ?? []
  const fitting = PRODUCTS.find(({ bandwidthMb }) => bandwidthMb >= Number(megabytes))
  const product = id ? productOf(id) : (fitting ?? PRODUCTS[0]!)
  const brokerCount = order.broker_num ?? DEFAULT_BROKER_COUNT
  const most = sizesOf(product, brokerCount)
  const bandwidthMb = specification === '' || specification === product.id ? most.bandwidthMb : Number(megabytes)
  if (!(bandwidthMb <= most.bandwidthMb)) {
    const message = `The specification of the product ${product.id} must be from 1MB to ${most.bandwidthMb}MB.`
    throw badRequest(INSTANCE_ERROR.specification, message)
  }
  const partitionLimit = Number(order.partition_num ?? 0) || most.partitionLimit
  if (partitionLimit > most.partitionLimit) {
    throw badRequest(INSTANCE_ERROR.partitions, `The product ${product.id} has ${most.partitionLimit} partitions.`)
  }
  const storageGb = order.storage_space ?? most.storageGb
  return { productId: product.id, brokerCount, bandwidthMb, partitionLimit, storageGb }
}

function orderedZones({ services }: InstanceContext, { available_zones: zones = [] }: Order): string[] {
  const known = [...nodesByZone(services).keys()]
  if (zones.every((zone) => known.includes(zone))) return zones.length === 0 ? known : zones
  throw badRequest(INSTANCE_ERROR.zone, `The available zones are ${known.join(', ')}.`)
}

/** Only `ssl_enable: false` gives an instance that is open to everybody, and only on a node that is so too. */
async function orderedLogins({ services }: InstanceContext, id: string, order: Order) {
  const { access_user: name, password, sasl_enabled_mechanisms: asked = [] } = order
  const wantsLogins = (name ?? password ?? order.kafka_security_protocol ?? asked[0]) !== undefined
  const protocol = order.ssl_enable === false ? 'PLAINTEXT' : (order.kafka_security_protocol ?? 'SASL_SSL')
  const missing = missingProtection(services, protocol)
  if (missing !== null) {
    const remedy = `Give it an access_user and a password${missing === 'TLS' ? ', with SASL_SSL' : ''}.`
    throw badRequest(INSTANCE_ERROR.saslOff, `This service requires ${missing}, also of an instance. ${remedy}`)
  }
  if (protocol === 'PLAINTEXT') {
    if (!wantsLogins) return { protocol, mechanisms: [], accessUser: null, users: [] } as const
    throw badRequest(INSTANCE_ERROR.saslOff, 'A user, a password, a protocol or mechanisms need ssl_enable.')
  }
  if (name === undefined) {
    const choice = missingProtection(services, 'PLAINTEXT') === null ? ', or ssl_enable: false to admit everybody' : ''
    throw badRequest(INSTANCE_ERROR.userName, `An instance needs an access_user and a password${choice}.`)
  }
  if (password === undefined) throw badRequest(INSTANCE_ERROR.password, 'An access_user needs a password.')
  checkPassword(password)
  const secret = await storeSecret(services, password, userSecretContext(id, name))
  return {
    protocol,
    mechanisms: asked.length === 0 ? SASL_MECHANISMS : [...new Set(asked)],
    accessUser: name,
    users: [{ name, description: '', createdAtMs: services.host.clock.now(), secret }],
  }
}
