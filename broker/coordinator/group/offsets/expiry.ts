// Expires offsets, and deletes empty groups that have none left (KIP-211). The offsets of subscribed topics do not
// expire while the group has members. In an empty classic group, retention counts from when the last member left, or
// from a later commit. In the other groups it counts from each commit, as in Kafka. An explicit expiry time
// (OffsetCommit v2 to v4) replaces the retention. A share group never expires, because its progress is not stored in
// these offsets.

import { earliestTime } from '../../../../host/earliest-time.ts'
import { scheduleSweep } from '../../runtime/sweep.ts'
import type { Group } from '../model/group.ts'
import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import { type GroupRecord, offsetTombstone } from '../model/group-records.ts'
import type { CommittedOffset } from '../model/offset-store.ts'

export function scheduleExpiry(machine: GroupMachine): void {
  scheduleSweep(machine, {
    name: 'expiring offsets',
    delayMs: machine.config.get('offsets.retention.check.interval.ms'),
    items: machine.groups,
    check: (groups) => expire(machine, groups),
    onEnd: () => scheduleExpiry(machine),
  })
}

export function expire(machine: GroupMachine, groups: Iterable<Group>): GroupOutcome {
  const records: GroupRecord[] = []
  const deleted: Group[] = []
  for (const group of groups) {
    const left = expireOffsets(machine, group, records)
    if (left > 0 || machine.offsets.hasOpenTransaction(group.groupId)) continue
    if (!group.isEmpty || !group.shouldExpire) continue
    records.push(...group.tombstones())
    deleted.push(group)
  }
  if (records.length > 0) {
    machine.host.logger.info('group: expired', { records: records.length, groups: deleted.length })
  }
  return {
    records,
    inPieces: true,
    applied: () => {
      for (const group of deleted) machine.forgetTimers(group)
    },
    // If the log refuses the tombstones, the next check finds the same offsets again.
    refused: () => {},
  }
}

/** Adds the tombstones of expired offsets to `records`, and returns how many offsets the group has left. */
function expireOffsets(machine: GroupMachine, group: Group, records: GroupRecord[]): number {
  const { groupId } = group
  let left = 0
  for (const [topic, partitions] of machine.offsets.of(groupId)) {
    for (const [partition, offset] of partitions) {
      const since = group.retainedSince(topic, offset)
      if (
        since !== null &&
        isExpired(machine, offset, since) &&
        !machine.offsets.isUnstable(groupId, topic, partition)
      ) {
        records.push(offsetTombstone(groupId, topic, partition))
      } else {
        left++
      }
    }
  }
  return left
}

function isExpired(machine: GroupMachine, offset: CommittedOffset, since: number): boolean {
  const now = earliestTime(machine.host.clock)
  if (offset.expireTimestamp !== -1n) return BigInt(now) >= offset.expireTimestamp
  return now - since >= machine.config.get('offsets.retention.minutes') * 60_000
}
