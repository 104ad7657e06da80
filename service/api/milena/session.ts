// Tells callers who they are and what they may do, so that the console offers only that.

import { Type } from 'typebox'
import { ROLES } from '../../caller.ts'
import { jsonResponse } from '../../http/json-response.ts'
import { type Route, route } from '../../http/route.ts'
import { PROJECTS, roleOf } from '../../identity/user-store.ts'
import { NamedView } from '../keystone/common.ts'
import type { AdminContext } from './context.ts'
import { nullable } from './values.ts'

const Role = Type.Enum(ROLES)

const Session = Type.Object({
  user: NamedView,
  principal: Type.String({ description: 'The name that ACLs use' }),
  groups: nullable(Type.Array(Type.String(), { description: 'The Group: principals of the login; null if unknown' })),
  project: nullable(NamedView),
  role: nullable(Role),
  domain_role: nullable(Role),
  projects: Type.Array(Type.Object({ ...NamedView.properties, role: Role })),
  authorizer_enabled: Type.Boolean(),
  super_user: Type.Boolean(),
  audit_enabled: Type.Boolean(),
})

export const sessionRoutes = ({ services, userStore }: AdminContext): Route[] => [
  route({
    method: 'GET',
    paths: ['/milena/v1/session'],
    summary: 'Describes the caller: the roles on the domain and in each project, and whether ACLs apply',
    access: 'authenticated',
    responses: { 200: Session },
    audit: null,
    handle: async ({ caller }) => {
      const { catalog, authorizer, audit } = services
      await catalog.sync()
      const user = userStore.user(caller.user.id)?.value
      const projects = catalog.list(PROJECTS).flatMap(({ key: id, value: { name, isEnabled } }) => {
        const role = user !== undefined && isEnabled ? roleOf(user, id) : null
        return role === null ? [] : [{ id, name, role }]
      })
      return jsonResponse(200, {
        user: caller.user,
        principal: caller.principal,
        groups: authorizer.usesGroups ? caller.groups && [...caller.groups] : [],
        project: caller.project,
        role: caller.role,
        domain_role: caller.domainRole,
        projects: projects.sort((a, b) => (a.name < b.name ? -1 : 1)),
        authorizer_enabled: authorizer.isEnabled,
        super_user: authorizer.isEnabled && !authorizer.restricts(caller.principal),
        audit_enabled: audit.isEnabled,
      })
    },
  }),
]
