// The progress of each task's state as the members report it. An offset or an end offset is the sum over the task's
// changelogs. The reports are kept only in memory. Source: MemberTaskOffsets of Apache Kafka.

import { heapSizeOf } from '../../../../host/memory/heap-size.ts'
import type { RequestOf } from '../../../../protocol/apis.ts'
import type { Group } from '../model/group.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import { inOrder } from './tasks.ts'

type Reported = RequestOf<'StreamsGroupHeartbeat'>['taskOffsets']

/** Offsets by subtopology id and partition. */
type Offsets = ReadonlyMap<string, ReadonlyMap<number, bigint>>

export interface TaskOffsets {
  readonly offsets: Offsets
  readonly endOffsets: Offsets
}

export const NO_OFFSETS: TaskOffsets = { offsets: new Map(), endOffsets: new Map() }

/** A list that is null keeps its earlier values. Returns an error message if a list is invalid. */
export function reportOffsets(before: TaskOffsets, offsets: Reported, endOffsets: Reported): TaskOffsets | string {
  const reported = offsets === null ? before.offsets : toOffsets(offsets)
  if (typeof reported === 'string') return reported
  const reportedEnds = endOffsets === null ? before.endOffsets : toOffsets(endOffsets)
  if (typeof reportedEnds === 'string') return reportedEnds
  return { offsets: reported, endOffsets: reportedEnds }
}

/** null forgets the member's report. */
export function keepOffsets(
  { sizes }: GroupMachine,
  group: Group & { readonly taskOffsets: Map<string, TaskOffsets> },
  memberId: string,
  offsets: TaskOffsets | null,
): void {
  if (offsets === null) group.taskOffsets.delete(memberId)
  else group.taskOffsets.set(memberId, offsets)
  sizes.setUnlogged(group, `offsets ${memberId}`, heapSizeOf(offsets))
}

/** Limits the memory that a member's report takes. The limit is far above the task count of a real application. */
const MAX_REPORTED = 100_000

function toOffsets(reported: NonNullable<Reported>): Offsets | string {
  if (reported.length > MAX_REPORTED) return `Task offsets of more than ${MAX_REPORTED} tasks are reported.`
  const offsets = new Map<string, Map<number, bigint>>()
  for (const { subtopologyId, partition, offset } of reported) {
    const ofSubtopology = offsets.get(subtopologyId) ?? new Map<number, bigint>()
    if (ofSubtopology.has(partition)) {
      return `Task offsets contain a duplicate entry for subtopology ${subtopologyId} and partition ${partition}.`
    }
    offsets.set(subtopologyId, ofSubtopology.set(partition, offset))
  }
  return offsets
}

export function listOffsets(offsets: Offsets): { subtopologyId: string; partition: number; offset: bigint }[] {
  return inOrder(offsets).flatMap(([subtopologyId, ofSubtopology]) =>
    [...ofSubtopology].sort(([a], [b]) => a - b).map(([partition, offset]) => ({ subtopologyId, partition, offset })),
  )
}
