// Sets a group's limits of rate and concurrency. The reconciler turns them into group configs, which
// broker/delivery/limits/ enforces.

import { awaitsUpgrade, DescribeLimits, isMilena, type Pressure } from '../../broker/api/service-port.ts'
import { type GroupLimits, normalLimits } from '../../protocol/group-limits.ts'
import type { ProjectCaller } from '../caller.ts'
import { invalid } from '../errors.ts'
import type { GroupIds, QueueGroup } from './access.ts'
import { committedOffsets } from './consumer-groups.ts'
import type { QueueContext } from './context.ts'
import { type Group, topicOf } from './definition.ts'
import { changeGroup, confirmAtLeaders } from './group-changes.ts'

const DESCRIBE_TIMEOUT_MS = 2000

/** The limits as they are stored; undefined for none. Throws ServiceError if the group cannot have them. */
function checkedLimits({ services }: QueueContext, group: Group, asked: GroupLimits) {
  const limits = normalLimits(asked)
  if (typeof limits === 'string') throw invalid(`Invalid ${limits}.`)
  if (Object.keys(limits).length === 0) return undefined
  if (group.isBroadcast) throw invalid('A broadcast group cannot have limits, because its subscribers share no work.')
  const { brokers } = services.metadata.image
  if (awaitsUpgrade(brokers, 'groupLimits')) throw invalid('Limits of a group need all nodes to be upgraded.')
  // Such a leader would never report its locks, so the group would stand still.
  if (![...brokers.values()].every(isMilena)) throw invalid("A group cannot have limits beside Kafka's brokers.")
  return limits
}

/** Replaces all limits, and resolves to them once every leader follows them. */
export async function setLimits(context: QueueContext, caller: ProjectCaller, ids: GroupIds, asked: GroupLimits) {
  const found = await context.access.readyGroup(caller, 'ResetOffsets', ids)
  const limits = checkedLimits(context, found.group, asked)
  if (limits !== undefined && (await committedOffsets(context, found)) !== null) {
    throw invalid('An ordinary consumer group cannot have limits, because its fetches do not name the group.')
  }
  await changeGroup(context, caller, found, (group) =>
    JSON.stringify(group.limits) === JSON.stringify(limits) ? null : { ...group, limits },
  )
  await confirmAtLeaders(context, caller, found, 'The limits are stored, but a leader cannot confirm them')
  return limits ?? {}
}

/** What waits for the group's limits; null without limits, or if their authority does not respond. */
export async function pressureOf({ services }: QueueContext, { queue, group }: QueueGroup): Promise<Pressure | null> {
  const topic = services.metadata.image.topics.byName(topicOf(queue))
  if (group.limits === undefined || topic === undefined) return null
  const of = { groupId: group.id, topicId: topic.id }
  return await services.privateCalls.toLeader(topic.name, 0, DescribeLimits, of, DESCRIBE_TIMEOUT_MS)
}
