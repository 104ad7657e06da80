// Lists, creates and deletes ACLs, and explains a decision. The Kafka handlers write the audit records of changes.

import { type Static, Type } from 'typebox'
import { Access } from '../../../../broker/api/service-port.ts'
import { aclMistake } from '../../../../client/admin/acl-mistakes.ts'
import { type AclEntry, createAcls, deleteAcls, listAcls } from '../../../../client/admin/acls.ts'
import { parseCidr } from '../../../../host/ip-address.ts'
import {
  describeAcl,
  EVERY_USER,
  GROUP_PREFIX,
  NO_GROUPS,
  OPERATION,
  type Operation,
  PATTERN_TYPE,
  PERMISSION,
  RESOURCE_TYPE,
} from '../../../../protocol/acl.ts'
import { invalid } from '../../../errors.ts'
import { ApiFailure, DMS_ERROR } from '../../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { contains, pageSchema, pagingQuery, sortedPageOf } from '../../../http/paging.ts'
import { matching, type Route, route } from '../../../http/route.ts'
import { principalOf } from '../../../identity/principals.ts'
import { groupsOf } from '../../../identity/user-store.ts'
import { type AdminContext, authorize, catchUp, explanationOf } from '../context.ts'
import { foldingMembers, foldingQuery, foldQueues } from '../queue-folding.ts'
import { Ownership } from '../topics/ownership.ts'
import { nullable } from '../values.ts'

const ACLS = '/milena/v1/acls'

const keysOf = <Key extends string>(table: Readonly<Record<Key, number>>) =>
  Type.Unsafe<Key>({ type: 'string', enum: Object.keys(table) })
const Text = Type.String({ minLength: 1, maxLength: 4096 })
const Principal = Type.String({
  ...matching('^[^:]+:.', 'must be TYPE:NAME, such as User:alice'),
  maxLength: 4096,
  description: 'Type:name, such as User:alice, RestUser:bob or Group:sales',
})

const AclView = Type.Object({
  permission: keysOf(PERMISSION),
  principal: Principal,
  host: Text,
  operation: keysOf(OPERATION),
  resource_type: keysOf(RESOURCE_TYPE),
  pattern_type: keysOf(PATTERN_TYPE),
  resource_name: Text,
})
export type AclView = Static<typeof AclView>

const Question = Type.Object({
  principal: Principal,
  host: Type.Optional(Type.String({ maxLength: 64, default: '127.0.0.1' })),
  operation: Type.Unsafe<Operation>({ type: 'string', enum: Object.keys(OPERATION).filter((name) => name !== 'all') }),
  resource_type: AclView.properties.resource_type,
  resource_name: Text,
})

const AccessDecision = Type.Object({
  allowed: Type.Boolean(),
  reason: Type.String(),
  explanation: Type.String(),
  acl: nullable(AclView),
})
export type AccessDecision = Static<typeof AccessDecision>

/** A group stands for a member without ACLs of its own. A user of single sign-on has the groups of its latest login. */
function subjectOf({ services, userStore }: AdminContext, principal: string) {
  if (principal.startsWith(GROUP_PREFIX)) return { principal: EVERY_USER, groups: [principal] }
  const user = userStore.userNamed(principal.slice(principal.indexOf(':') + 1))?.value
  return { principal, groups: user && principalOf(services, user) === principal ? groupsOf(user) : NO_GROUPS }
}

function viewOf(acl: AclEntry | ReturnType<typeof describeAcl>) {
  const { resourceType, patternType, resourceName, ...same } = acl
  return { ...same, resource_type: resourceType, pattern_type: patternType, resource_name: resourceName }
}

function entryOf({ permission, principal, host, operation, ...resource }: AclView): AclEntry {
  const { resource_type: resourceType, pattern_type: patternType, resource_name: resourceName } = resource
  return { permission, principal, host, operation, resourceType, patternType, resourceName }
}

const isAddress = (host: string) => !host.includes('/') && parseCidr(`${host}/0`) !== null

