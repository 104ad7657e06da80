// How an unhealthy broker hands over its partitions under Kafka's controller, which does not read its faults. It asks
// to be fenced if the others can do without it.
//
//   undecided ── the others can commit without it ──▶ fenced ── a partition needs it ──▶ needed
//
// It does not ask again before it has been healthy, so that equally sick brokers do not take turns.

import { hasEnoughHealthy, LINK_BITS } from '../../metadata/broker-health.ts'
import type { MetadataImage, PartitionImage } from '../../metadata/image.ts'

export type SelfFencing = 'undecided' | 'fenced' | 'needed'

export function nextSelfFencing(
  state: SelfFencing,
  image: MetadataImage,
  nodeId: number,
  minIsrOf: (topic: string) => number,
  faultBits: number,
): SelfFencing {
  const someReplicated = (holds: (partition: PartitionImage, topic: string) => boolean) =>
    [...image.topics.values()].some(({ name, partitions }) => {
      return partitions.some((one) => one.replicas.length > 1 && one.replicas.includes(nodeId) && holds(one, name))
    })
  if (state === 'needed') return state
  if (state === 'fenced') return someReplicated(({ leader }) => leader < 0) ? 'needed' : state
  if ((faultBits & ~LINK_BITS) === 0 && isNeededAnywhere(image, nodeId, minIsrOf)) return state
  const isLastInSync = someReplicated(({ isr }) => isr.length === 1 && isr[0] === nodeId)
  const isReplaceable = someReplicated(({ isr }, topic) => {
    const others = isr.filter((id) => id !== nodeId)
    return others.length < isr.length && hasEnoughHealthy(image, others, minIsrOf(topic))
  })
  return isReplaceable && !isLastInSync ? 'fenced' : state
}

/** A broker with a broken link still commits, so its fencing must not stop the writes of any partition. */
function isNeededAnywhere(image: MetadataImage, nodeId: number, minIsrOf: (topic: string) => number): boolean {
  return [...image.topics.values()].some(({ name, partitions }) =>
    partitions.some(({ replicas, isr }) => {
      const others = replicas.filter((id) => id !== nodeId)
      return isr.includes(nodeId) && !hasEnoughHealthy(image, others, Math.min(minIsrOf(name), replicas.length))
    }),
  )
}
