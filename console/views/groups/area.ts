// The routes of groups.

import { api } from '../../core/api.ts'
import type { Area } from '../../core/area.ts'
import { type Group, groupHref } from './group.ts'
import { GroupList } from './list.tsx'
import { GroupPage } from './page.tsx'

const needs = 'cluster:read-only'

async function find(search: string, signal: AbortSignal) {
  const query = { search, limit: 5, counts: false, fold_queues: true }
  const { groups } = await api<{ groups: Group[] }>('GET', '/milena/v1/groups', { query, signal })
  return groups.map(({ id }) => ({ label: id, href: groupHref(id) }))
}

export const groupsArea: Area = {
  routes: [
    { path: '/groups', view: GroupList, needs, nav: { section: 'Messaging', label: 'Groups', icon: 'group' } },
    { path: '/groups/:id/:tab?', view: GroupPage, needs },
  ],
  jump: [{ kind: 'Group', icon: 'group', needs, find }],
}
