// Adapts a partition of broker/replication to CoordinatorPartition.

import type { Partition } from '../../replication/partition.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import type { CoordinatorAppend, CoordinatorPartition } from './coordinator-partition.ts'

export class ReplicaPartition implements CoordinatorPartition {
  readonly #partition: Partition
  /** The epoch in which this coordinator was elected. The partition's own epoch may move on. */
  readonly leaderEpoch: number

  constructor(partition: Partition) {
    this.#partition = partition
    this.leaderEpoch = partition.leaderEpoch
  }

  get logStartOffset(): number {
    return this.#partition.log.logStartOffset
  }

  get logEndOffset(): number {
    return this.#partition.log.logEndOffset
  }

  get committedOffset(): number {
    return this.#partition.committedOffset
  }

  get maxBatchSize(): number {
    const { maxMessageBytes, segmentBytes } = this.#partition.log.config
    return Math.min(maxMessageBytes, segmentBytes)
  }

  stateRefusal(isNew: boolean): string | null {
    return this.#partition.log.appendLimit?.stateRefusal(this.#partition.topic, isNew) ?? null
  }

  append(batch: Uint8Array): CoordinatorAppend {
    return this.#partition.appendAsLeader(batch, 'coordinator')
  }

  whenCommitted(endOffset: number, done: (errorCode: number) => void): void {
    this.#partition.whenCommitted(endOffset, { onOffset: done })
  }

  holdPurging(): () => void {
    return this.#partition.hold({ reason: 'coordinator', purging: 0 })
  }

  read(offset: number, maxSize: number, done: (errorCode: number, chunks: readonly Uint8Array[]) => void): void {
    const { log } = this.#partition
    log.read(offset, maxSize, log.logEndOffset, true, done)
  }
}

interface Elected {
  onElected(index: number, partition: CoordinatorPartition): void
  onResigned(index: number): void
}

/** Gives the coordinator the partitions of its topic that this broker comes to lead from now on. */
export function followLeaders(
  replicas: Pick<ReplicaManager, 'onLeaderChange' | 'partition'>,
  topic: string,
  coordinator: Elected,
): void {
  replicas.onLeaderChange((name, index, isLeader) => {
    if (name !== topic) return
    const partition = isLeader ? replicas.partition(name, index) : undefined
    if (partition === undefined) coordinator.onResigned(index)
    else coordinator.onElected(index, new ReplicaPartition(partition))
  })
}
