// Orders the partitions of a share consumer's fetch by their priorities. The fetch fills its response in that order.

import { type Priority, priorityOfPartition } from '../../../../protocol/priorities.ts'
import type { ShareFetchTarget } from '../share-fetch.ts'
import type { ShareSession } from '../share-sessions.ts'
import { PriorityTurns } from './priority-turns.ts'

const priorityOf = ({ share, index }: ShareFetchTarget): Priority =>
  share === null ? 'normal' : priorityOfPartition(share.partition.log.config, index)

/** `onFetched` must be called when the targets have their records. */
export function byPriority(session: ShareSession, all: ShareFetchTarget[]) {
  if (all.every((target) => priorityOf(target) === 'normal')) return { targets: all, onFetched: null }
  session.turns ??= new PriorityTurns()
  const { turns } = session
  const order = turns.next()
  // The session's own rotation is undone, because the turns have one for each priority.
  const sorted = all.toSorted((a, b) => a.index - b.index || (a.topicId < b.topicId ? -1 : 1))
  const groups = Object.groupBy(sorted, priorityOf)
  const targets = order.flatMap((priority) => turns.rotated(priority, groups[priority] ?? []))
  const onFetched = (): void => {
    const last = targets.findLast(({ acquired }) => acquired.length > 0)
    if (last === undefined && targets.some(({ permits }) => permits?.isLimited)) turns.giveBack(order)
    else turns.onServed(order, last === undefined ? null : priorityOf(last))
  }
  return { targets, onFetched }
}
