// Pauses and resumes a group. The reconciler turns that into the group configs milena.pause.*.

import { awaitsUpgrade } from '../../broker/api/service-port.ts'
import type { ProjectCaller } from '../caller.ts'
import { invalid } from '../errors.ts'
import type { GroupIds, QueueGroup } from './access.ts'
import { committedOffsets } from './consumer-groups.ts'
import type { QueueContext } from './context.ts'
import type { Group } from './definition.ts'
import { changeGroup, confirmAtLeaders } from './group-changes.ts'

/** Many workers are told to slow down at once. Their pauses end at the same time, so that most change nothing. */
const PAUSE_STEP_MS = 100

/** A pause resolves once no leader delivers to the group any more. Resuming also ends a pause for a time. */
export async function setPaused(context: QueueContext, caller: ProjectCaller, ids: GroupIds, isPaused: boolean) {
  const found = await context.access.readyGroup(caller, 'ResetOffsets', ids)
  const change = (group: Group) => ({ ...group, isPaused, pausedUntilMs: undefined })
  await (isPaused ? pause(context, caller, found, change) : changeGroup(context, caller, found, change))
}

/** A worker may do this. It never shortens a pause. */
export async function pauseFor(context: QueueContext, caller: ProjectCaller, ids: GroupIds, durationMs: number) {
  const { host, metadata } = context.services
  const pausedUntilMs = Math.ceil((host.clock.now() + durationMs) / PAUSE_STEP_MS) * PAUSE_STEP_MS
  const found = await context.access.readyGroup(caller, 'AckMessages', ids)
  if (awaitsUpgrade(metadata.image.brokers, 'groupLimits')) {
    throw invalid('A pause for a time needs all nodes to be upgraded.')
  }
  await pause(context, caller, found, (group) =>
    (group.pausedUntilMs ?? 0) >= pausedUntilMs ? null : { ...group, pausedUntilMs },
  )
}

async function pause(
  context: QueueContext,
  caller: ProjectCaller,
  found: QueueGroup,
  change: (group: Group) => Group | null,
): Promise<void> {
  if ((await committedOffsets(context, found)) !== null) {
    throw invalid('An ordinary consumer group cannot be paused, because its fetches do not name the group.')
  }
  await changeGroup(context, caller, found, change)
  await confirmAtLeaders(context, caller, found, 'The pause is stored, but a leader cannot confirm it')
}

/** When the group's pause ends: Infinity if it has no end, and null if the group is not paused. */
export function pauseEndMs({ services }: QueueContext, { isPaused, pausedUntilMs = 0 }: Group): number | null {
  if (isPaused) return Number.POSITIVE_INFINITY
  return pausedUntilMs > services.host.clock.now() ? pausedUntilMs : null
}
