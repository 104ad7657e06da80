// Producer snapshots as Kafka and earlier releases write them.

import type { SimulatedNode } from '../../../host/simulated/node.ts'
import { STRIDE } from '../../../storage/producers/producer-entry.ts'
import { decodeSnapshot, encodeSnapshot } from '../../../storage/producers/producer-snapshot.ts'
import { DIRECTORY } from '../logs.ts'

/** Rewrites the snapshot at `offset` with one entry for each producer. */
export function keepLastBatches(node: SimulatedNode, offset: number): void {
  const path = `${DIRECTORY}/${String(offset).padStart(20, '0')}.snapshot`
  const entries = decodeSnapshot(node.disk.bytes(path))
  if (typeof entries === 'string') throw new Error(entries)
  const bytes = encodeSnapshot(
    Array.from(entries, (one) => ({ ...one, batches: one.batches.slice(-STRIDE), storedCount: 0 })),
  )
  const file = node.host.disk.open(path, 'write')
  file.truncate(bytes.length)
  file.writeSync([bytes], 0)
  file.close()
}
