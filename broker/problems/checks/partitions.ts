// Partitions that are not served, or that lack replicas. A topic is looked at after a change of its partitions, and
// then for as long as something is wrong with it, so a healthy cluster at rest costs nothing.

import { brokersText } from '../../../protocol/problem-entries.ts'
import { awaitsReplicas } from '../../controller/balance/restored-replicas.ts'
import type { TopicImage } from '../../metadata/image.ts'
import { downloadOf, isUnconfirmed, settledReplicas } from '../../metadata/restore-progress.ts'
import type { Wait } from '../../replication/elections/election.ts'
import type { Partition } from '../../replication/partition.ts'
import { withBackupAdvice } from '../backup-advice.ts'
import { type Condition, check, type Finding, topicSubject } from '../condition.ts'
import {
  absentReplicasOf,
  itsAbsentReplicas,
  itsBucket,
  itsCatchUp,
  itsDisks,
  itsLeadersAloneInIsr,
  itsLogFiles,
  itsReads,
  itsWrites,
  namedBrokers,
  theBackup,
} from '../resources.ts'
import type { ProblemSources } from '../sources.ts'

/** The detail counts too, because the metadata of a collector that is cut off is out of date. */
const REPLICAS = [itsAbsentReplicas, namedBrokers]

const UNAVAILABLE = {
  severity: 'critical',
  section: 'Partitions are unavailable',
  alerts: ['MilenaPartitionsOffline'],
  unit: 'partition',
  hasPlainDetail: true,
  breaks: [itsReads, itsWrites, theBackup],
  needs: REPLICAS,
} as const

const END_WAIT = {
  remedy:
    'Start the brokers that hold their replicas. `milena cluster elect --unclean --dry-run` names them, and says ' +
    'what would be lost without them.',
  manual: 'guides/recover.md#end-the-wait',
}

const conditions = {
  offline_partitions: {
    ...UNAVAILABLE,
    ...END_WAIT,
    title: 'Partitions have no leader',
    meaning: 'They cannot be read or written.',
    isSeenByAll: true,
  },
  partitions_waiting: {
    ...UNAVAILABLE,
    ...END_WAIT,
    alerts: ['MilenaPartitionsWaiting'],
    title: 'Partitions wait for another replica',
    meaning: 'Their elected replica may lack records, so it does not serve them yet.',
  },
  partitions_missing: {
    ...UNAVAILABLE,
    title: 'Partitions wait because a disk or folder is missing',
    meaning: 'Their logs are gone, and no other replica leads them.',
    remedy: 'Mount the disk and restart the node. If it is lost, run `milena cluster elect --unclean`.',
    manual: 'guides/recover.md#end-the-wait',
    needs: [itsDisks],
  },
  partitions_copying: {
    ...UNAVAILABLE,
    title: 'Partitions wait for a copy',
    meaning: 'Their elected replica copies the records that it lacks before it serves them.',
    remedy: "This ends by itself, provided that the broker's disk has space for the copy.",
    needs: [itsDisks],
  },
  partitions_unserved: {
    ...UNAVAILABLE,
    title: 'Leaders do not serve their partitions',
    meaning: 'The log cannot be opened, or waits for the bucket.',
    remedy: "Read the leader's log, and repair its disk or its access to the bucket.",
    // A new leader of a tiered partition first reads its manifest.
    afterMs: 5000,
    needs: [itsDisks, itsLogFiles, itsBucket],
  },
  below_min_isr: {
    ...UNAVAILABLE,
    alerts: ['MilenaPartitionsBelowMinIsr'],
    title: 'Partitions refuse writes',
    meaning: 'They have too few in-sync replicas for `acks=all`.',
    remedy:
      'Start the nodes that `milena topics describe TOPIC` names, or free their disks. Lowering ' +
      '`min.insync.replicas` restores writes sooner, but keeps new records on fewer disks.',
    breaks: [itsWrites],
    needs: [...REPLICAS, itsLeadersAloneInIsr, itsCatchUp],
  },
  under_replicated: {
    severity: 'warning',
    section: 'Replicas are out of sync',
    alerts: ['MilenaPartitionsUnderReplicated'],
    title: 'Partitions are under-replicated',
    meaning: 'Some replicas are down or behind their leader.',
    remedy:
      'If no broker is down, check the disk, network and load of those that `milena topics describe TOPIC` names.',
    unit: 'partition',
    isSeenByAll: true,
    hasPlainDetail: true,
    needs: [...REPLICAS, itsLeadersAloneInIsr, itsCatchUp],
  },
  replicas_throttled: {
    severity: 'warning',
    section: 'Replicas are out of sync',
    title: 'A throttle keeps replicas out of sync',
    meaning: 'It also applies to replicas that catch up after a restart. A reassignment may have left it behind.',
    remedy:
      'If no reassignment of the topic is running, run `milena configs unset --topic TOPIC ' +
      'leader.replication.throttled.replicas follower.replication.throttled.replicas`. Otherwise raise the rate with ' +
      '`milena cluster reassignments --throttle RATE`.',
    afterMs: 20_000,
    hasPlainDetail: true,
    breaks: [itsCatchUp],
  },
} satisfies Record<string, Condition>

