// Why a log keeps records that its retention or compaction would remove.

import type { HoldReason } from '../../protocol/messages/cluster/describe-holds.ts'
import type { LogConfig } from './log-config.ts'

/** Each number is the offset from which that kind of removal has to wait. */
export interface Hold {
  readonly reason: HoldReason
  readonly retention?: number
  /** The files of segments that the log's start has passed. A full disk overrides this. */
  readonly files?: number
  readonly compaction?: number
  /** Tombstones and transaction markers, of which all stay or none. */
  readonly purging?: 0
}

interface HeldLog
  extends Readonly<Record<'heldOffset' | 'lastStableOffset' | 'highWatermark' | 'logEndOffset', number>> {
  readonly config: LogConfig
  readonly isCopied: boolean
  readonly listener: { readonly holds?: readonly Hold[]; readonly remote?: { readonly evictableOffset: number } | null }
}

export type Removal = Exclude<keyof Hold, 'reason'>

/** Infinity if nothing holds that kind of removal. */
export const heldFrom = (holds: readonly Hold[], removal: Removal): number =>
  holds.reduce((lowest, hold) => Math.min(lowest, hold[removal] ?? lowest), Number.POSITIVE_INFINITY)

/** Those that were placed on the log's partition, and those that follow from the log's state. */
export function holdsOf(log: HeldLog): Hold[] {
  const { config, heldOffset, lastStableOffset, listener } = log
  const holds = [...(listener.holds ?? [])]
  if (heldOffset < log.logEndOffset)
    holds.push({ reason: 'dead-letters', retention: heldOffset, compaction: heldOffset })
  if (lastStableOffset < log.highWatermark) holds.push({ reason: 'transaction', compaction: lastStableOffset })
  if (log.isCopied) holds.push({ reason: 'move', compaction: 0 })
  if (config.mirror !== null && config.mirror.state !== 'promoted') holds.push({ reason: 'mirror', retention: 0 })
  if (listener.remote) holds.push({ reason: 'upload', retention: listener.remote.evictableOffset })
  return holds
}
