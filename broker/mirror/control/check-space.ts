// Compares the size of the source's topics with the free space of this cluster.

import { replicaSizes } from '../../../client/admin/log-dirs.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { isFurtherCore } from '../../../protocol/broker-ids.ts'
import type { MirrorCheck, MirrorFinding } from '../../../protocol/mirrors.ts'
import { DescribeSpace } from '../../controller/balance/space-report.ts'
import type { MirrorContext } from '../context.ts'
import { type Mirror, type PlannedTopic, replicationFactorOf } from './topics.ts'

const SPACE_TIMEOUT_MS = 10_000

const mebibytes = (size: number): string => `${Math.ceil(size / 1024 ** 2)} MiB`

export async function checkSpace(
  context: MirrorContext,
  client: KafkaClient,
  mirror: Mirror,
  topics: readonly PlannedTopic[],
): Promise<Pick<MirrorCheck, 'size' | 'findings'>> {
  const partitions = topics.flatMap(({ source, configs }) => {
    const storage = {
      factor: replicationFactorOf(context, mirror, source),
      isTiered: configs['remote.storage.enable'] === 'true',
    }
    return source.partitions.map(({ partitionIndex: partition }) => ({ topic: source.name, partition, ...storage }))
  })
  const sizes = await replicaSizes(client, partitions)
  const isKnown = partitions.every((one) => sizes.of(one) !== null)
  const size = isKnown ? partitions.reduce((sum, one) => sum + sizes.of(one)!, 0) : null
  const result = (level: MirrorFinding['level'], message: string) => ({
    size,
    findings: [{ level, subject: 'disk', message }],
  })
  if (!isKnown) return result('note', 'the space is not checked, because the source does not tell all its sizes')
  // The cores of a node share its disks.
  const nodes = [...context.metadata.image.brokers.values()].filter(({ id, fenced }) => !fenced && !isFurtherCore(id))
  const reports = await Promise.all(
    nodes.map(({ id }) => context.privateCalls.toBroker(id, DescribeSpace, {}, SPACE_TIMEOUT_MS)),
  )
  if (reports.includes(null)) return result('note', 'the space is not checked, because a node here does not respond')
  const freeSize = Math.max(0, Math.min(...reports.map((report) => report!.usableSize)))
  // New replicas are spread evenly, and some node gets the largest.
  const neededFor = (stored: typeof partitions) => {
    const share = stored.reduce((sum, one) => sum + sizes.of(one)! * one.factor, 0) / nodes.length
    return stored.reduce((most, one) => Math.max(most, sizes.of(one)!), share)
  }
  const shortage = (needed: number) =>
    `the replicas need about ${mebibytes(needed)} on a node, and the fullest has ${mebibytes(freeSize)} free`
  const [untiered, all] = [neededFor(partitions.filter(({ isTiered }) => !isTiered)), neededFor(partitions)]
  if (untiered > freeSize) return result('error', shortage(untiered))
  if (all <= freeSize) return { size, findings: [] }
  return result('warning', `until they are tiered, ${shortage(all)}: set local.retention.bytes and a throttle`)
}
