// The disks of the campaigns. The thresholds of deferred writes are counted in blocks, so tiny blocks let small records
// reach them.

import type { DiskOptions } from '../../host/simulated/disk-options.ts'

/** One seed in four has blocks of the real size. */
const BLOCK_SIZES = [undefined, 4, 64, 8]

/** One seed in three has a disk so slow that fsyncs overlap. Their times differ, so they overtake each other. */
export function latencyOfSeed(seed: number): DiskOptions {
  return seed % 3 === 2 ? { syncLatencyMs: [2, 8] } : {}
}

/** In two seeds of five the disk counts as at its limit, with a budget for 14 or for 2 fsyncs in a round. */
export const LIMITS = [undefined, 125_000, undefined, 20_000, undefined]

export function diskOfSeed(seed: number): DiskOptions {
  const limitBytesPerMs = LIMITS[seed % LIMITS.length]
  return { blockSize: BLOCK_SIZES[seed % BLOCK_SIZES.length], limitBytesPerMs, ...latencyOfSeed(seed) }
}
