// Mirrors that do not copy, or whose copies lack records. Only the catalog's leader has their statuses.

import type { MirroredPartitionStatus, MirrorFinding, MirrorState } from '../../../protocol/mirrors.ts'
import { type Condition, check, type Finding } from '../condition.ts'
import { itsWrites } from '../resources.ts'

const NOT_COPYING = { severity: 'warning', section: 'A mirror does not copy' } as const
/** A copy often waits for a moment, such as for a new leader, a connection or its keys. */
const PASSING_WAIT_MS = 10_000
/** A pause is the operator's wish, until it has lasted so long that it may have been forgotten. */
const FORGOTTEN_PAUSE_MS = 86_400_000
const MISSED = { severity: 'warning', section: 'A mirror has missed records' } as const

const conditions = {
  mirror_failed: {
    ...NOT_COPYING,
    severity: 'critical',
    alerts: ['MilenaMirrorFailed'],
    title: 'Mirrored partitions have failed',
    meaning: "The source's log differs from the copy, is damaged, or has been deleted. The copy is kept.",
    remedy:
      'This may be the only copy that is left. Repair the source, or keep what has arrived with ' +
      '`milena mirrors promote NAME --force --topics TOPICS`.',
    unit: 'partition',
  },
  mirror_source_unreachable: {
    ...NOT_COPYING,
    alerts: ['MilenaMirrorSourceUnreachable'],
    title: 'Mirrors cannot read their sources',
    meaning: 'The copies fall behind.',
    remedy: 'Check the network, or renew the login with `milena mirrors alter NAME --source-config FILE`.',
    afterMs: PASSING_WAIT_MS,
    isObservation: true,
  },
  mirror_stalled: {
    ...NOT_COPYING,
    alerts: ['MilenaMirrorStalled'],
    title: 'Mirrored partitions copy nothing',
    meaning: 'A leader is missing on either side, or the copy cannot be written. The mirror keeps trying.',
    remedy: 'Remove the cause that `milena mirrors describe NAME` names.',
    unit: 'partition',
    afterMs: PASSING_WAIT_MS,
    needs: [itsWrites],
  },
  mirror_incomplete: {
    ...NOT_COPYING,
    alerts: ['MilenaMirrorIncomplete'],
    title: 'Mirrors leave out topics, groups or ACLs',
    meaning: "Usually a topic's name is taken here, or a right is missing at the source.",
    remedy:
      'Correct that, or exclude the topic with `milena mirrors alter NAME --exclude TOPICS`. ' +
      'That replaces the list, so also name the topics that are excluded already.',
  },
  mirror_differs: {
    ...NOT_COPYING,
    title: 'Copies differ from their sources',
    meaning: 'Some settings, offsets or rights could not be copied as they are.',
    remedy: 'Read the warnings of `milena mirrors describe NAME` before you promote the mirror.',
  },
  mirror_paused: {
    ...NOT_COPYING,
    title: 'Mirrors have been paused for a day',
    meaning: 'They miss the records that expire at the source meanwhile.',
    remedy: 'Run `milena mirrors resume NAME`, or delete the mirror if it is no longer needed.',
    afterMs: FORGOTTEN_PAUSE_MS,
  },
  mirror_promotion_stopped: {
    severity: 'warning',
    title: 'A promotion has stopped',
    meaning: 'The copy of a topic or a group may be wrong, so the affected topics take no writes yet.',
    remedy: 'Remove or accept the obstacles that `milena mirrors describe NAME` lists.',
    manual: 'guides/mirrors.md#when-a-promotion-stops',
  },
  mirror_records_lost: {
    ...MISSED,
    alerts: ['MilenaMirrorRecordsLost'],
    title: 'Sources have deleted records before they were copied',
    meaning: 'The mirror goes on after the gap.',
    remedy: "Raise the mirror's throttle, or the source's retention.",
    unit: 'offset',
  },
  mirror_tombstones_missed: {
    ...MISSED,
    alerts: ['MilenaMirrorTombstonesMissed'],
    title: 'Copies may hold deleted keys',
    meaning:
      'The mirror was more than `delete.retention.ms` behind, so the source may have removed tombstones before they ' +
      'were copied. The copies may also hold aborted records.',
    remedy: '`milena mirrors describe NAME` says what to do before you promote the topic.',
    unit: 'partition',
  },
  mirror_late_records: {
    severity: 'critical',
    alerts: ['MilenaMirrorLateRecords'],
    title: 'A producer still writes to the source',
    meaning:
      'A producer has written to the source since the promotion, and nothing copies those records. A forced ' +
      'promotion leaves such records behind too.',
    remedy:
      'Move the producer to this cluster. `milena mirrors describe NAME` shows as `CUT` the first offset that was ' +
      'not copied. Send the records from that offset on again, and then delete the mirror.',
    unit: 'offset',
  },
} satisfies Record<string, Condition>

type Found = Finding<keyof typeof conditions>
type Fault = Omit<Found, 'subject'>

export const mirrors = check({
  what: 'the mirrors',
  conditions,
  start: (sources, budget) => async () => {
    const found: Found[] = []
    for (const status of sources.mirrors.loaded?.supervisors.lastStatuses ?? []) {
      const { name: id, isPaused, obstacles = [], findings, topics } = status
      const subject = { type: 'mirror', id } as const
      if (isPaused) found.push({ name: 'mirror_paused', subject })
      if (obstacles.length > 0) found.push({ name: 'mirror_promotion_stopped', subject })
      for (const finding of findings) if (finding.level !== 'note') found.push({ ...ofMirror(finding), subject })
      for (const { name: topic, state, partitions } of topics) {
        await budget.forEach(partitions, (partition) => {
          for (const fault of ofPartition(partition, state)) found.push({ ...fault, subject, topic })
        })
      }
    }
    return found
  },
})

function ofMirror({ level, subject, message }: MirrorFinding): Fault {
  if (subject === 'source' && level === 'error') return { name: 'mirror_source_unreachable', detail: message }
  const name = level === 'error' ? 'mirror_incomplete' : 'mirror_differs'
  const topic = /^topic (.+)/.exec(subject)?.[1]
  return topic === undefined ? { name, detail: `${subject}: ${message}` } : { name, topic, detail: message }
}

function* ofPartition(partition: MirroredPartitionStatus, state: MirrorState): Generator<Fault> {
  const { problem, isFailed, lostCount, mayLackTombstones, lateCount } = partition
  if (isFailed) yield { name: 'mirror_failed', count: 1, detail: problem ?? '' }
  else if (problem !== null && state !== 'paused') yield { name: 'mirror_stalled', count: 1, detail: problem }
  if (lostCount > 0) yield { name: 'mirror_records_lost', count: lostCount }
  if (mayLackTombstones) yield { name: 'mirror_tombstones_missed', count: 1 }
  if (lateCount > 0) yield { name: 'mirror_late_records', count: lateCount }
}
