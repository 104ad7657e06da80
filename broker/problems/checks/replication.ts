// What replication has lost, or cannot keep up.

import { CLUSTER, check, nodeSubject, topicSubject } from '../condition.ts'
import { itsAbsentReplicas } from '../resources.ts'
import { trend } from '../trend.ts'

const MINUTE_MS = 60_000

const LOSS = { severity: 'warning', section: 'Records may be lost', hasPlainDetail: true } as const
const OUT_OF_SYNC = { severity: 'warning', section: 'Replicas are out of sync' } as const

export const replication = check({
  what: 'the replication',
  conditions: {
    unclean_election: {
      ...LOSS,
      alerts: ['MilenaUncleanElection'],
      title: 'Brokers have won an unclean election',
      meaning: 'Within the last hour, they began to lead partitions of which they may lack committed records.',
      remedy:
        "The broker's log names the partitions. Start the absent replicas with their disks, so that they set aside " +
        'what the leader lacks.',
    },
    records_set_aside: {
      ...LOSS,
      alerts: ['MilenaRecordsSetAside'],
      title: 'Committed records were removed from logs',
      meaning: 'They are set aside until the retention of their topic has passed.',
      remedy: 'Run `milena set-aside list`, save them with `milena set-aside export`, and then delete them.',
      manual: 'guides/recover.md#get-records-back',
      unit: 'offset',
      isSeenByAll: true,
    },
    stray_logs: {
      ...LOSS,
      title: 'Logs belong to no replica',
      meaning: 'They stay on disk until you delete them.',
      remedy: 'Run `milena set-aside list`, and export them before you delete them.',
      manual: 'guides/recover.md#stray-logs',
      unit: 'log',
    },
    isr_unstable: {
      ...OUT_OF_SYNC,
      alerts: ['MilenaIsrUnstable'],
      title: 'Leaders keep losing in-sync replicas',
      meaning: 'Writes with `acks=all` wait each time.',
      remedy: 'Check the follower whose `kafka_server_replicafetchermanager_maxlag` grows.',
      afterMs: 30 * MINUTE_MS,
    },
    tombstones_held_back: {
      ...OUT_OF_SYNC,
      alerts: ['MilenaTombstonesHeldBack'],
      title: 'Compaction waits for a replica',
      meaning: 'The logs keep their tombstones and grow.',
      remedy: 'Bring the replica back, or remove its node.',
      manual: 'internals/replication.md#compacted-topics',
      unit: 'replica',
      afterMs: 24 * 60 * MINUTE_MS,
      needs: [itsAbsentReplicas],
    },
    replicas_without_space: {
      severity: 'warning',
      alerts: ['MilenaNoSpaceForReplicas'],
      title: 'Replicas have no space',
      meaning: 'No node can take the new replicas, so their partitions have fewer copies than they should.',
      remedy: "Add a node, enlarge a disk or shorten a topic's retention.",
      manual: 'guides/replace.md#automatic-balancing',
    },
  },
  start({ host: { clock }, nodeId, replicas, cleaner, activeController, events }) {
    const subject = nodeSubject(nodeId)
    const detail = `on broker ${nodeId}`
    const shrinkRate = trend(clock, 10 * MINUTE_MS)
    return function* () {
      yield* events.named('unclean_election')
      for (const entry of replicas.directories.flatMap(({ setAside }) => setAside.list())) {
        const found = {
          subject: topicSubject(entry.topic),
          detail,
          // The age of a stray log is unknown if Kafka or an earlier release has renamed it.
          ...(entry.createdAtMs >= 0 && { forMs: Math.max(0, clock.now() - entry.createdAtMs) }),
        }
        const count = Math.min(entry.highWatermark, entry.endOffset) - entry.fromOffset
        if (entry.reason === 'stray') yield { ...found, name: 'stray_logs', count: 1 }
        else if (count > 0) yield { ...found, name: 'records_set_aside', count }
      }
      if (shrinkRate(replicas.isrCounts.shrinks) > 0) yield { name: 'isr_unstable', subject }
      for (const { topic } of cleaner.heldBack) {
        yield { name: 'tombstones_held_back', subject: topicSubject(topic), count: 1 }
      }
      if (activeController()?.upkeep.unplacedCount) yield { name: 'replicas_without_space', subject: CLUSTER }
    }
  },
})
