// Where the workloads' topics are created.

/** The replicas of a partition, the preferred leader first. */
export type Placement = (topic: string, partition: number) => number[]

/** A topic of a CreateTopics request. Without a placement it has one replica, wherever the controller puts it. */
export function creatableTopic(name: string, partitionCount: number, placement?: Placement) {
  const configs: { name: string; value: string }[] = []
  if (placement === undefined) {
    return { name, numPartitions: partitionCount, replicationFactor: 1, assignments: [], configs }
  }
  const assignments = Array.from({ length: partitionCount }, (_, partitionIndex) => {
    return { partitionIndex, brokerIds: placement(name, partitionIndex) }
  })
  return { name, numPartitions: -1, replicationFactor: -1, assignments, configs }
}

/** Each call prefers the next node as the leader. */
export function rotatingPlacement(nodeIds: readonly number[], firstIndex: number, replicaCount: number): Placement {
  let count = firstIndex
  return () => {
    const index = count++ % nodeIds.length
    return [...nodeIds.slice(index), ...nodeIds.slice(0, index)].slice(0, replicaCount)
  }
}
