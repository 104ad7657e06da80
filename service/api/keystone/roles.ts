// The fixed roles and their assignments, as in Keystone v3. A role on the domain applies in every project.

import * as Type from 'typebox'
import { put } from '../../../broker/coordinator/catalog/entries.ts'
import { ROLES } from '../../caller.ts'
import { invalid } from '../../errors.ts'
import { jsonResponse, NO_CONTENT } from '../../http/json-response.ts'
import { type Route, route } from '../../http/route.ts'
import type { Identity } from '../../identity/identity.ts'
import { DOMAIN, USERS, type User } from '../../identity/user-store.ts'
import {
  ById,
  changeAs,
  checkIsLocal,
  conflict,
  existingUser,
  type IdentityContext,
  NamedView,
  NameFilter,
  notFound,
  ONE_PAGE,
  projectName,
  RoleView,
  Text,
  userName,
  withName,
} from './common.ts'

const ROLE_VIEWS = ROLES.map((role) => ({ id: role, name: role }))
const Scope = Type.Object({ project: Type.Optional(NamedView), domain: Type.Optional(NamedView) })
const AssignmentView = Type.Object({ role: RoleView, user: NamedView, scope: Scope })
export type AssignmentView = Type.Static<typeof AssignmentView>
const RoleList = Type.Object({ roles: Type.Array(NamedView) })
/** `id` is a project's or the domain's. */
const ASSIGNED = ['/v3/projects/{id}/users/{user_id}/roles', '/v3/domains/{id}/users/{user_id}/roles']
const Assignment = Type.Object({ id: Text, user_id: Text, role_id: Type.Enum(ROLES) })
type Assignment = Type.Static<typeof Assignment>

const assignment = {
  paths: ASSIGNED.map((path) => `${path}/{role_id}`),
  access: 'admin',
  params: Assignment,
  responses: { 204: null },
} as const

const audited = (identity: Identity, { id, user_id, role_id }: Assignment) => [
  {
    type: 'role',
    name: role_id,
    user: userName(identity, user_id) ?? user_id,
    project: projectName(identity, id),
    target: id,
  },
]

const exists = ({ userStore }: Identity, target: string) =>
  target === DOMAIN.id || userStore.project(target) !== undefined

/** The grants of deleted projects stay in a user's entry until its roles next change. */
const grantsOf = (identity: Identity, user: User) => user.grants.filter(({ target }) => exists(identity, target))

function lookUp(identity: Identity, { id, user_id, role_id }: Assignment) {
  if (!exists(identity, id)) throw notFound('project or domain')
  const user = existingUser(identity, user_id)
  const grants = grantsOf(identity, user.value)
  const others = grants.filter(({ target, role }) => target !== id || role !== role_id)
  return { user, others, isAssigned: others.length < grants.length }
}

export const roleRoutes = ({ identity }: IdentityContext): Route[] => [
  route({
    method: 'GET',
    paths: ['/v3/roles'],
    summary: 'Lists the roles',
    access: 'authenticated',
    query: NameFilter,
    responses: { 200: RoleList },
    audit: null,
    handle: ({ query }) => jsonResponse(200, { roles: withName(ROLE_VIEWS, query.name), ...ONE_PAGE }),
  }),
  route({
    method: 'GET',
    paths: ['/v3/roles/{id}'],
    summary: 'Describes a role',
    access: 'authenticated',
    params: ById,
    responses: { 200: Type.Object({ role: NamedView }) },
    audit: null,
    handle: ({ params }) => {
      const [role] = withName(ROLE_VIEWS, params.id)
      if (role === undefined) throw notFound('role')
      return jsonResponse(200, { role })
    },
  }),
  route({
    method: 'GET',
    paths: ASSIGNED,
    summary: 'Lists the roles that a user was given in a project or on the domain',
    access: 'admin',
    params: Type.Object({ id: Text, user_id: Text }),
    responses: { 200: RoleList },
    audit: null,
    handle: async ({ params }) => {
      await identity.sync()
      const roles = ROLE_VIEWS.filter(({ id }) => lookUp(identity, { ...params, role_id: id }).isAssigned)
      return jsonResponse(200, { roles, ...ONE_PAGE })
    },
  }),
  route({
    ...assignment,
    method: 'GET',
    summary: 'Checks whether a user was given a role',
    audit: null,
    handle: async ({ params }) => {
      await identity.sync()
      if (!lookUp(identity, params).isAssigned) throw notFound('role assignment')
      return NO_CONTENT
    },
  }),
  route({
    ...assignment,
    method: 'PUT',
    summary: 'Gives a user a role in a project or on the domain',
    audit: { name: 'grantRole', resources: ({ params }) => audited(identity, params) },
    handle: async ({ caller, params }) => {
      const { id: target, role_id: role } = params
      if (role === 'admin' && target !== DOMAIN.id) {
        throw invalid('The role admin exists only on the domain; the highest role in a project is full.')
      }
      await changeAs(identity, caller, () => {
        const { user, others } = lookUp(identity, params)
        checkIsLocal(user.value, 'has the roles of its groups there')
        return [put(USERS, user.key, { ...user.value, grants: [...others, { target, role }] }, user.revision)]
      })
      return NO_CONTENT
    },
  }),
  route({
    ...assignment,
    method: 'DELETE',
    summary: 'Takes a role from a user',
    audit: { name: 'revokeRole', resources: ({ params }) => audited(identity, params) },
    handle: async ({ caller, params }) => {
      if (params.user_id === caller.user.id && params.role_id === 'admin') {
        throw conflict('The caller cannot give up the role admin.')
      }
      await changeAs(identity, caller, () => {
        const { user, others, isAssigned } = lookUp(identity, params)
        if (!isAssigned) throw notFound('role assignment')
        return [put(USERS, user.key, { ...user.value, grants: others }, user.revision)]
      })
      return NO_CONTENT
    },
  }),
  route({
    method: 'GET',
    paths: ['/v3/role_assignments'],
    summary: 'Lists who was given which role',
    access: 'admin',
    query: Type.Object({ 'user.id': Type.Optional(Text), 'scope.project.id': Type.Optional(Text) }),
    responses: { 200: Type.Object({ role_assignments: Type.Array(AssignmentView) }) },
    audit: null,
    handle: async ({ query: { 'user.id': userId, 'scope.project.id': projectId } }) => {
      await identity.sync()
      const users = identity.services.catalog.list(USERS).filter(({ key }) => (userId ?? key) === key)
      const assignments = users.flatMap(({ key, value }) =>
        grantsOf(identity, value)
          .filter(({ target }) => (projectId ?? target) === target)
          .map(({ target, role }) => ({
            role: { id: role, name: role },
            user: { id: key, name: value.name, domain: DOMAIN },
            scope: scopeView(identity, target),
          })),
      )
      return jsonResponse(200, { role_assignments: assignments, ...ONE_PAGE })
    },
  }),
]

function scopeView({ userStore }: Identity, target: string) {
  const name = userStore.project(target)?.value.name
  return name === undefined ? { domain: DOMAIN } : { project: { id: target, name, domain: DOMAIN } }
}
