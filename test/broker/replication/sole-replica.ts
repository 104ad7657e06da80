// A partition whose only replica is on this broker, for tests without a controller.

import { Partition } from '../../../broker/replication/partition.ts'
import type { Clock } from '../../../host/host.ts'
import type { Log } from '../../../storage/log/log.ts'

const NODE = 1

export function soleReplica(clock: Clock, log: Log, leaderEpoch: number): Partition {
  const unexpected = () => {
    throw new Error('a sole replica neither changes its ISR nor truncates')
  }
  const context = {
    nodeId: NODE,
    clock,
    eligibleEpoch: () => null,
    awaitsRestoredReplicas: () => false,
    earlierProducersAt: unexpected,
    submit: unexpected,
    beforeTruncation: unexpected,
    onDamaged() {},
  }
  const partition = new Partition('id', log, context)
  lead(partition, leaderEpoch)
  return partition
}

export function lead(partition: Partition, leaderEpoch: number): void {
  partition.apply({ leader: NODE, leaderEpoch, partitionEpoch: leaderEpoch, replicas: [NODE], isr: [NODE] })
}

/** The partition has no leader from its next epoch on. */
export function resign(partition: Partition): void {
  const leaderEpoch = partition.leaderEpoch + 1
  partition.apply({ leader: -1, leaderEpoch, partitionEpoch: leaderEpoch, replicas: [NODE], isr: [NODE] })
}
