// Finds the result of a job that is done, and gives results the form that the API shows.

import { type JobResult, resultIdAt } from '../../../broker/api/service-port.ts'
import { resultsName } from '../../../broker/metadata/derived-topics.ts'
import { isJson } from '../../../client/records/json-scan.ts'
import type { ConsumedRecord } from '../../../client/records/record.ts'
import type { QueueGroup } from '../access.ts'
import { topicImage } from '../context.ts'
import type { Queue } from '../definition.ts'
import type { Lookup } from '../jobs/locate.ts'
import { DONE, type JobStatus } from '../jobs/states.ts'
import { atLeader } from '../leaders.ts'

/** More than a request can have. */
const MAX_DEPTH = 200

/** The queue's topic may get more partitions later, so their number cannot decide. */
export const resultIndexOf = ({ partitionCount }: Queue, partition: number): number => partition % partitionCount

/** A super user can write anything into the topic. */
export function doneWith({ kind, text }: JobResult): JobStatus {
  if (kind === 'json' && isJson(text, MAX_DEPTH)) return { ...DONE, result: text }
  return { ...DONE, result_error: kind === 'json' ? 'The stored result is not JSON.' : text }
}

/** The record's last result, with the group's count of resets at that time. Throws ServiceError. */
export async function findResult({ context, caller }: Lookup, { queue, group }: QueueGroup, job: ConsumedRecord) {
  // Either this node has yet to learn of the group's first result, or the topic is a client's (admission.ts).
  if (!group.hasResults) await context.services.catalog.sync()
  if (!context.store.get(queue.id)?.groups.find(({ id }) => id === group.id)?.hasResults) return undefined
  const index = resultIndexOf(queue, job.partition)
  const id = resultIdAt(job)
  const { result, resetCount } = await atLeader(context, caller, 'The result cannot be read', async () =>
    context.services.results.find(topicImage(context, resultsName(group.id)), index, id, Number(job.timestamp)),
  )
  return result === null ? undefined : { status: doneWith(result), resetCount }
}
