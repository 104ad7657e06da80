// The SCRAM users of Kafka listeners. The Kafka handlers write the audit records of changes.

import { type Static, Type } from 'typebox'
import { deleteScramUser, listScramUsers, SCRAM_MECHANISMS, setScramPassword } from '../../../../client/admin/scram.ts'
import { checkMayCreateCredentials } from '../../../caller.ts'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { contains, pageSchema, pagingQuery, sortedPageOf } from '../../../http/paging.ts'
import { matching, type Route, route } from '../../../http/route.ts'
import { conflict, NewPassword, notFound } from '../../keystone/common.ts'
import { type AdminContext, authorize, catchUp } from '../context.ts'

const USERS = '/milena/v1/scram-users'

const Mechanism = Type.Enum(SCRAM_MECHANISMS)
const ByName = Type.Object({ name: Type.String({ minLength: 1, maxLength: 4096 }) })
/** A URL cannot name `.` or `..`, so such a user could not be deleted here. */
const NewName = Type.String({
  minLength: 1,
  maxLength: 256,
  ...matching('^(?!\\.\\.?$)\\S(.*\\S)?$', 'cannot begin or end with a space, or be one or two dots'),
})
const ScramUser = Type.Object({
  name: Type.String(),
  credentials: Type.Array(Type.Object({ mechanism: Mechanism, iterations: Type.Integer() })),
})
export type ScramUser = Static<typeof ScramUser>

export const scramUserRoutes = (context: AdminContext): Route[] => [
  route({
    method: 'GET',
    paths: [USERS],
    summary: 'Lists the SCRAM users',
    access: 'admin',
    query: Type.Object(pagingQuery(['name'])),
    responses: { 200: pageSchema('users', ScramUser) },
    audit: null,
    handle: async ({ caller, query }) => {
      authorize(context, caller, 'describe', 'cluster')
      const all = await listScramUsers(context.localClient.as(caller))
      const found = all.filter(({ name }) => contains(name, query.search))
      const { total, items } = sortedPageOf(found, query, 'name')
      return jsonResponse(200, { total, users: items })
    },
  }),
  route({
    method: 'POST',
    paths: [USERS],
    summary: 'Creates a SCRAM user, by default for both mechanisms',
    access: 'admin',
    body: Type.Object({
      name: NewName,
      password: NewPassword,
      mechanisms: Type.Optional(Type.Array(Mechanism, { minItems: 1, maxItems: 2 })),
    }),
    responses: { 204: null },
    audit: null,
    isAuditedByHandler: true,
    handle: async ({ caller, body: { name, password, mechanisms } }) => {
      checkMayCreateCredentials(caller)
      authorize(context, caller, 'alter', 'cluster')
      const client = context.localClient.as(caller)
      if ((await listScramUsers(client, [name])).length > 0) throw conflict(`The SCRAM user ${name} exists.`)
      await setScramPassword(client, name, password, { mechanisms })
      await catchUp(context)
      return NO_CONTENT
    },
  }),
  route({
    method: 'PUT',
    paths: [`${USERS}/{name}`],
    summary: "Sets a SCRAM user's password, for all of its mechanisms",
    access: 'admin',
    params: ByName,
    body: Type.Object({ password: NewPassword }),
    responses: { 204: null },
    audit: null,
    isAuditedByHandler: true,
    handle: async ({ caller, params: { name }, body: { password } }) => {
      checkMayCreateCredentials(caller)
      authorize(context, caller, 'alter', 'cluster')
      const client = context.localClient.as(caller)
      const [user] = await listScramUsers(client, [name])
      if (user === undefined) throw notFound('SCRAM user')
      for (const { mechanism, iterations } of user.credentials) {
        await setScramPassword(client, name, password, { mechanisms: [mechanism], iterations })
      }
      return NO_CONTENT
    },
  }),
  route({
    method: 'DELETE',
    paths: [`${USERS}/{name}`],
    summary: 'Deletes a SCRAM user',
    access: 'admin',
    params: ByName,
    responses: { 204: null },
    audit: null,
    isAuditedByHandler: true,
    handle: async ({ caller, params: { name } }) => {
      authorize(context, caller, 'alter', 'cluster')
      await deleteScramUser(context.localClient.as(caller), name)
      await catchUp(context)
      return NO_CONTENT
    },
  }),
]