type Name = keyof typeof conditions
type Waits = ReadonlyMap<Partition | undefined, Wait>

export const partitions = check({
  what: 'the partitions',
  conditions,
  start(sources, budget) {
    const { metadata, replicas } = sources
    /** By topic id, the number of its last change. Before the first run, null stands for all topics. */
    let suspects: Map<string, number> | null = null
    let changeCount = 0
    metadata.subscribe((_, delta) => {
      for (const id of delta.changedPartitions.keys()) suspects?.set(id, ++changeCount)
    })
    // A leader also resigns without a change of the metadata, when its disk fails.
    replicas.onLeaderChange((name, _, isLeader) => {
      const topic = isLeader ? undefined : metadata.image.topics.byName(name)
      if (topic !== undefined) suspects?.set(topic.id, ++changeCount)
    })
    return async () => {
      suspects ??= new Map(Array.from(metadata.image.topics.values(), ({ id }) => [id, 0]))
      const waits: Waits = new Map(replicas.recovery.waits().map((wait) => [wait.partition, wait]))
      const findings: Finding<Name>[] = []
      for (const [id, change] of [...suspects]) {
        const topic = metadata.image.topics.byId(id)
        if (topic === undefined) {
          suspects.delete(id)
          continue
        }
        const subject = topicSubject(topic.name)
        const countBefore = findings.length
        let absence: string | undefined
        await budget.forEach(topic.partitions.keys(), (index) => {
          for (const fault of faultsOf(sources, waits, topic, index)) {
            absence ??= absenceIn(topic)
            findings.push({ detail: absence, ...fault, subject, count: 1 })
          }
          findings.push(...throttlesOf(sources, topic, index))
        })
        // The end of a restore can reveal a fault without a change of any partition.
        const isSound = findings.length === countBefore && !isUnconfirmed(metadata.image.configs)
        if (isSound && suspects.get(id) === change) suspects.delete(id)
      }
      return await withBackupAdvice(sources, findings, [
        'offline_partitions',
        'partitions_waiting',
        'partitions_missing',
      ])
    }
  },
})

function absenceIn(topic: TopicImage): string {
  const ids = absentReplicasOf(topic)
  return ids.length === 0 ? '' : `waiting for ${brokersText(ids)}`
}

/** The leader and the follower each know their own throttle. A replica that is being added is meant to be throttled. */
function* throttlesOf(
  { nodeId, replicas: local, metadata }: ProblemSources,
  topic: TopicImage,
  index: number,
): Generator<Finding<Name>> {
  const { leader, isr, replicas, addingReplicas } = topic.partitions[index]!
  if (leader < 0 || isr.length === replicas.length) return
  for (const id of replicas) {
    if (isr.includes(id) || addingReplicas.includes(id) || metadata.image.brokers.get(id)?.fenced !== false) continue
    const throttle = leader === nodeId ? local.leaderThrottle : id === nodeId ? local.fetchers.throttle : null
    const detail = throttle?.saturatedLimit({ topic: topic.name, index }, id)
    if (detail) yield { name: 'replicas_throttled', subject: topicSubject(topic.name), part: `broker ${id}`, detail }
  }
}

function* faultsOf(
  { nodeId, replicas: local, config, metadata: { image } }: ProblemSources,
  waits: Waits,
  topic: TopicImage,
  index: number,
): Generator<Pick<Finding<Name>, 'name' | 'detail'>> {
  const { leader, isr, replicas, addingReplicas } = topic.partitions[index]!
  if (leader < 0) yield { name: 'offline_partitions' }
  // A replica that a reassignment is still filling takes no copy away.
  else if (isr.length < replicas.length - addingReplicas.length) yield { name: 'under_replicated' }
  if (leader >= 0 && leader !== nodeId) return
  const partition = local.partitionById(topic.id, index)
  if (partition?.leader) {
    // A restore has conditions of its own for its download and its copying.
    const isRestoring = () => awaitsReplicas({ image, config }, topic.name, settledReplicas(topic.partitions[index]!))
    if (partition.leader.isBelowMinIsr && !isRestoring()) yield { name: 'below_min_isr' }
    return
  }
  const wait = waits.get(partition)
  const detail = `on broker ${nodeId}`
  if (local.placement.missing.get(topic.id, index) !== undefined) yield { name: 'partitions_missing', detail }
  else if (wait?.reason === 'copying') yield { name: 'partitions_copying', detail }
  else if (wait !== undefined) {
    yield { name: 'partitions_waiting', detail: `broker ${nodeId} waits for ${wait.awaited.join(', ')}` }
  } else if (leader === nodeId && !downloadOf(image.configs, topic.name, index))
    yield { name: 'partitions_unserved', detail }
}
