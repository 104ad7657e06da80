// Pauses and resumes a group. The reconciler turns that into the group config milena.pause.enable.

import { ErrorCode } from '../../protocol/error-codes.ts'
import type { ProjectCaller } from '../caller.ts'
import { invalid } from '../errors.ts'
import type { GroupIds } from './access.ts'
import { committedOffsets } from './consumer-groups.ts'
import { applied, type QueueContext } from './context.ts'
import { topicOf } from './definition.ts'
import { isUnused } from './inspect/delivery-state.ts'
import { atEachLeader } from './leaders.ts'

/** A pause resolves once no leader delivers to the group any more. */
export async function setPaused(context: QueueContext, caller: ProjectCaller, ids: GroupIds, isPaused: boolean) {
  const { queue, group } = await context.access.readyGroup(caller, 'ResetOffsets', ids)
  if (isPaused && (await committedOffsets(context, { queue, group })) !== null) {
    throw invalid('An ordinary consumer group cannot be paused, because its fetches do not name the group.')
  }
  const changed = await context.store.update(caller, queue.id, (next) => ({
    ...next,
    groups: next.groups.map((one) => (one.id === group.id ? { ...one, isPaused } : one)),
  }))
  await applied(context, changed)
  if (!isPaused) return
  const problem = 'The pause is stored, but a leader cannot confirm it'
  await atEachLeader(context, caller, topicOf(queue), problem, async ({ id: topicId }, partition) => {
    const { shareState, sessionless } = context.services
    const of = { groupId: group.id, topicId }
    const summary = await shareState.summarise({ ...of, partition })
    if (summary.errorCode !== ErrorCode.NONE || isUnused(summary)) return { errorCode: summary.errorCode }
    return await sessionless.confirmSettings(of, partition)
  })
}
