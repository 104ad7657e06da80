// Marks the positions that a mirror has copied, to tell them from those that this cluster's clients have written. A
// mirror updates only marked positions, so a restore point keeps the marks.

import type { GroupMachine } from './model/group-machine.ts'
import type { GroupRecord } from './model/group-records.ts'
import type { CommittedOffset } from './model/offset-store.ts'
import { shareGroup } from './share/share-group.ts'
import { groupEpochRecord } from './share/share-records.ts'

/** Kafka skips the tagged fields that it does not know, and counts its own from 0. */
const COPY_MARK = { tag: 10_000, bytes: Uint8Array.of(1) }
/** A copied share group has this as its metadata hash. A join or a reset raises the epoch, which voids the mark. */
const shareMark = (groupEpoch: number): bigint => 0x4d69_7231_0000_0000n + BigInt(groupEpoch)

export const isCopiedOffset = ({ unknownTaggedFields }: CommittedOffset): boolean =>
  unknownTaggedFields?.some(({ tag }) => tag === COPY_MARK.tag) === true

export function isCopiedShareGroup(machine: GroupMachine, groupId: string): boolean {
  const group = shareGroup(machine, groupId)
  return group !== undefined && group.metadataHash === shareMark(group.groupEpoch)
}

export function copiedOffsetRecord(
  key: { readonly groupId: string; readonly topic: string; readonly partition: number },
  { offset, metadata, topicId }: Pick<CommittedOffset, 'offset' | 'metadata' | 'topicId'>,
  nowMs: number,
): GroupRecord {
  const stamp = { leaderEpoch: -1, commitTimestamp: BigInt(nowMs), expireTimestamp: -1n }
  return { kind: 'offset', ...key, value: { offset, metadata, topicId, ...stamp, unknownTaggedFields: [COPY_MARK] } }
}

export const copiedShareGroupRecord = (groupId: string, groupEpoch: number): GroupRecord =>
  groupEpochRecord(groupId, groupEpoch, shareMark(groupEpoch))