export const aclRoutes = (context: AdminContext): Route[] => [
  route({
    method: 'GET',
    paths: [ACLS],
    summary: 'Lists ACLs; search looks at the principal and the resource name. 409 without an authorizer',
    access: 'admin',
    query: Type.Object({
      ...pagingQuery(['principal', 'permission', 'operation', 'resource_name']),
      ...foldingQuery,
      resource_type: Type.Optional(AclView.properties.resource_type),
      permission: Type.Optional(AclView.properties.permission),
    }),
    responses: { 200: Type.Object({ ...pageSchema('acls', AclView).properties, ...foldingMembers }) },
    audit: null,
    handle: async ({ caller, query }) => {
      authorize(context, caller, 'describe', 'cluster')
      const { search, permission, resource_type: resourceType } = query
      const wanted = { ...(permission && { permission }), ...(resourceType && { resourceType }) }
      const all = await listAcls(context.localClient.as(caller), wanted)
      const ownership = new Ownership(context.services)
      const found = all.filter((acl) => contains(acl.principal, search) || ownership.matches(acl.resourceName, search))
      const { listed, folded } = foldQueues(found, query, ({ resourceType: type, resourceName: name }) =>
        type === 'topic' || type === 'group' ? ownership.shownQueue(type, name) : null,
      )
      const { total, items } = sortedPageOf(listed.map(viewOf), query, 'principal')
      const labels = ownership.labelsOf(items.flatMap((acl) => acl.resource_name ?? []))
      return jsonResponse(200, { total, acls: items, ...folded, ...labels })
    },
  }),
  route({
    method: 'POST',
    paths: [ACLS],
    summary: 'Creates ACLs; one that exists is no error',
    access: 'admin',
    body: Type.Object({
      acls: Type.Array(AclView, { minItems: 1, maxItems: 100 }),
      force: Type.Optional(Type.Boolean({ description: 'Also stores entries that seem to match nobody' })),
    }),
    responses: { 204: null },
    audit: null,
    isAuditedByHandler: true,
    handle: async ({ caller, body: { acls, force } }) => {
      authorize(context, caller, 'alter', 'cluster')
      const entries = acls.map(entryOf)
      const hasGroups = context.services.authorizer.readsGroups
      // The controller accepts any text, but a deny that matches nobody would look like protection.
      const [mistake] = force ? [] : entries.flatMap((entry) => aclMistake(entry, hasGroups) ?? [])
      if (mistake !== undefined) throw invalid(`The ACL would have no effect: ${mistake}.`)
      await createAcls(context.localClient.as(caller), entries)
      await catchUp(context)
      return NO_CONTENT
    },
  }),
  route({
    method: 'DELETE',
    paths: [ACLS],
    summary: 'Deletes the one ACL that has exactly these members',
    access: 'admin',
    query: Type.Object({ ...AclView.properties, principal: Text }),
    responses: { 204: null },
    audit: null,
    isAuditedByHandler: true,
    handle: async ({ caller, query }) => {
      authorize(context, caller, 'alter', 'cluster')
      const deleted = await deleteAcls(context.localClient.as(caller), [entryOf(query)])
      if (deleted.length === 0) throw new ApiFailure(404, DMS_ERROR.unknownUrl, 'The ACL does not exist.')
      await catchUp(context)
      return NO_CONTENT
    },
  }),
  route({
    method: 'GET',
    paths: [`${ACLS}/decision`],
    summary: 'Tells whether the ACLs allow a request at present, and names the deciding one',
    access: 'admin',
    query: Question,
    responses: { 200: AccessDecision },
    audit: null,
    handle: ({ caller, query }) => {
      authorize(context, caller, 'describe', 'cluster')
      const { principal, host: clientHost = '127.0.0.1', operation, resource_type: type, resource_name: name } = query
      if (!isAddress(clientHost)) throw invalid(`The host ${clientHost} is not an IP address.`)
      const access = new Access(context.services, { ...caller, ...subjectOf(context, principal), clientHost }, 'REST')
      const decision =
        operation === 'create' && type === 'topic'
          ? access.decideTopicCreation(name)
          : access.decide(operation, type, name)
      const clause = explanationOf(decision)
      return jsonResponse(200, {
        allowed: decision.isAllowed,
        reason: decision.reason,
        explanation: `${clause.charAt(0).toUpperCase()}${clause.slice(1)}.`,
        acl: decision.acl && viewOf(describeAcl(decision.acl)),
      })
    },
  }),
]
