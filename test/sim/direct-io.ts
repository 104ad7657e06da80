// Direct I/O in the campaigns. Its thresholds are counted in blocks, so tiny blocks let small records reach them.

import type { DiskOptions } from '../../host/simulated/disk-options.ts'
import type { SimulatedNode } from '../../host/simulated/node.ts'

/** One seed in four has a file system without direct I/O. */
const BLOCK_SIZES = [undefined, 4, 64, 8]

export function diskOfSeed(seed: number): DiskOptions {
  return { directBlockSize: BLOCK_SIZES[seed % BLOCK_SIZES.length] }
}

/** The direct writes to segments and to journals, for a campaign's report. */
export function directCounts(nodes: readonly SimulatedNode[]) {
  const sum = (mode: 'plain' | 'durable') => nodes.reduce((count, { disk }) => count + disk.directWriteCounts[mode], 0)
  return { directWrites: sum('plain'), directRecords: sum('durable') }
}
