// The overview of the cluster, and that of one project's queues (docs/guides/console.md).

import type { Static } from 'typebox'
import { kindsOf } from '../../../../broker/api/service-port.ts'
import { backupRisks, riskJson, UNCONFIRMED_RESTORE } from '../../../../client/admin/backup-review.ts'
import { formatAddress } from '../../../../host/network.ts'
import { type BackupStatus, redacted } from '../../../../protocol/backups.ts'
import { faultsOfBroker } from '../../../../protocol/problem-entries.ts'
import { owningGroup } from '../../../../protocol/subscribers.ts'
import type { Caller, ProjectCaller } from '../../../caller.ts'
import { jsonResponse } from '../../../http/json-response.ts'
import { type Route, route } from '../../../http/route.ts'
import type { Monitor, Observation } from '../../../monitoring/overview/monitor.ts'
import { type GroupSample, isDeadLetterName, isUserTopic, type Sample } from '../../../monitoring/overview/sample.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { topicOf } from '../../../queues/definition.ts'
import { authorize } from '../context.ts'
import { clusterView, type ProblemView, projectView } from '../problems/views.ts'
import { Visibility } from '../visibility.ts'
import { problemsOf } from './problems.ts'
import { ClusterOverview, ProjectOverview } from './schemas.ts'
import { topicIndexOf } from './topic-index.ts'

const TOP_COUNT = 5

export function overviewRoutes(context: QueueContext, monitor: Monitor): Route[] {
  return [
    route({
      method: 'GET',
      paths: ['/milena/v1/overview'],
      summary: "Lists the cluster's problems, and its throughput and lag in the last 10 minutes",
      access: 'domain:read-only',
      responses: { 200: ClusterOverview },
      audit: null,
      handle: async ({ caller }) => {
        authorize(context, caller, 'describe', 'cluster')
        const [observation, view, backup = null] = await Promise.all([
          monitor.observe(),
          clusterView(context, caller),
          context.services.tiering?.backups?.status(),
        ])
        return jsonResponse(200, clusterOverview(context, caller, observation, view, backup))
      },
    }),
    route({
      method: 'GET',
      paths: ['/v2/{project_id}/overview'],
      summary: "Lists a project's queues with their throughput, lag and dead letters, and their problems",
      access: 'read-only',
      responses: { 200: ProjectOverview },
      audit: null,
      handle: async ({ caller }) => {
        const [observation, view] = await Promise.all([monitor.observe(), projectView(context, caller)])
        return jsonResponse(200, projectOverview(context, caller, observation, view))
      },
    }),
  ]
}

const rounded = (rate: number): number => Math.round(rate * 100) / 100
const lagOf = (groups: readonly GroupSample[]): number => groups.reduce((sum, { lag }) => sum + lag, 0)
const isComplete = ({ hasAllGroups }: Sample, groups: readonly GroupSample[]): boolean =>
  hasAllGroups && groups.every(({ uncountedCount }) => uncountedCount === 0)

