// Users, projects, credentials, ACLs and quotas.

import type { Area } from '../../core/area.ts'
import { OwnAccessKeys } from './access-keys.tsx'
import { Acls } from './acls.tsx'
import { Decision } from './decision.tsx'
import { Projects } from './projects.tsx'
import { Quotas } from './quotas.tsx'
import { ScramUsers } from './scram-users.tsx'
import { UserPage } from './user.tsx'
import { Users } from './users.tsx'

const needs = 'cluster:admin'
const section = 'Security'

export const securityArea: Area = {
  routes: [
    { path: '/quotas', view: Quotas, needs, nav: { section: 'Cluster', label: 'Quotas', icon: 'gauge' } },
    { path: '/users', view: Users, needs, nav: { section, label: 'Users', icon: 'user' } },
    { path: '/users/:id', view: UserPage, needs },
    { path: '/projects', view: Projects, needs, nav: { section, label: 'Projects', icon: 'project' } },
    { path: '/access-keys', view: OwnAccessKeys, needs: 'login', nav: { section, label: 'Access keys', icon: 'key' } },
    { path: '/scram-users', view: ScramUsers, needs, nav: { section, label: 'SCRAM users', icon: 'lock' } },
    { path: '/acls', view: Acls, needs, nav: { section, label: 'ACLs', icon: 'shield' } },
    { path: '/acls/why', view: Decision, needs },
  ],
}
