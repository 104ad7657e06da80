// Lists the holds (storage/log/removal/holds.ts) that keep records in this broker's replicas of a topic.

import { DescribeHolds } from '../../../../protocol/messages/cluster/describe-holds.ts'
import type { Log } from '../../../../storage/log/log.ts'
import type { LogConfig } from '../../../../storage/log/log-config.ts'
import { heldFrom, holdsOfCompacted, type Removal } from '../../../../storage/log/removal/holds.ts'
import { served } from './call.ts'

export const describeHolds = served(DescribeHolds, async ({ services, access }, { topic }) => {
  const { config, metadata, replicas } = services
  const known = access.allows('describe', 'topic', topic) ? metadata.image.topics.byName(topic) : undefined
  const logs = (known?.partitions ?? []).flatMap((_, index) =>
    replicas.directories.flatMap((one) => one.log(topic, index) ?? []),
  )
  return {
    holds: logs.flatMap((log) => described(log, replicas.partition(topic, log.partition)?.isLeader ?? false)),
    suspendedBy:
      (known ? suspension(config.logConfigFor(topic)) : config.confirmation.holdReason('bucket objects')) ?? '',
  }
})

function suspension({ holds, cleanupPolicy }: LogConfig) {
  const isCompacted = cleanupPolicy.includes('compact')
  return holds.find(({ retention, compaction }) => retention === 0 || (isCompacted && compaction === 0))?.reason
}

function described(log: Log, isLeader: boolean) {
  const removals: Removal[] = ['retention', 'files']
  // A follower evicts what its leader has evicted.
  if (isLeader) removals.push('eviction')
  const isCompacted = log.config.cleanupPolicy.includes('compact')
  if (isCompacted) removals.push('compaction', 'rewriting', 'purging')
  const all = isCompacted ? holdsOfCompacted(log) : log.holds
  return [...Map.groupBy(all, ({ reason }) => reason)].flatMap(([reason, holds]) => {
    const fromOffset = Math.max(log.earliestOffset, Math.min(...removals.map((removal) => heldFrom(holds, removal))))
    return fromOffset < log.logEndOffset ? { partition: log.partition, reason, fromOffset } : []
  })
}
