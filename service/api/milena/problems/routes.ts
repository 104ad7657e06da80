// The list of problems, of the cluster and of one project's queues (docs/guides/alerts.md).

import { kindsOf } from '../../../../broker/api/service-port.ts'
import { jsonResponse } from '../../../http/json-response.ts'
import { type Route, route } from '../../../http/route.ts'
import type { QueueContext } from '../../../queues/context.ts'
import type { Subjects } from '../overview/subjects.ts'
import { ProblemList, type Subject } from './schemas.ts'
import { clusterView, type ProblemView, projectView } from './views.ts'

export function problemRoutes(context: QueueContext): Route[] {
  return [
    route({
      method: 'GET',
      paths: ['/milena/v1/problems'],
      summary: 'Lists what is wrong in the cluster, since when, and what to do about it',
      access: 'domain:read-only',
      responses: { 200: ProblemList },
      audit: null,
      handle: async ({ caller }) => jsonResponse(200, listOf(await clusterView(context, caller))),
    }),
    route({
      method: 'GET',
      paths: ['/v2/{project_id}/problems'],
      summary: "Lists what is wrong with a project's queues",
      access: 'read-only',
      responses: { 200: ProblemList },
      audit: null,
      handle: async ({ caller }) => jsonResponse(200, listOf(await projectView(context, caller))),
    }),
  ]
}

function listOf({ problems, subjects, seesCluster }: ProblemView): ProblemList {
  const listed = kindsOf(problems).map((kind) => {
    const { name, severity, title, meaning, remedy, manual, unit, isUnchecked: unchecked } = kind
    const findings = kind.findings.map((finding) => {
      const { subjectType, subjectId, topic, part, count, detail, sinceMs, cause, observers } = finding
      const subject = subjectOf(subjects, subjectType, subjectId)
      // The group of a queue reads nothing but that queue.
      const where = subject.type === 'queue' ? '' : subjects.topic(topic).name
      return { subject, topic: where, part, count, detail, since: Math.round(sinceMs), cause, observers }
    })
    return { name, severity, title, meaning, remedy, manual, unit, unchecked, findings }
  })
  return { cluster_shown: seesCluster, problems: listed }
}

function subjectOf(subjects: Subjects, type: string, id: string): Subject {
  if (type === 'topic' || type === 'group' || type === 'node') return subjects[type](id)
  if (type === 'voter') return { type, id, name: `Voter ${id}` }
  return { type, id, name: id || (type === 'cluster' || type === 'quorum' ? `The ${type}` : type) }
}
