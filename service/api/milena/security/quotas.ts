// The quotas of users, client ids and IP addresses. The Kafka handlers write the audit records of changes.

import { type Static, Type } from 'typebox'
import { quotaMistake } from '../../../../client/admin/acl-mistakes.ts'
import { alterQuotas, describeEntity, listQuotas } from '../../../../client/admin/quotas.ts'
import { invalid } from '../../../errors.ts'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { contains, pageSchema, pagingQuery, sortedPageOf } from '../../../http/paging.ts'
import { type Route, route } from '../../../http/route.ts'
import { type AdminContext, authorize, catchUp } from '../context.ts'
import { nullable } from '../values.ts'

const QUOTAS = '/milena/v1/quotas'

const TYPES = ['user', 'client-id', 'ip'] as const
const MEMBERS = { user: 'user', 'client-id': 'clientId', ip: 'ip' } as const

const Entity = Type.Array(
  Type.Object({
    type: Type.Enum(TYPES),
    name: nullable(Type.String({ maxLength: 4096, description: 'null is the default of the type' })),
  }),
  { minItems: 1, maxItems: 2 },
)
const Quota = Type.Object({ name: Type.String(), entity: Entity, values: Type.Record(Type.String(), Type.Number()) })
export type Quota = Static<typeof Quota>
const Changes = Type.Record(Type.String(), nullable(Type.Number()), {
  minProperties: 1,
  maxProperties: 10,
  propertyNames: { maxLength: 64 },
  description: "By Kafka's keys, such as producer_byte_rate; null removes a value",
})

export const quotaRoutes = (context: AdminContext): Route[] => [
  route({
    method: 'GET',
    paths: [QUOTAS],
    summary: 'Lists the client quotas',
    access: 'admin',
    query: Type.Object(pagingQuery(['name'])),
    responses: { 200: pageSchema('quotas', Quota) },
    audit: null,
    handle: async ({ caller, query }) => {
      authorize(context, caller, 'describeConfigs', 'cluster')
      const all = (await listQuotas(context.localClient.as(caller))).map(({ entity, values }) => {
        const parts = TYPES.map((type) => ({ type, name: entity[MEMBERS[type]] }))
        return { name: describeEntity(entity), entity: parts.filter(({ name }) => name !== undefined), values }
      })
      const found = all.filter(({ name }) => contains(name, query.search))
      const { total, items } = sortedPageOf(found, query, 'name')
      return jsonResponse(200, { total, quotas: items })
    },
  }),
  route({
    method: 'PATCH',
    paths: [QUOTAS],
    summary: 'Sets or removes quotas of one entity',
    access: 'admin',
    body: Type.Object({
      entity: Entity,
      values: Changes,
      force: Type.Optional(Type.Boolean({ description: 'Also for a name that seems to match nobody' })),
    }),
    responses: { 204: null },
    audit: null,
    isAuditedByHandler: true,
    handle: async ({ caller, body }) => {
      authorize(context, caller, 'alterConfigs', 'cluster')
      const entity = Object.fromEntries(body.entity.map(({ type, name }) => [MEMBERS[type], name]))
      if (Object.keys(entity).length < body.entity.length) throw invalid('The entity has the same type twice.')
      const isRemoval = Object.values(body.values).every((value) => value === null)
      const mistake = body.force || isRemoval ? null : quotaMistake(entity)
      if (mistake !== null) throw invalid(`The quota would have no effect: ${mistake}.`)
      await alterQuotas(context.localClient.as(caller), entity, body.values)
      await catchUp(context)
      return NO_CONTENT
    },
  }),
]
