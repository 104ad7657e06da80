// Ends the wait of a group's jobs that wait for a retry or are postponed.

import type { ProjectCaller } from '../../caller.ts'
import { invalid } from '../../errors.ts'
import type { GroupIds } from '../access.ts'
import type { QueueContext } from '../context.ts'
import { topicOf } from '../definition.ts'
import { barePosition } from '../inspect/delivery-state.ts'
import { atEachLeader } from '../leaders.ts'

export const RETRY_RESULTS = ['retried', 'not_waiting'] as const

/** Without `jobIds`, all such jobs. After a failure some waits may have ended, and the call can be repeated. */
export async function retryJobs(context: QueueContext, caller: ProjectCaller, ids: GroupIds, jobIds: string[]) {
  const target = await context.access.readyGroup(caller, 'AckMessages', ids)
  if ((await barePosition(context, target, 0)) !== null) {
    throw invalid('Only a shared group that workers receive from has jobs that wait for a retry.')
  }
  const results = await atEachLeader(
    context,
    caller,
    topicOf(target.queue),
    'The jobs may not be retried',
    (topic, at) => context.services.jobs.retry(topic, at, target.group.id, jobIds),
  )
  const retried = new Set(results.flatMap((result) => result.ids))
  return {
    retried: jobIds.length > 0 ? retried.size : results.reduce((sum, { count }) => sum + count, 0),
    jobs: jobIds.map((id) => ({ id, result: retried.has(id) ? 'retried' : 'not_waiting' })),
  }
}
