// Ends the wait of a partition of which no quorum of the replicas returns. A replica that was eligible until it
// crashed has fsynced every committed record, so it is elected once the partition has been without a leader for
// milena.replica.recovery.wait.ms. No other log shows whether its disk has lost any, so that election is unclean.

import { isMilena } from '../../metadata/features.ts'
import { leaderlessPartitions } from '../../metadata/partition-search.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import type { Decision } from '../decision.ts'
import { type ClusterState, changePartition } from './partition-change.ts'

const MAX_CHECK_INTERVAL_MS = 5000

/** Infinity if the operator has turned the timer off. */
export function recoveryWaitMs(config: ClusterState['config']): number {
  const waitMs = config.get('milena.replica.recovery.wait.ms')
  return waitMs < 0 ? Number.POSITIVE_INFINITY : waitMs
}

export function absenceCheckIntervalMs(config: ClusterState['config']): number {
  return Math.min(MAX_CHECK_INTERVAL_MS, recoveryWaitMs(config))
}

export class AbsentReplicas {
  /** When each waiting partition was first seen, by `topicId-index-leaderEpoch`, on the monotonic clock. */
  #sinceMs = new Map<string, number>()

  /** The response is false: no work is left for the next tick. */
  elect(state: ClusterState, nowMs: number): Decision<boolean> {
    const { image, config } = state
    const waiting = new Map<string, number>()
    const records: MetadataRecord[] = []
    for (const ref of leaderlessPartitions(image)) {
      const { leaderEpoch, lastKnownElr } = ref.partition
      if (!config.logConfigFor(ref.topic.name).flushOnAcksAll) continue
      // Kafka's brokers acknowledge records before they have fsynced them.
      const fallbackCandidates = lastKnownElr.filter((id) => isMilena(image.brokers.get(id) ?? { features: [] }))
      if (fallbackCandidates.length === 0) continue
      const key = `${ref.topic.id}-${ref.index}-${leaderEpoch}`
      const sinceMs = this.#sinceMs.get(key) ?? nowMs
      waiting.set(key, sinceMs)
      if (nowMs - sinceMs >= recoveryWaitMs(config))
        records.push(...changePartition(state, ref, { fallbackCandidates }))
    }
    this.#sinceMs = waiting
    return { records, response: false, divisible: true, isRoutine: records.length === 0 }
  }
}
