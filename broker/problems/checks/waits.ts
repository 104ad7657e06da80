// Work that has begun and does not advance, with what it waits for.

import { HOLD_REASONS, type HoldReason } from '../../../protocol/messages/cluster/describe-holds.ts'
import { type Hold, holdsOfCompacted } from '../../../storage/log/removal/holds.ts'
import { failedDirectoryOf, finalReplicas, isReassigning } from '../../controller/balance/assignments.ts'
import { faultTextsOf } from '../../metadata/broker-health.ts'
import type { MetadataImage, PartitionImage } from '../../metadata/image.ts'
import type { Partition } from '../../replication/partition.ts'
import { check, type Finding, topicSubject } from '../condition.ts'
import { Progress } from '../progress.ts'
import { anyBucket, itsAbsentReplicas, itsBucket, itsDisks, itsReads, itsWrites, namedBrokers } from '../resources.ts'

/** A copy that has not come closer to its source for this long will not end by itself. */
const STUCK_MS = 60_000
/** The default of transaction.max.timeout.ms. */
const HELD_MS = 900_000
/** The replicas take turns, so that an idle node's work does not grow with their number. */
const REPLICAS_PER_RUN = 100
/** The other holds are normal, expire by themselves, or have conditions of their own. */
const WATCHED_HOLDS: readonly HoldReason[] = ['backup', 'dead-letters', 'view', 'transaction']

const section = 'Work does not advance'

export const reassignments = check({
  what: 'the reassignments',
  conditions: {
    reassignment_waiting: {
      section,
      hasPlainDetail: true,
      severity: 'warning',
      title: 'A reassignment waits for a broker',
      meaning: 'A drain, a rebalance or a rebuild cannot end until that broker is in sync. The old replicas stay.',
      remedy:
        'Start or repair the broker. If the throttle is too low, run `milena cluster reassignments --throttle RATE`. ' +
        'To do without the broker, run `milena cluster cancel`, and start again with `--exclude`.',
      unit: 'partition',
      afterMs: 5000,
      needs: [namedBrokers],
    },
  },
  start({ host, nodeId, metadata, replicas }, budget) {
    const progress = new Progress(host.clock)
    let topicsAtRest: MetadataImage['topics'] | undefined
    return async () => {
      const { image } = metadata
      if (topicsAtRest === image.topics) return []
      topicsAtRest = image.topics
      const found: Finding<'reassignment_waiting'>[] = []
      // Copies share a throttle and take turns, so only their sum shows whether a broker catches up.
      const copies: { brokerId: number; topic: string; index: number; lag: number }[] = []
      const report = (topic: string, brokerId: number, detail: string): void => {
        const part = `broker ${brokerId}`
        found.push({ name: 'reassignment_waiting', subject: topicSubject(topic), part, count: 1, detail })
      }
      await budget.forEach(image.topics.values(), ({ name: topic, partitions }) => {
        for (const [index, state] of partitions.entries()) {
          if (state.leader !== nodeId || !isReassigning(state)) continue
          topicsAtRest = undefined
          const partition = replicas.partition(topic, index)
          for (const brokerId of finalReplicas(state).filter((id) => !state.isr.includes(id))) {
            const obstacle = obstacleAt(image, state, brokerId)
            const follower = partition?.leader?.isr.follower(brokerId)
            if (obstacle !== null) report(topic, brokerId, obstacle)
            else if (follower)
              copies.push({ brokerId, topic, index, lag: partition!.log.logEndOffset - follower.endOffset })
          }
        }
      })
      for (const [brokerId, own] of Map.groupBy(copies, ({ brokerId }) => brokerId)) {
        const lag = own.reduce((sum, one) => sum + one.lag, 0)
        if (progress.stuckForMs(`${brokerId}/${own.length}`, lag) < STUCK_MS) continue
        for (const copy of own) {
          const limit = replicas.leaderThrottle.saturatedLimit(copy, brokerId)
          const reason = `the throttle is too low${limit === null ? ', or it cannot fetch' : `: ${limit}`}`
          report(copy.topic, brokerId, `it does not catch up with broker ${nodeId}: ${reason}`)
        }
      }
      progress.endRound()
      return found
    }
  },
})

function obstacleAt(image: MetadataImage, partition: PartitionImage, brokerId: number): string | null {
  const broker = image.brokers.get(brokerId)
  if (broker === undefined) return 'it is not registered'
  if (broker.fenced) return 'it is down'
  if (broker.inControlledShutdown) return 'it is stopping'
  if (failedDirectoryOf(image, partition, brokerId) !== null) return 'its log directory is offline'
  return faultTextsOf(broker).join(', and ') || null
}

