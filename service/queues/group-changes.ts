// Changes how a group gets its messages, and waits until the leaders follow.

import { ErrorCode } from '../../protocol/error-codes.ts'
import type { ProjectCaller } from '../caller.ts'
import type { QueueGroup } from './access.ts'
import { applied, type QueueContext } from './context.ts'
import { type Group, topicOf } from './definition.ts'
import { unknownGroup } from './errors.ts'
import { isUnused } from './inspect/delivery-state.ts'
import { atEachLeader } from './leaders.ts'

/** `change` returns null to leave the group as it is. Resolves when the group's configs follow its definition. */
export async function changeGroup(
  context: QueueContext,
  caller: ProjectCaller,
  { queue, group: { id } }: QueueGroup,
  change: (group: Group) => Group | null,
): Promise<void> {
  const stored = await context.store.update(caller, queue.id, (next) => {
    const at = next.groups.findIndex((one) => one.id === id)
    if (at < 0) throw unknownGroup(id)
    const changed = change(next.groups[at]!)
    return changed && { ...next, groups: next.groups.with(at, changed) }
  })
  await applied(context, stored)
}

/** Resolves once no leader delivers under older configs than this node has. `problem` is as for `atEachLeader`. */
export async function confirmAtLeaders(
  context: QueueContext,
  caller: ProjectCaller,
  found: QueueGroup,
  problem: string,
) {
  await atEachLeader(context, caller, topicOf(found.queue), problem, async ({ id: topicId }, partition) => {
    const { shareState, sessionless } = context.services
    const of = { groupId: found.group.id, topicId }
    const summary = await shareState.summarise({ ...of, partition })
    if (summary.errorCode !== ErrorCode.NONE || isUnused(summary)) return { errorCode: summary.errorCode }
    return await sessionless.confirmSettings(of, partition)
  })
}
