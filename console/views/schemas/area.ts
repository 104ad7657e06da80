// The routes of the schema registry's subjects.

import type { Area } from '../../core/area.ts'
import { SubjectList } from './list.tsx'
import { SubjectPage } from './page.tsx'
import { registry, subjectHref } from './registry.ts'

const needs = 'cluster:read-only'

async function find(search: string, signal: AbortSignal) {
  const names = (await registry(signal).names()).filter((name) => name.toLowerCase().includes(search.toLowerCase()))
  return names.slice(0, 5).map((name) => ({ label: name, href: subjectHref(name) }))
}

export const schemasArea: Area = {
  routes: [
    { path: '/schemas', view: SubjectList, needs, nav: { section: 'Messaging', label: 'Schemas', icon: 'schema' } },
    { path: '/schemas/:subject/:tab?', view: SubjectPage, needs },
  ],
  jump: [{ kind: 'Subject', icon: 'schema', needs, find }],
}
