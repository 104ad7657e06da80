// Chooses the broker that downloads each partition, so that the nodes get about as many bytes and as many leaders.

import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { nodeOf } from '../../../protocol/broker-ids.ts'
import { sum } from '../../../protocol/sum.ts'
import { finalReplicas } from '../../controller/balance/assignments.ts'
import { delayTargetOf } from '../../metadata/derived-topics.ts'
import type { PartitionImage, TopicImage } from '../../metadata/image.ts'
import { isInDownload } from '../../metadata/restore-progress.ts'
import { type DownloadStatus, holderOf } from './download-status.ts'

export interface Slot {
  readonly topic: TopicImage
  readonly index: number
  readonly size: number
  /** The broker that has failed to download it. */
  readonly avoidedId?: number
}

export interface Placement {
  readonly moves: readonly (Slot & { readonly brokerId: number })[]
  /** The ids of the topics with a partition for which no node has the space. */
  readonly unplaced: ReadonlySet<string>
}

/** Places the topics that are not placed yet, and the partitions of the others for which `isAbandoned` holds. */
export function* placeDownloads(
  status: DownloadStatus,
  isAbandoned: (partition: PartitionImage) => boolean,
): Coroutine<Placement> {
  const moves: Placement['moves'][number][] = []
  const slots: Slot[] = []
  for (const { topic, download, sizes } of status.topics) {
    yield
    for (const [index, size] of sizes?.entries() ?? []) {
      if (!isInDownload(download, index)) continue
      const partition = topic.partitions[index]!
      // A reassignment has no leader to copy from, so the broker that the operator has chosen downloads instead.
      // Where a partition has been served, the reassignment is the balancer's, and its holder may be restarting.
      const brokerId = finalReplicas(partition)[0]!
      const isChosen = !download.indexes && partition.addingReplicas.includes(brokerId) && status.brokers.has(brokerId)
      if (isChosen) moves.push({ topic, index, size, brokerId })
      else if (!download.isPlaced) slots.push({ topic, index, size })
      else if (isAbandoned(partition)) slots.push({ topic, index, size, avoidedId: holderOf(partition) })
    }
  }
  const nodes = nodesOf(status)
  const units = withInlets(status, slots).sort((a, b) => b.size - a.size)
  // A leadership weighs as much as the bytes of an average partition.
  const leaderWeight = 1 + sum(units.map(({ size }) => size)) / units.length
  const unplaced = new Set<string>()
  for (const { together, size } of units) {
    yield
    const fitting = nodes.filter(({ room, ids }) => size <= Math.max(0, room) && !ids.includes(together[0]!.avoidedId!))
    const [node] = fitting.sort((a, b) => a.load - b.load)
    if (node === undefined) {
      for (const { topic } of together) unplaced.add(topic.id)
      continue
    }
    node.room -= size
    node.load += size + leaderWeight
    const brokerId = node.ids[node.count++ % node.ids.length]!
    for (const slot of together) moves.push({ ...slot, brokerId })
  }
  return { moves, unplaced }
}

/** The cores of a node share its disks. Among equals, the node with the most free space comes first. */
function nodesOf({ targets, brokers }: DownloadStatus) {
  const nodes = Array.from(Map.groupBy(targets, nodeOf).values(), (ids) => {
    const load = sum(ids.map((id) => brokers.get(id)!.leftSize))
    return { ids, load, room: Math.min(Number.MAX_SAFE_INTEGER, brokers.get(ids[0]!)!.freeSize) - load, count: 0 }
  })
  return nodes.sort((a, b) => b.room - a.room)
}

/** An inlet lies on the same broker as its topic. */
function withInlets({ image }: DownloadStatus, slots: readonly Slot[]) {
  const keyOf = ({ topic: { name }, index }: Slot) => `${delayTargetOf(image.configs, name) ?? name}/${index}`
  return Array.from(Map.groupBy(slots, keyOf).values(), (together) => ({
    together,
    size: sum(together.map(({ size }) => size)),
  }))
}
