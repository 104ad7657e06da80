// The byte rates of an instance's users and client ids, which are Kafka's client quotas.

import { type Static, Type } from 'typebox'
import {
  alterQuotas,
  describeEntity,
  listQuotas,
  type Quota,
  type QuotaEntity,
} from '../../../../../client/admin/quotas.ts'
import type { KafkaClient } from '../../../../../client/kafka-client.ts'
import { QUOTA } from '../../../../../protocol/quota-names.ts'
import { badRequest } from '../../../../http/failure.ts'
import { jsonResponse } from '../../../../http/json-response.ts'
import { pageOf } from '../../../../http/paging.ts'
import { failsWith, type Route, route } from '../../../../http/route.ts'
import { type InstanceContext, openInstance } from '../../../../instances/context.ts'
import { needsSasl } from '../../../../instances/errors.ts'
import { INSTANCE_ERROR, notSupported } from '../errors.ts'
import { auditedInstance, INSTANCE, InstanceParams, v2Paths } from '../schemas.ts'
import { integer, invalidParameter, notFound, Paging } from './common.ts'
import { recordFinishedTask } from './finished-task.ts'
import type { InstanceLocks } from './instance-locks.ts'

const CLIENT_QUOTA = v2Paths(`${INSTANCE}/kafka-user-client-quota`)
const TOPIC_QUOTA = v2Paths(`${INSTANCE}/kafka-topic-quota`)
const MAX_QUOTAS = 1000
const CHANGES = { POST: 'create', PUT: 'update', DELETE: 'delete' } as const
const VERBS = { POST: 'Sets', PUT: 'Replaces', DELETE: 'Removes' } as const
const METHODS = ['POST', 'PUT', 'DELETE'] as const

const Name = Type.Optional(Type.String({ maxLength: 255, ...failsWith(INSTANCE_ERROR.parameter) }))
/** Bytes per second on each broker; 0 means no limit. */
const Rate = Type.Optional(integer(0, Number.MAX_SAFE_INTEGER))

const ClientQuota = Type.Object({
  user: Name,
  client: Name,
  user_default: Type.Optional(Type.Boolean()),
  client_default: Type.Optional(Type.Boolean()),
  producer_byte_rate: Rate,
  consumer_byte_rate: Rate,
})
type ClientQuota = Static<typeof ClientQuota>

export const quotaRoutes = (context: InstanceContext, locks: InstanceLocks): Route[] => [
  route({
    method: 'GET',
    paths: CLIENT_QUOTA,
    summary: "Lists the byte rates of an instance's users and client ids",
    access: 'read-only',
    params: InstanceParams,
    query: Paging,
    responses: { 200: Type.Object({ count: Type.Integer(), quotas: Type.Array(ClientQuota) }) },
    audit: null,
    handle: async ({ caller, params, query }) => {
      const quotas = await byteRates((await openInstance(context, caller, params.instance_id)).client)
      return jsonResponse(200, { count: quotas.length, quotas: pageOf(quotas, query).map(viewOf) })
    },
  }),
  ...METHODS.map((method) =>
    route({
      method,
      paths: CLIENT_QUOTA,
      summary: `${VERBS[method]} the byte rates of a user or a client id`,
      access: 'full',
      params: InstanceParams,
      body: ClientQuota,
      responses: { 200: Type.Object({ job_id: Type.String() }) },
      audit: { name: `Kafka_${CHANGES[method]}_client_quota`, resources: auditedInstance },
      handle: async ({ caller, confirm, params, body }) => {
        const { instance, client } = await openInstance(context, caller, params.instance_id)
        const entity = entityOf(body)
        if (entity.user !== undefined && instance.accessUser === null) throw needsSasl()
        await locks.run(instance.id, confirm, () => changeQuota(client, CHANGES[method], entity, body))
        const task = { action: CHANGES[method], quota: describeEntity(entity) }
        return jsonResponse(200, {
          job_id: await recordFinishedTask(context, caller, instance.id, 'kafkaUserClientQuota', task),
        })
      },
    }),
  ),
  ...(['GET', ...METHODS] as const).map((method) =>
    route({
      method,
      paths: TOPIC_QUOTA,
      summary: 'Not supported: byte rates of topics',
      access: method === 'GET' ? 'read-only' : 'full',
      params: InstanceParams,
      responses: {},
      audit: null,
      handle: async ({ caller, params }) => {
        await context.store.require(caller.project.id, params.instance_id)
        throw notSupported('A quota for a topic', 'limit its users or client ids with kafka-user-client-quota')
      },
    }),
  ),
]

async function byteRates(client: KafkaClient): Promise<Quota[]> {
  return (await listQuotas(client)).filter(({ values }) => QUOTA.produce in values || QUOTA.fetch in values)
}

function entityOf(quota: ClientQuota): QuotaEntity {
  const partOf = (member: 'user' | 'client') => {
    const [name, isDefault] = [quota[member], quota[`${member}_default`]]
    if (name && isDefault) throw invalidParameter(`Give either ${member} or ${member}_default.`)
    return isDefault ? null : name || undefined
  }
  const [user, clientId] = [partOf('user'), partOf('client')]
  if (user === undefined && clientId === undefined) {
    throw invalidParameter('A quota needs user, user_default, client or client_default.')
  }
  return { ...(user !== undefined && { user }), ...(clientId !== undefined && { clientId }) }
}

async function changeQuota(client: KafkaClient, change: string, entity: QuotaEntity, quota: ClientQuota) {
  const rateOf = (rate: number | undefined) => (change === 'delete' ? null : rate || null)
  const rates = { [QUOTA.produce]: rateOf(quota.producer_byte_rate), [QUOTA.fetch]: rateOf(quota.consumer_byte_rate) }
  if (change !== 'delete' && Object.values(rates).every((rate) => rate === null)) {
    throw invalidParameter('A quota needs producer_byte_rate or consumer_byte_rate, above 0.')
  }
  const present = await byteRates(client)
  const exists = present.some((one) => one.entity.user === entity.user && one.entity.clientId === entity.clientId)
  const subject = `quota for ${describeEntity(entity)}`
  if (change !== 'create' && !exists) throw notFound(subject)
  if (change === 'create' && exists) throw invalidParameter(`The ${subject} exists already; PUT changes it.`)
  if (change === 'create' && present.length >= MAX_QUOTAS) {
    throw badRequest(INSTANCE_ERROR.quota, `An instance can have ${MAX_QUOTAS} quotas.`)
  }
  await alterQuotas(client, entity, rates)
}

function viewOf({ entity: { user, clientId }, values }: Quota) {
  const settings = {
    user_default: user === null,
    client_default: clientId === null,
    producer_byte_rate: values[QUOTA.produce] ?? 0,
    consumer_byte_rate: values[QUOTA.fetch] ?? 0,
  }
  // The vendor's SDK writes these names with underscores, and reads them with hyphens.
  const hyphenated = Object.entries(settings).map(([name, value]) => [name.replaceAll('_', '-'), value])
  return { user: user ?? '', client: clientId ?? '', ...settings, ...Object.fromEntries(hyphenated) }
}
