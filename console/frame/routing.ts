// Which view belongs to the URL, and which views the user's roles allow.

import type { Needs, ViewRoute } from '../core/area.ts'
import { matchPath, type Params } from '../core/location.ts'
import { canInCluster, canInProject, type Role } from '../core/session.ts'
import { AREAS } from '../views/areas.ts'

const ROUTES = AREAS.flatMap(({ routes }) => routes)

export function isAllowed(needs: Needs): boolean {
  if (needs === 'login') return true
  const [scope, role] = needs.split(':') as [string, Role]
  return scope === 'project' ? canInProject(role) : canInCluster(role)
}

export function findRoute(path: string): { route: ViewRoute; params: Params } | null {
  for (const route of ROUTES) {
    const params = matchPath(route.path, path)
    if (params !== null) return { route, params }
  }
  return null
}

export const navigationEntries = () =>
  ROUTES.flatMap(({ nav, needs, path }) =>
    nav !== undefined && isAllowed(needs) ? [{ ...nav, path: path.replace(/\/:\w+\?$/, '') }] : [],
  )
