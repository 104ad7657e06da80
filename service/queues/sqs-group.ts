// The group that SQS receives from. It is stored when groups are added, so that a new reader does not stop the workers.

import { FIRST_GROUP } from '../../protocol/queue-settings.ts'
import { invalid } from '../errors.ts'
import type { Group, Queue } from './definition.ts'

const sharedAmong = (groups: readonly Group[]): Group[] => groups.filter(({ isBroadcast }) => !isBroadcast)

/**
 * The only shared group, or else the one named `sqs`. The setting decides only where that finds none, because a
 * change of the group would deliver every message twice.
 */
export function sqsGroupOf({ groups, settings }: Queue): Group | undefined {
  const shared = sharedAmong(groups)
  if (shared.length === 1) return shared[0]
  return shared.find(({ name }) => name === FIRST_GROUP.sqs) ?? shared.find(({ name }) => name === settings?.sqsGroup)
}

/** The setting once the groups have been added. A group that is created again under its name is chosen again. */
export function sqsGroupAfter(queue: Queue, added: readonly Group[]): string | null {
  const stored = queue.settings?.sqsGroup ?? null
  const shared = sharedAmong(added)
  if (shared.some(({ name }) => name === stored)) return stored
  return (sharedAmong(queue.groups).length === 0 ? shared[0] : sqsGroupOf(queue))?.name ?? stored
}

/** Throws unless SQS receives from the group of this name. */
export function checkSqsGroup(queue: Queue, wanted: string): void {
  if (sqsGroupOf(queue)?.name === wanted) return
  if (!sharedAmong(queue.groups).some(({ name }) => name === wanted)) {
    throw invalid(`The queue has no shared group named ${wanted}.`)
  }
  throw invalid(`SQS receives from the group named ${FIRST_GROUP.sqs} as long as the queue has one.`)
}
