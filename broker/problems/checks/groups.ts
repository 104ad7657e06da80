// The groups and queues whose positions this broker stores: whether they advance, and whether dead letters wait.

import type { Clock } from '../../../host/host.ts'
import type { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { GROUP_TOPIC } from '../../../protocol/internal-topics.ts'
import { countOffsets } from '../../../protocol/offset-ranges.ts'
import { recentlyExpired } from '../../../protocol/share-removals.ts'
import { openRanges } from '../../coordinator/share/share-state.ts'
import { hasExpiringRecords } from '../../metadata/derived-topics.ts'
import { mirrorOf } from '../../metadata/mirrored-topics.ts'
import { groupPositions, groupRanges, sumKey } from '../../metrics/group-positions.ts'
import { lag, type Position } from '../../metrics/position.ts'
import { check, type Finding } from '../condition.ts'
import { itsMembers, itsOffsets, itsReads, writesTo } from '../resources.ts'
import type { ProblemSources } from '../sources.ts'
import { trend } from '../trend.ts'
import { UnreadRecords } from '../unread-records.ts'

const STALLED_MS = 60_000
const LARGE_LAG = 10_000
/** Lags and dead letters are growing if they have grown within this time. */
const PERIOD_MS = 300_000
/** The pause after a pass, so that 200,000 offsets are visited once a minute. */
const PAUSE_PER_POSITION_MS = 0.3

const section = 'A group falls behind'
const DEAD_LETTERS = {
  section: 'Dead letters wait',
  alerts: ['MilenaDeadLettersWaiting'],
  severity: 'warning',
  remedy:
    'Read them in the console or with `milena queues dead-letters`, fix the cause, and then resend or delete them.',
  manual: 'reference/queues.md#dead-letters',
  unit: 'dead letter',
} as const

const EXPIRY = { section: 'Messages expire', severity: 'warning', manual: 'reference/queues.md#expiry' } as const

const conditions = {
  records_deleted_unread: {
    section,
    severity: 'warning',
    title: 'Records were deleted before a group had read them',
    meaning: "The log's start has passed its offset. It is listed until an hour after the group has moved on.",
    remedy:
      'Restore the topic from a backup if the records are needed, and raise its retention or add consumers. Delete ' +
      'the group if it is no longer used.',
    unit: 'record',
    // Each node that has coordinated the group has counted them.
    isSeenByAll: true,
  },
  group_beyond_end: {
    section,
    severity: 'warning',
    title: "A group's offset is beyond the end of the log",
    meaning: 'The log has lost records, or the offset was set wrongly. The group may skip the next records.',
    remedy: 'Stop its consumers, and run `milena groups reset GROUP --to POSITION`.',
    unit: 'partition',
    afterMs: 10_000,
  },
  group_stalled: {
    section,
    alerts: ['MilenaConsumerGroupStalled'],
    severity: 'warning',
    title: 'Messages are waiting for a group',
    meaning:
      'The group has read none of its waiting messages for a minute. Locked messages and paused groups do not count.',
    remedy: 'Start or repair its consumers. Delete the group if it is no longer used.',
    unit: 'message',
    needs: [itsReads, writesTo(GROUP_TOPIC), itsOffsets, itsMembers],
  },
  group_lag_growing: {
    section,
    alerts: ['MilenaConsumerLagGrowing'],
    afterMs: 1_800_000,
    severity: 'warning',
    title: 'A group falls behind',
    meaning:
      "The group's lag is above 10,000 and has grown for half an hour. Retention may delete what it has not read.",
    remedy: 'Add consumers, and partitions if each consumer has only one.',
    unit: 'message',
    needs: [itsMembers],
  },
  messages_expiring: {
    ...EXPIRY,
    title: 'Messages will expire',
    needs: [itsReads],
    meaning: "A message has waited for a queue's group for more than half of the retention.",
    remedy:
      'Start or add workers, resume the group if it is paused, or raise the retention with ' +
      '`milena queues update QUEUE --retention TIME`.',
  },
  messages_expired: {
    ...EXPIRY,
    title: 'Messages have expired',
    meaning:
      'Their retention ended before a group acknowledged them. This is listed until 72 hours after the last one.',
    remedy: 'Send them again if they are needed, and raise the retention or add workers. Delete an unused group.',
    unit: 'message',
  },
  dead_letters_growing: {
    ...DEAD_LETTERS,
    title: 'Messages are failing',
    meaning: 'A queue has got dead letters in the last five minutes.',
  },
  dead_letters_waiting: {
    ...DEAD_LETTERS,
    title: 'Dead letters are waiting',
    meaning: 'Their jobs have failed for good, and somebody has to handle them.',
  },
} as const

type Found = Finding<keyof typeof conditions>

/** A queue's leader counts for all groups. On other topics, a group counts its loss only when it next reads. */
function expiredCountOf({ labels, offset, startOffset, batches, removals }: Position, nowMs: number): number {
  const uncounted = hasExpiringRecords(labels.topic) ? [] : openRanges({ startOffset: offset, batches }, startOffset)
  return countOffsets(uncounted) + (removals === undefined ? 0 : recentlyExpired(removals, nowMs))
}

/** One group in one topic, in one pass. */
class Standing {
  readonly labels: Position['labels']
  readonly unread: UnreadRecords
  lag = 0
  endSum = 0
  partitionCount = 0
  letterCount = 0
  expiredCount = 0
  stalledForMs = 0
  beyondCount = 0
  /** The offsets that are beyond their ends, by partition. */
  ahead: Map<number, number> | undefined
  grewAtMs = Number.NEGATIVE_INFINITY
  /** Only for a large lag. */
  growthOf: ((lag: number) => number) | undefined

  constructor(labels: Position['labels'], last: Standing | undefined) {
    this.labels = labels
    this.unread = last?.unread ?? new UnreadRecords()
  }

  add(sources: ProblemSources, position: Position, last: Standing | undefined): void {
    const { groupStalls, metadata } = sources
    const { labels, offset, endOffset } = position
    this.endSum += endOffset
    this.partitionCount++
    if (labels.type === 'share') this.expiredCount += expiredCountOf(position, sources.host.clock.now())
    this.unread.add(sources, position)
    // A mirror may copy a group's offset before the records.
    if (offset > endOffset && mirrorOf(metadata.image.configs, labels.topic) === null) {
      this.ahead = (this.ahead ?? new Map()).set(labels.partition, offset)
      // The ends are read before the offsets, so only an offset of the last pass is known to be older than the end.
      if ((last?.ahead?.get(labels.partition) ?? 0) > endOffset) this.beyondCount++
    }
    if (!groupStalls.mayHaveRecords(position)) return
    if (groupStalls.areDeadLetters(position)) this.letterCount += lag(position)
    else if (groupStalls.isMeantToRead(position)) this.lag += lag(position)
    this.stalledForMs = Math.max(this.stalledForMs, groupStalls.stalledForMs(position))
  }

  /** Takes over what the passes before have found. */
  continueFrom(last: Standing | undefined, clock: Clock): void {
    if (last === undefined) return
    const hasGrown = this.partitionCount === last.partitionCount && this.endSum > last.endSum
    this.grewAtMs = hasGrown ? clock.monotonic() : last.grewAtMs
    if (this.lag > LARGE_LAG) this.growthOf = last.growthOf ?? trend(clock, PERIOD_MS)
  }

  *findings(nowMs: number): Generator<Found> {
    const { labels, lag: count, stalledForMs, letterCount, beyondCount } = this
    const of = { subject: { type: 'group', id: labels.consumergroup }, topic: labels.topic } as const
    if (this.expiredCount > 0) yield { name: 'messages_expired', ...of, count: this.expiredCount }
    if (beyondCount > 0) yield { name: 'group_beyond_end', ...of, count: beyondCount }
    if (stalledForMs >= STALLED_MS) yield { name: 'group_stalled', ...of, count, forMs: stalledForMs }
    else if ((this.growthOf?.(count) ?? 0) > 0) yield { name: 'group_lag_growing', ...of, count }
    const name = nowMs - this.grewAtMs < PERIOD_MS ? 'dead_letters_growing' : 'dead_letters_waiting'
    if (letterCount > 0) yield { name, ...of, count: letterCount }
  }
}

export const groups = check({
  what: 'the groups and queues',
  conditions,
  start(sources, budget) {
    const { clock } = sources.host
    let last = new Map<string, Standing>()
    let found: Found[] = []
    let dueMs = Number.NEGATIVE_INFINITY
    return async () => {
      if (clock.monotonic() < dueMs) return found
      const standings = await standingsOf(sources, budget, last)
      const nowMs = clock.monotonic()
      found = []
      dueMs = nowMs
      await budget.forEach(standings, ([key, standing]) => {
        standing.continueFrom(last.get(key), clock)
        standing.unread.remember(sources, standing.labels)
        found.push(...standing.findings(nowMs))
        dueMs += standing.partitionCount * PAUSE_PER_POSITION_MS
      })
      last = standings
      for (const { groupId: id, topic } of sources.expiryWatch.atRisk) {
        found.push({ name: 'messages_expiring', subject: { type: 'group', id }, topic })
      }
      found.push(...sources.events.named('records_deleted_unread'))
      return found
    }
  },
})

async function standingsOf(sources: ProblemSources, budget: TimeBudget, last: ReadonlyMap<string, Standing>) {
  const ranges = await groupRanges(sources)
  sources.groupStalls.observe(groupPositions(sources, ranges))
  const standings = new Map<string, Standing>()
  await budget.forEach(groupPositions(sources, ranges), (position) => {
    if (!position.isSubscribed) return
    const key = sumKey(position.labels)
    const earlier = last.get(key)
    standings.getOrInsertComputed(key, () => new Standing(position.labels, earlier)).add(sources, position, earlier)
  })
  return standings
}
