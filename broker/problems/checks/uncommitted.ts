// Consumer groups whose members commit nothing in partitions that have records. The check of the groups cannot see
// them, because it follows the committed offsets.

import type { Group } from '../../coordinator/group/model/group.ts'
import type { TopicOffsets } from '../../coordinator/group/model/offset-store.ts'
import { fetchRanges, type LogRanges, machinesOf, sumKey } from '../../metrics/group-positions.ts'
import { check, type Finding } from '../condition.ts'
import { itsOffsets, itsReads } from '../resources.ts'
import type { ProblemSources } from '../sources.ts'

const WAITING_MS = 60_000
/** A consumer that fails at its first record leaves its group empty until it has been started again. */
const ABSENCE_MS = 60_000
/** The pause after a pass, so that 20,000 partitions without a commit are asked for once a minute. */
const PAUSE_PER_PARTITION_MS = 3
/** Kafka's console consumer names a group so if it is given none, and then never commits. */
const CONSOLE_GROUP = /^console-consumer-\d+$/

/** The partitions of one topic in which a group with members has no offset. */
interface Uncommitted {
  readonly group: Group
  readonly topic: string
  readonly indexes: readonly number[]
  /** Whether the group has committed in any other partition. */
  readonly hasCommitted: boolean
}

interface Watch {
  /** The end offsets at the first sight, by partition. */
  readonly firstEnds: Map<number, number>
  /** Since when records have waited, by partition. */
  waitingSinceMs: Map<number, number>
  seenAtMs: number
}

export const uncommitted = check({
  what: 'the groups without offsets',
  conditions: {
    group_not_committing: {
      section: 'A group falls behind',
      severity: 'warning',
      title: 'A group has members, but commits nothing',
      meaning:
        "Messages have waited for a minute in partitions in which it has no offset. The group's lag does not count " +
        'those messages.',
      remedy:
        'Look for a consumer that hangs or fails at its first message. If the consumers work, let them commit ' +
        'offsets. A new group that begins at the end is listed until its first commit.',
      unit: 'message',
      needs: [itsReads, itsOffsets],
    },
  },
  start(sources, budget) {
    const { clock } = sources.host
    const watches = new Map<string, Watch>()
    let found: Finding<'group_not_committing'>[] = []
    let dueMs = Number.NEGATIVE_INFINITY
    return async () => {
      if (clock.monotonic() < dueMs) return found
      const all: Uncommitted[] = []
      for (const { groups, offsets } of machinesOf(sources.groups)) {
        await budget.forEach(groups.values(), (group) => {
          if (isConsuming(group)) all.push(...uncommittedOf(sources, group, offsets.of(group.groupId)))
        })
      }
      const partitions = all.flatMap(({ topic, indexes }) => indexes.map((index) => ({ topic, index })))
      const ranges = await fetchRanges(sources, partitions)
      const nowMs = clock.monotonic()
      found = []
      await budget.forEach(all, (one) => {
        const { group, topic } = one
        const key = sumKey({ consumergroup: group.groupId, type: group.type, topic })
        const watch = watches.get(key) ?? { firstEnds: new Map(), waitingSinceMs: new Map(), seenAtMs: nowMs }
        watches.set(key, watch)
        const { count, forMs } = update(watch, one, ranges, nowMs)
        const subject = { type: 'group', id: group.groupId } as const
        if (count > 0) found.push({ name: 'group_not_committing', subject, topic, count, forMs })
      })
      for (const [key, { seenAtMs }] of watches) if (nowMs - seenAtMs > ABSENCE_MS) watches.delete(key)
      dueMs = nowMs + partitions.length * PAUSE_PER_PARTITION_MS
      return found
    }
  },
})

const isConsuming = ({ members, type, groupId }: Group): boolean =>
  members.size > 0 && type !== 'share' && !CONSOLE_GROUP.test(groupId)

function* uncommittedOf({ metadata }: ProblemSources, group: Group, offsets: TopicOffsets): Generator<Uncommitted> {
  for (const topic of group.topicsRead()) {
    const partitions = metadata.image.topics.byName(topic)?.partitions ?? []
    const committed = offsets.get(topic)
    if ((committed?.size ?? 0) >= partitions.length) continue
    const indexes = [...partitions.keys()].filter((index) => !committed?.has(index))
    yield { group, topic, indexes, hasCommitted: offsets.size > 0 }
  }
}

/** Returns the records of the partitions in which some have waited for too long, and the longest wait. */
function update(watch: Watch, { topic, indexes, hasCommitted }: Uncommitted, ranges: LogRanges, nowMs: number) {
  const waitingSinceMs = new Map<number, number>()
  const overdue = { count: 0, forMs: 0 }
  for (const index of indexes) {
    const [startOffset, endOffset] = [ranges.startOffsetOf(topic, index), ranges.endOffsetOf(topic, index)]
    if (startOffset === undefined || endOffset === undefined) continue
    if (!watch.firstEnds.has(index)) watch.firstEnds.set(index, endOffset)
    // A group that commits elsewhere works, so it has begun at the end here, and is not meant to read older records.
    const count = endOffset - Math.max(startOffset, hasCommitted ? watch.firstEnds.get(index)! : 0)
    if (count <= 0) continue
    const sinceMs = watch.waitingSinceMs.get(index) ?? nowMs
    waitingSinceMs.set(index, sinceMs)
    if (nowMs - sinceMs < WAITING_MS) continue
    overdue.count += count
    overdue.forMs = Math.max(overdue.forMs, nowMs - sinceMs)
  }
  watch.waitingSinceMs = waitingSinceMs
  watch.seenAtMs = nowMs
  return overdue
}