/** Names and counts cover what the caller may describe. The history covers the whole cluster. */
function clusterOverview(
  context: QueueContext,
  caller: Caller,
  { latest, history, traffic }: Observation,
  view: ProblemView,
  backup: BackupStatus | null,
): Static<typeof ClusterOverview> {
  const { services, store } = context
  const { image } = services.metadata
  const visibility = new Visibility(services, caller)
  const isVisible = (topic: string) => visibility.shows('topic', topic)
  const queues = store.all()
  const { subjects } = view
  const stalled = new Set(view.problems.filter(({ name }) => name === 'group_stalled').map(({ subject }) => subject.id))
  const brokers = [...image.brokers.values()]
  const live = brokers.filter(({ fenced }) => !fenced)
  const kinds = kindsOf(view.problems)
  const topics = topicIndexOf(image).userTopics.filter(
    ({ name }) => subjects.topic(name).type === 'topic' && isVisible(name),
  )
  const groups = [...latest.groups.values()].filter(({ id }) => visibility.shows('group', id))
  const settings = [...latest.reports].flatMap(([id, report]) => (report ? { id, isOn: report.backsUp } : []))
  const risks = [...backupRisks(backup && redacted(backup, isVisible), settings)]
  if (backup === null && services.config.confirmation.holdReason('state of unknown topics') === 'restore')
    risks.unshift(UNCONFIRMED_RESTORE)
  return {
    cluster_id: services.clusterId,
    bootstrap_servers: live.flatMap(({ endPoints }) => endPoints.slice(0, 1).map(formatAddress)),
    counts: {
      brokers: brokers.length,
      brokers_up: live.length,
      brokers_unhealthy: live.filter(({ id }) => faultsOfBroker(kinds, id).length > 0).length,
      topics: topics.length,
      partitions: topics.reduce((sum, { partitions }) => sum + partitions.length, 0),
      groups: groups.filter(({ id }) => subjects.group(id).type === 'group').length,
      queues: queues.filter((queue) => !visibility.isDeniedByPolicy('topic', topicOf(queue))).length,
    },
    problems: problemsOf(view, services.host.clock.now()),
    backup: { age_ms: backup?.ageMs ?? null, risks: risks.map(riskJson) },
    history: history.map(({ timeMs, rates, lag, isLagComplete }) => ({
      time: timeMs,
      messages_in: rates && rounded(rates.recordsIn),
      bytes_in: rates && rounded(rates.bytesIn),
      bytes_out: rates && rounded(rates.bytesOut),
      lag,
      lag_complete: isLagComplete,
    })),
    busiest_span_ms: Math.round(traffic.spanMs),
    busiest: [...traffic.rates]
      .filter(([name, { recordsIn }]) => recordsIn > 0 && isUserTopic(image, name) && isVisible(name))
      .sort(([, a], [, b]) => b.recordsIn - a.recordsIn)
      .slice(0, TOP_COUNT)
      .map(([name, { recordsIn, bytesIn }]) => ({
        subject: subjects.topic(name),
        messages_in: rounded(recordsIn),
        bytes_in: rounded(bytesIn),
      })),
    lagging: groups
      .filter(({ id, lag }) => lag > 0 && !isDeadLetterName(id))
      .sort((a, b) => b.lag - a.lag)
      .slice(0, TOP_COUNT)
      .map((group) => ({
        subject: subjects.group(group.id),
        lag: group.lag,
        lag_complete: isComplete(latest, [group]),
        stalled: stalled.has(group.id),
      })),
  }
}

function projectOverview(
  context: QueueContext,
  caller: ProjectCaller,
  { latest: sample, history, traffic }: Observation,
  view: ProblemView,
): Static<typeof ProjectOverview> {
  const { services, store, access } = context
  const visible = store.ofProject(caller.project.id).filter((queue) => access.allows(caller, 'GetQueue', queue))
  const { subjects } = view
  const byOwner = Map.groupBy(sample.groups.values(), ({ id }) => owningGroup(id))
  const queues = visible.map((queue) => {
    const groups = queue.groups.filter((group) => access.allows(caller, 'GetGroups', queue, group))
    return {
      topic: topicOf(queue),
      groupCount: groups.length,
      readers: groups.flatMap(({ id }) => byOwner.get(id) ?? []),
      deadLetters: groups.flatMap(({ deadLetters }) => (deadLetters === null ? [] : (byOwner.get(deadLetters) ?? []))),
    }
  })
  return {
    problems: problemsOf(view, services.host.clock.now()),
    queues: queues.map(({ topic, groupCount, readers, deadLetters }) => ({
      subject: subjects.topic(topic),
      groups: groupCount,
      messages_in: rounded(traffic.rates.get(topic)?.recordsIn ?? 0),
      lag: lagOf(readers),
      dead_letters: lagOf(deadLetters),
      rate_complete: history.at(-1)?.rates != null,
      lag_complete: isComplete(sample, [...readers, ...deadLetters]),
    })),
  }
}
