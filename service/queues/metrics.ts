// The counters of queues in /metrics. A queue is reported by the node that leads its first partition, so that sums over
// all nodes are right. Every node reports the number of each project's queues.

import { type Family, family, type Labels } from '../../host/metrics/exposition.ts'
import { mapInWindows } from '../../host/scheduling/in-windows.ts'
import { nodeOf } from '../../protocol/broker-ids.ts'
import type { QueueContext } from './context.ts'
import {
  type GroupCounters,
  groupCounters,
  oldestWaitingSeconds,
  type QueueCounters,
  queueCounters,
} from './counters.ts'
import { deadLetterTargets } from './dead-letter-targets.ts'
import { type Group, type Queue, topicOf } from './definition.ts'
import { pressureOf } from './limits.ts'
import { pauseEndMs } from './pause.ts'

const CONCURRENT_QUEUES = 32
/** Queues that have not been counted by then are left out, so that an outage does not fail the whole scrape. */
const TIME_LIMIT_MS = 4000

type GroupValues = GroupCounters &
  Readonly<Record<'oldestSeconds' | 'paused' | 'limited' | 'limitedKeys', number | undefined>>

export interface Counted {
  readonly queues: readonly { readonly labels: Labels; readonly counters: QueueCounters }[]
  readonly groups: readonly { readonly labels: Labels; readonly counters: GroupValues }[]
  readonly projects: readonly { readonly labels: Labels; readonly value: number }[]
}

export async function countQueues(context: QueueContext): Promise<Counted> {
  const { services, store, userStore } = context
  const { router, nodeId, host } = services
  const deadline = host.clock.monotonic() + TIME_LIMIT_MS
  const projectLabels = (id: string) => ({ project_id: id, project: userStore.project(id)?.value.name ?? '' })
  const all = store.all()
  // Only core 0 runs the service, so it also reports the queues that the node's other cores lead.
  const own = all.filter((queue) => nodeOf(router.leaderOf(topicOf(queue), 0)) === nodeId)
  const targets = deadLetterTargets(services.catalog)
  const countGroup = async (queue: Queue, group: Group) => {
    const counted = await groupCounters(context, queue, group)
    if (counted === null) return null
    const oldestSeconds = await oldestWaitingSeconds(context, { queue, group }, counted.available)
    const pressure = await pressureOf(context, { queue, group })
    const limits = { limited: Number(pressure?.isLimited ?? 0), limitedKeys: pressure?.limitedKeyCount }
    const counters = { ...counted, ...limits, oldestSeconds, paused: Number(pauseEndMs(context, group) !== null) }
    if (group.isBroadcast || !targets.has(topicOf(queue))) return counters
    return { ...counters, availableDeadLetters: counters.availableDeadLetters + counters.available }
  }
  const count = async (queue: Queue) => {
    if (host.clock.monotonic() >= deadline) return { queues: [], groups: [] }
    const labels = { ...projectLabels(queue.projectId), queue: queue.name }
    const [counters, ...ofGroups] = await Promise.all([
      queueCounters(context, queue),
      ...queue.groups.map((group) => countGroup(queue, group)),
    ])
    return {
      queues: counters === null ? [] : [{ labels, counters }],
      groups: ofGroups.flatMap((counters, at) =>
        counters === null ? [] : { labels: { ...labels, group: queue.groups[at]!.name }, counters },
      ),
    }
  }
  const counted = await mapInWindows(own, count, CONCURRENT_QUEUES)
  const byProject = Map.groupBy(all, ({ projectId }) => projectId)
  return {
    queues: counted.flatMap(({ queues }) => queues),
    groups: counted.flatMap(({ groups }) => groups),
    projects: Array.from(byProject, ([id, queues]) => ({ labels: projectLabels(id), value: queues.length })),
  }
}

export function queueFamilies({ queues, groups, projects }: Counted): Family[] {
  const ofQueues = (name: keyof QueueCounters) => () =>
    queues.flatMap(({ labels, counters: { [name]: value } }) => (value === undefined ? [] : { labels, value }))
  const ofGroups = (name: Exclude<keyof GroupValues, 'availableByPriority'>) => () =>
    groups.flatMap(({ labels, counters: { [name]: value } }) => (value === undefined ? [] : { labels, value }))
  return [
    family('milena_project_queues', 'gauge', 'Queues of a project; the same at every node.', () => projects),
    family('milena_queue_produced_messages_total', 'counter', 'Messages that entered a queue.', ofQueues('produced')),
    family('milena_queue_delayed_messages', 'gauge', 'Messages that are not due yet.', ofQueues('delayed')),
    family(
      'milena_queue_consumed_messages',
      'gauge',
      'Messages that a group is done with, dead letters aside. A reset lowers it.',
      ofGroups('consumed'),
    ),
    family(
      'milena_queue_available_messages',
      'gauge',
      'Messages that a group has yet to acknowledge, locked ones included.',
      ofGroups('available'),
    ),
    family('milena_queue_priority_messages', 'gauge', "A group's available messages of one priority.", () =>
      groups.flatMap(({ labels, counters: { availableByPriority = {} } }) =>
        Object.entries<number>(availableByPriority).map(([priority, value]) => ({
          labels: { ...labels, priority },
          value,
        })),
      ),
    ),
    family(
      'milena_queue_expired_messages_total',
      'counter',
      'Messages that a group has lost before it acknowledged them. A purge does not count.',
      ofGroups('expired'),
    ),
    family(
      'milena_queue_expired_dead_letters_total',
      'counter',
      'Dead letters of a group that have expired before they were acknowledged or resent.',
      ofGroups('expiredDeadLetters'),
    ),
    family(
      'milena_queue_dead_letters_total',
      'counter',
      'Messages that became dead letters of a group.',
      ofGroups('producedDeadLetters'),
    ),
    family(
      'milena_queue_available_dead_letters',
      'gauge',
      'Dead letters of a group that are neither acknowledged nor resent; in a dead letter queue, all its messages.',
      ofGroups('availableDeadLetters'),
    ),
    family('milena_queue_cancelled_messages_total', 'counter', 'Messages that were cancelled.', ofQueues('cancelled')),
    family('milena_queue_paused', 'gauge', '1 while a group is paused.', ofGroups('paused')),
    family(
      'milena_queue_limited',
      'gauge',
      "1 while messages wait for a group's limit of rate or concurrency.",
      ofGroups('limited'),
    ),
    family(
      'milena_queue_limited_keys',
      'gauge',
      'Keys whose messages wait for a limit of the key.',
      ofGroups('limitedKeys'),
    ),
    family(
      'milena_queue_oldest_waiting_seconds',
      'gauge',
      "Age of a group's oldest message that waits for a worker; 0 if there is none.",
      ofGroups('oldestSeconds'),
    ),
  ]
}
