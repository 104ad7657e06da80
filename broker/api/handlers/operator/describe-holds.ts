// Lists the holds (storage/log/holds.ts) that keep records in this broker's replicas of a topic.

import { DescribeHolds } from '../../../../protocol/messages/cluster/describe-holds.ts'
import { type Hold, heldFrom, holdsOf, type Removal } from '../../../../storage/log/holds.ts'
import type { Log } from '../../../../storage/log/log.ts'
import { served } from './call.ts'

/** The config applies this one, by turning retention off. */
const RESTORE: Hold = { reason: 'restore', retention: 0 }

export const describeHolds = served(DescribeHolds, async ({ services, access }, { topic }) => {
  const { config, metadata, replicas } = services
  const known = access.allows('describe', 'topic', topic) ? metadata.image.topics.byName(topic) : undefined
  const logs = (known?.partitions ?? []).flatMap((_, index) =>
    replicas.directories.flatMap((one) => one.log(topic, index) ?? []),
  )
  return { holds: logs.flatMap((log) => described(log, config.awaitsConfirmation(topic) ? [RESTORE] : [])) }
})

function described(log: Log, ofTopic: readonly Hold[]) {
  const removals: Removal[] = ['retention', 'files']
  if (log.config.cleanupPolicy.includes('compact')) removals.push('compaction', 'purging')
  return [...Map.groupBy([...ofTopic, ...holdsOf(log)], ({ reason }) => reason)].flatMap(([reason, holds]) => {
    const fromOffset = Math.max(log.earliestOffset, Math.min(...removals.map((removal) => heldFrom(holds, removal))))
    return fromOffset < log.logEndOffset ? { partition: log.partition, reason, fromOffset } : []
  })
}
