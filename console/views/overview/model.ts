// What the overview's routes return, and where their subjects lead.

import type { ClusterOverview, Subject } from '../../../service/api/milena/overview/schemas.ts'
import { path, queryString } from '../../core/http.ts'
import { href } from '../../core/location.ts'
import { currentSession } from '../../core/session.ts'

export const POLL_MS = 3000

export type Point = ClusterOverview['history'][number]

export const isInOtherProject = ({ project }: Subject): boolean =>
  project !== undefined && project !== currentSession().project?.name

/** `queueTab` is the end of a queue's path. */
export function linkTo(subject: Subject, queueTab = ''): string {
  const { type, id, project, group } = subject
  if (type !== 'queue') return href(path`/${type}s/${id}`)
  return (isInOtherProject(subject) ? queryString({ project }) : '') + href(path`/queues/${id}` + queueTab, { group })
}
