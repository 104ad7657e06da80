// Logs that are damaged, or in which damage could go unnoticed.

import type { Partition } from '../../replication/partition.ts'
import { withBackupAdvice } from '../backup-advice.ts'
import { type Condition, check, type Finding, nodeSubject, topicSubject } from '../condition.ts'
import { itsDisks, itsReads } from '../resources.ts'
import type { ProblemSources } from '../sources.ts'

const COMMON = { severity: 'warning', section: 'A log is damaged', hasPlainDetail: true } as const

const conditions = {
  log_damaged: {
    ...COMMON,
    severity: 'critical',
    alerts: ['MilenaLogDamaged'],
    title: 'Records are damaged',
    meaning: 'Consumers cannot read past them. After a crash, idempotent producers may wait for them too.',
    remedy: 'Start the other replicas, or restore a backup. Failing that, give the records up.',
    manual: 'guides/recover.md#damage-without-a-copy',
    breaks: [itsReads],
  },
  replica_damaged: {
    ...COMMON,
    alerts: ['MilenaLogDamaged'],
    title: 'Followers are damaged',
    meaning: 'Some records have fewer copies until the follower has repaired itself.',
    remedy: "If this lasts, the broker's log says why. Check its disk.",
    manual: 'internals/replication.md#repair',
    unit: 'replica',
  },
  compaction_failed: {
    ...COMMON,
    alerts: ['MilenaCompactionFailed'],
    title: 'Logs cannot be compacted',
    meaning: 'Compaction has met damage or a failing disk.',
    remedy: "The broker's log has the error. Repair the log, or repair the disk and restart the broker.",
    unit: 'replica',
    needs: [itsDisks],
  },
  scrub_behind: {
    ...COMMON,
    alerts: ['MilenaScrubBehind'],
    title: 'The search for damage is behind',
    meaning: 'The broker does not read all its logs within `milena.scrub.period.ms`.',
    remedy: "Raise `milena.scrub.max.bytes.per.second` to the value in the broker's log.",
    afterMs: 3_600_000,
  },
} satisfies Record<string, Condition>

export const damage = check({
  what: 'damage in logs',
  conditions,
  start(sources, budget) {
    const { environment, replicas } = sources
    let damaged: Partition[] = []
    let knownCount = 0
    return async () => {
      // All replicas are searched only after new damage has been counted.
      const { found } = environment.damage
      const still: Partition[] = []
      await budget.forEach(found === knownCount ? damaged : replicas.partitions(), (partition) => {
        if (!partition.isClosed && partition.log.damage.length > 0) still.push(partition)
      })
      damaged = still
      knownCount = found
      return await withBackupAdvice(sources, [...findingsOf(sources, damaged)], ['log_damaged'])
    }
  },
})

function* findingsOf(sources: ProblemSources, damaged: Partition[]): Generator<Finding<keyof typeof conditions>> {
  const { nodeId, cleaner, scrubber } = sources
  const ofReplica = (topic: string) => ({ subject: topicSubject(topic), count: 1, detail: `on broker ${nodeId}` })
  for (const partition of damaged) {
    if (partition.isLeader) yield* ofLeader(partition)
    else yield { name: 'replica_damaged', ...ofReplica(partition.topic) }
  }
  for (const { topic } of cleaner.uncleanable) yield { name: 'compaction_failed', ...ofReplica(topic) }
  if (scrubber.isBehind) yield { name: 'scrub_behind', subject: nodeSubject(nodeId) }
}

function* ofLeader({ topic, index, log }: Partition): Generator<Finding<'log_damaged'>> {
  const found = log.damage
  if (found.length === 0) return
  const [{ offset }, { nextOffset }] = [found[0]!.damage, found.at(-1)!.damage]
  const command = `milena topics drop-damage ${topic} --partition ${index}`
  const detail = `offsets ${offset} to ${nextOffset - 1}; to give them up, run: ${command}`
  yield { name: 'log_damaged', subject: topicSubject(topic), part: `partition ${index}`, detail }
}
