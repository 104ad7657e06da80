// A run has few records and few points. So most runs lower the sizes from which pieces are merged, tails become
// objects of their own and snapshots get layers, and a fault takes a node down in the middle of a merge.

import { Packer } from '../../../broker/tiering/packs/packer.ts'
import { PACKING } from '../../../broker/tiering/packs/tails.ts'
import { LAYERING } from '../../../broker/tiering/state/layers.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { parsePackName } from '../../../storage/remote/packs.ts'
import type { Fault } from '../cluster/faults.ts'

/** Within this time after a merge has begun, its point is written and the merged packs may be deleted. */
const MERGE_MS = 120

/** Runs do not overlap. */
const counts = { mergedTails: 0, crashedMerges: 0 }
let mergingId: number | null = null

const { add } = Packer.prototype
Packer.prototype.add = function (draft, done) {
  const last = draft.earlier?.tail.pieces.at(-1)
  if (last !== undefined && draft.segment !== null && draft.segment.baseOffset < last.endOffset) {
    counts.mergedTails++
    mergingId = Number(parsePackName(last.pack)!.writer)
  }
  add.call(this, draft, done)
}

/** Adds the counts of merges to those of the run. */
export async function withFrequentMerges<Counts>(seed: number, run: () => Promise<Counts>) {
  const random = new SeededRandom(seed).fork()
  const [packing, layering] = [{ ...PACKING }, { ...LAYERING }]
  Object.assign(counts, { mergedTails: 0, crashedMerges: 0 })
  Object.assign(PACKING, {
    maxTailSize: random.pick([1, 1000, 5000, packing.maxTailSize]),
    finalPieceSize: random.pick([500, packing.finalPieceSize]),
    packSize: random.pick([500, packing.packSize]),
    fanout: random.pick([2, 2, 3, 4]),
  })
  if (random.chance(0.6)) Object.assign(LAYERING, { maxOwnSize: random.pick([0, 800]), maxDepth: random.pick([2, 6]) })
  try {
    return { ...(await run()), ...counts }
  } finally {
    Object.assign(PACKING, packing)
    Object.assign(LAYERING, layering)
  }
}

/** The victim is the merging node, or any other, which may be the backup coordinator. */
export const crashedMerge: Fault = async ({ cluster, random, pace }) => {
  const { simulation } = cluster
  mergingId = null
  for (let step = 0; step < 400 && mergingId === null; step++) {
    if (step % 50 === 0) pace.wake()
    await simulation.run(10)
  }
  if (mergingId === null) return undefined
  const id = random.pick([mergingId, random.pick(cluster.nodeIds)])
  cluster.note(`node ${mergingId} merges`)
  await simulation.run(MERGE_MS * random.fraction() ** 2)
  counts.crashedMerges++
  cluster.takeDown(id, random.pick(['crash', 'kill'] as const))
  return undefined
}