export const copies = check({
  what: 'the restores and the moves between disks',
  conditions: {
    restore_waiting: {
      section,
      severity: 'critical',
      title: 'The restore of a topic waits',
      meaning: 'The topic is not served until it is downloaded, and refuses `acks=all` until it has enough replicas.',
      remedy: 'Start or add the nodes that the restore waits for, or remove the cause that its error message names.',
      manual: 'guides/restore.md#3-wait-for-the-download',
      afterMs: 20_000,
      breaks: [itsReads, itsWrites],
      needs: [itsBucket, itsAbsentReplicas],
    },
    move_waiting: {
      section,
      severity: 'warning',
      title: 'A move between disks does not catch up',
      meaning: 'The log takes space on both disks, and is not compacted.',
      remedy: 'Raise `replica.alter.log.dirs.io.max.bytes.per.second` above the rate of the producers.',
      unit: 'partition',
    },
    move_failed: {
      section,
      hasPlainDetail: true,
      severity: 'warning',
      title: 'A move between disks has failed',
      meaning: 'The log stays on its old disk, and the broker does not try again.',
      remedy:
        'Remove the cause that the error message names, and request the move again. To give the move up, request a ' +
        'move to the directory that already has the log.',
      unit: 'partition',
      needs: [itsDisks],
    },
  },
  start({ host, nodeId, replicas, tiering }) {
    const progress = new Progress(host.clock)
    return function* () {
      for (const { name, problem } of tiering?.restores?.unfinished() ?? []) {
        if (problem !== null) yield { name: 'restore_waiting', subject: topicSubject(name), detail: problem }
      }
      const ofTopic = (topic: string) => ({ subject: topicSubject(topic), part: `broker ${nodeId}`, count: 1 })
      for (const [{ topic }, detail] of replicas.placement.moves.failures) {
        yield { name: 'move_failed', ...ofTopic(topic), detail }
      }
      const moves = [...replicas.placement.moves.values()]
      const lag = moves.reduce((sum, { offsetLag }) => sum + offsetLag, 0)
      const forMs = progress.stuckForMs(String(moves.length), lag)
      progress.endRound()
      for (const { partition } of forMs < STUCK_MS ? [] : moves) {
        yield { name: 'move_waiting', ...ofTopic(partition.topic), forMs }
      }
    }
  },
})

export const holds = check({
  what: 'the holds on logs',
  conditions: {
    log_held: {
      section,
      severity: 'warning',
      title: 'Retention or compaction has waited for 15 minutes',
      meaning: "The replicas keep records beyond the topic's settings, so their disks can fill.",
      remedy: '`milena topics describe TOPIC` shows each hold, and what ends it.',
      unit: 'replica',
      needs: [anyBucket],
    },
  },
  start({ host: { clock }, replicas }, budget) {
    const progress = new Progress(clock)
    const watched = new Set<Partition>()
    let cursor = replicas.partitions()[Symbol.iterator]()
    return async () => {
      for (let count = 0; count < REPLICAS_PER_RUN; count++) {
        const next = cursor.next()
        if (next.done) {
          cursor = replicas.partitions()[Symbol.iterator]()
          break
        }
        watched.add(next.value)
      }
      const found: Finding<'log_held'>[] = []
      await budget.forEach(watched, (partition) => {
        const { topic, index } = partition
        const held = holdsOn(partition)
        if (held.length === 0) watched.delete(partition)
        for (const { reason, compaction: offset } of held) {
          const forMs = progress.stuckForMs(`${topic}/${index}/${reason}/${offset}`, 0)
          const part = `until ${HOLD_REASONS[reason]}`
          if (forMs >= HELD_MS) found.push({ name: 'log_held', subject: topicSubject(topic), part, count: 1, forMs })
        }
      })
      progress.endRound()
      return found
    }
  },
})

function holdsOn({ log, isLeader, isClosed }: Partition): Hold[] {
  if (isClosed || log.isOffline || log.earliestOffset >= log.logEndOffset) return []
  const all = isLeader && log.config.cleanupPolicy.includes('compact') ? holdsOfCompacted(log) : log.holds
  return all.filter(
    ({ reason, compaction = Infinity }) => compaction < log.logEndOffset && WATCHED_HOLDS.includes(reason),
  )
}
