// Says when the topic of a KAFKA_HT queue allows unclean elections. Without fsyncs no replica is known to be complete
// after a power failure, so the queue would wait for a dead node, although its users accept the loss of the newest
// messages. They do not accept more. If the setting were always on, a node with an empty or outdated disk that starts
// first would lead, and the other replicas would drop every message that it lacks.

import type { MetadataImage, PartitionImage } from '../../../broker/metadata/image.ts'

/** Whether some partitions may be waiting for a replica, and each of them would lose only what was not yet on disk. */
export function mayEndStandstill({ topics, brokers }: MetadataImage, topic: string): boolean {
  const isRunning = (id: number) => brokers.get(id)?.fenced === false
  // After a crash, an elected replica can wait too, to compare its log with that of an absent one. Followers that only
  // lag must not count, because the setting would then be on when the power fails.
  const mayBeWaiting = ({ leader, eligibleLeaderReplicas, lastKnownElr }: PartitionImage): boolean =>
    leader < 0 || (lastKnownElr.length > 0 && ![...eligibleLeaderReplicas, ...lastKnownElr].every(isRunning))
  const hasSurvivors = ({ replicas, isr, eligibleLeaderReplicas, lastKnownElr }: PartitionImage): boolean => {
    const running = replicas.filter(isRunning)
    const wereInSync = [...isr, ...eligibleLeaderReplicas, ...lastKnownElr]
    return running.length > replicas.length / 2 && running.some((id) => wereInSync.includes(id))
  }
  const waiting = topics.byName(topic)?.partitions.filter(mayBeWaiting) ?? []
  return waiting.length > 0 && waiting.every(hasSurvivors)
}
