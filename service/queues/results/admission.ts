// Decides whether the results and the progress in a request for acknowledgements can be taken, and has the group's
// topic for results created when the first one comes.

import { type JobResult, supports } from '../../../broker/api/service-port.ts'
import { resultsName } from '../../../broker/metadata/derived-topics.ts'
import { isKafkaMode } from '../../../protocol/queue-settings.ts'
import type { GrantedGroup, QueueGroup } from '../access.ts'
import type { QueueContext } from '../context.ts'
import type { Queue } from '../definition.ts'

/** Below the time that a worker waits for a response. Its next attempt waits again. */
const CREATION_WAIT_MS = 3000
const OVER_QUOTA = { kind: 'error', text: "The project's storage quota had no room for the result." } as const

/** As much of an acknowledgement as matters here. */
interface Entry {
  readonly status: string
  readonly result?: JobResult | undefined
  readonly progress?: string | undefined
}

const hasResult = ({ result }: Entry): boolean => result !== undefined

export const hasReport = (entry: Entry): boolean => hasResult(entry) || entry.progress !== undefined

/** Why the group has neither results nor progress; null if it has. */
export function resultRefusal({ services }: QueueContext, { queue, group }: QueueGroup): string | null {
  if (isKafkaMode(queue.mode)) return 'Only NORMAL and FIFO queues have results and progress.'
  if (group.isBroadcast)
    return 'A broadcast group has no results and no progress, because each subscriber runs the job.'
  const areAllAble = [...services.metadata.image.brokers.values()].every((broker) => supports(broker, 'jobResults'))
  return areAllAble ? null : 'Results and progress can be used once all nodes run Milena 0.9 or later.'
}

/**
 * Resolves to the reason why the entries' results and progress cannot be taken, or to null. If the topic is not created
 * in time, the leaders find that too, and only the entries with results are unavailable.
 */
export async function admitReports(context: QueueContext, found: GrantedGroup, entries: readonly Entry[]) {
  if (!entries.some(hasReport)) return null
  const refusal = resultRefusal(context, found)
  if (refusal !== null || !entries.some(hasResult)) return refusal
  const { services, store } = context
  const { caller, queue, group } = found
  const name = resultsName(group.id)
  const hasTopic = () => services.metadata.image.topics.byName(name) !== undefined
  const hadTopic = hasTopic()
  if (group.hasResults && hadTopic) return null
  const lacksResults = ({ groups }: Queue) => groups.some(({ id, hasResults }) => id === group.id && !hasResults)
  // The group's own topic is created after this change. One from before it is a client's, which release 0.8 allowed.
  const latest = await store.update(caller, queue.id, (next) => {
    const groups = next.groups.map((one) => (one.id === group.id ? { ...one, hasResults: true as const } : one))
    return lacksResults(next) && !hadTopic ? { ...next, groups } : null
  })
  if (lacksResults(latest))
    return `The group can have results once the topic ${name}, which is not its own, is deleted.`
  const isApplied = await store.whenApplied(queue.id, latest.version, CREATION_WAIT_MS)
  caller.confirm()
  // A definition is applied without this topic only if the controller has refused it.
  return isApplied && !hasTopic()
    ? "The topic for the group's results cannot be created. The nodes' logs say why."
    : null
}

/** The entries as they are to be applied. */
export function withinQuota<Given extends Entry>({ services }: QueueContext, queue: Queue, entries: readonly Given[]) {
  if (!entries.some(hasResult) || services.queueStorage.hasRoomForResults(queue.projectId)) return entries
  // Only finished jobs make room, so the job is done all the same.
  return entries.map((entry) => (hasResult(entry) ? { ...entry, result: OVER_QUOTA } : entry))
}
