// DescribeWaits, DescribeReplicas and EndWaits. The first two leave out the topics that the caller may not describe.
// EndWaits needs Alter on the cluster, as ElectLeaders does.

import { DiskError } from '../../../../host/disk.ts'
import { isInternalTopic } from '../../../../protocol/internal-topics.ts'
import { DescribeReplicas, DescribeWaits, EndWaits } from '../../../../protocol/messages/cluster/recovery-calls.ts'
import { delayTargetOf } from '../../../metadata/derived-topics.ts'
import { endOf } from '../../../replication/elections/log-ends.ts'
import { requireOnCluster, served } from './call.ts'

export const describeWaits = served(DescribeWaits, async ({ services: { replicas, config }, access }) => {
  const isVisible = ({ topic }: { topic: string }) => access.allows('describe', 'topic', topic)
  const waits = replicas.recovery.waits().map(({ partition: { topic, index }, waitedMs, limitMs, ...wait }) => {
    return { ...wait, topic, partition: index, leftMs: Math.max(0, limitMs - waitedMs) }
  })
  const missing = replicas.placement.missing.all.map(({ topic, index: partition }) => {
    const leftMs = Number.POSITIVE_INFINITY
    return { topic, partition, reason: 'missing', awaited: [config.nodeId], leftMs, knownEndOffset: 0 }
  })
  const damage = [...replicas.partitions()].flatMap(({ topic, index, isLeader, log }) => {
    const found = isLeader ? log.damage : []
    if (found.length === 0) return []
    const isUserTopic = !isInternalTopic(topic) && delayTargetOf(access.image.configs, topic) === null
    const canTrim = isUserTopic && log.config.cleanupPolicy.includes('delete')
    return {
      topic,
      partition: index,
      offset: found[0]!.damage.offset,
      nextOffset: found.at(-1)!.damage.nextOffset,
      canTrim,
    }
  })
  return { waits: [...waits, ...missing].filter(isVisible), damage: damage.filter(isVisible) }
})

export const describeReplicas = served(DescribeReplicas, async ({ services, access }, { partitions }) => ({
  replicas: partitions.flatMap(({ topic, partition }) => {
    const replica = services.replicas.partition(topic, partition)
    if (replica === undefined || !access.allows('describe', 'topic', topic)) return []
    try {
      const { lastEpoch, endOffset } = endOf(replica.log)
      return { topic, partition, lastEpoch: Math.max(lastEpoch, -1), endOffset, highWatermark: replica.highWatermark }
    } catch (error) {
      // The caller shows a log that is left out as unreadable.
      if (error instanceof DiskError) return []
      throw error
    }
  }),
}))

export const endWaits = served(EndWaits, async ({ services, access, audited }, { partitions }) => {
  const { replicas, config } = services
  requireOnCluster(access, 'alter')
  const accepted = new Map(
    partitions.map(({ topic, partition, without }) => [replicas.partition(topic, partition), without]),
  )
  const findDue = () =>
    replicas.recovery.waits().filter(({ partition, awaited, reason }) => {
      const without = accepted.get(partition)
      return reason !== 'copying' && without !== undefined && awaited.every((id) => without.includes(id))
    })
  const findMissing = () =>
    partitions.flatMap(({ topic, partition, without }) => {
      const log = replicas.placement.missing.get(access.image.topics.byName(topic)?.id ?? '', partition)
      return log !== undefined && without.includes(config.nodeId) ? log : []
    })
  const resources = partitions.map(({ topic, partition, without }) => ({ topic, partition, without: without.join() }))
  // The waits are looked up after the audit record is written, because they may change meanwhile.
  await audited(resources, () => {
    for (const { partition } of findDue()) replicas.recovery.endWait(partition)
    replicas.acceptLosses(findMissing())
  })
  return {}
})
