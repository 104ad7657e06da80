// The tails that this broker has uploaded as a leader, and which of their pieces are to be merged. They are only in
// memory: a new leader uploads its tail from the beginning.
//
// A merge reads nothing from the bucket. The leader uploads the same offsets again from its log, with the new records,
// as one piece. All tails of a broker merge at one barrier, so that whole packs fall out of use. With a fanout of 4:
//
//   upload   1  2  3  4  5  6  7  8  …  16
//   level    0  0  0  1  0  0  0  1  …  2        an upload takes in the small pieces of all lower levels

import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { type Piece, packKey, type Tail } from '../../../storage/remote/packs.ts'
import type { Leader } from '../../replication/leader/leader.ts'
import type { Partition } from '../../replication/partition.ts'

/** Simulations lower these. */
export const PACKING = {
  /** So many bytes of one partition are worth an object of their own, and a write to the catalog. */
  maxTailSize: 1024 * 1024,
  /** A tail has few pieces of this size, so they are not merged. No record is then uploaded more than four times. */
  finalPieceSize: 32 * 1024,
  packSize: 4 * 1024 * 1024,
  fanout: 16,
}
/** A pack also holds records that have since been deleted or compacted, which leave the bucket only with it. */
const MAX_PACK_AGE_MS = 7 * 24 * 3_600_000
/** From this level on, a merge also empties the packs of which less than half is in use. */
const SPARSE_LEVEL = 2

export interface Pack {
  readonly name: string
  readonly level: number
  /** On the monotonic clock. */
  readonly createdMs: number
  readonly topicIds: Set<string>
  size: number
}

export interface HeldTail {
  /** A log is truncated only after its leadership has ended. */
  readonly leader: Leader
  readonly tail: Tail
  /** When its first record was first uploaded, on the monotonic clock. */
  readonly begunMs: number
}

export interface MergePlan {
  readonly level: number
  /** Its pack is one that the backup coordinator has offered. Any other may be deleted already. */
  isUsable(piece: Piece): boolean
  /** For a usable piece. */
  isMerged(piece: Piece): boolean
}

export class Tails {
  readonly held = new Map<Partition, HeldTail>()
  readonly #packs = new Map<string, Pack>()
  #uploadCount = 0
  #hasUploaded = false

  onUploaded(pack: Pack): void {
    this.#packs.set(pack.name, pack)
    this.#hasUploaded = true
  }

  /** The bytes that the tails use of each pack, by its name. */
  *usedSizes(): Coroutine<Map<string, number>> {
    const sizes = new Map<string, number>()
    for (const { tail } of this.held.values()) {
      for (const { pack, size } of tail.pieces) sizes.set(pack, size + (sizes.get(pack) ?? 0))
      yield
    }
    return sizes
  }

  /** Begins a barrier. `offered` has the keys of packs, and `topicIds` the topics that are saved. */
  *plan(offered: ReadonlySet<string>, topicIds: ReadonlySet<string>, nowMs: number): Coroutine<MergePlan> {
    if (this.#hasUploaded) this.#uploadCount++
    this.#hasUploaded = false
    let level = 0
    while ((this.#uploadCount + 1) % PACKING.fanout ** (level + 1) === 0) level++
    for (const [partition, { leader }] of this.held) {
      if (partition.leader !== leader || !topicIds.has(partition.topicId)) this.held.delete(partition)
    }
    for (const name of this.#packs.keys()) if (!offered.has(packKey(name))) this.#packs.delete(name)
    const usable = new Map(this.#packs)
    const usedSizes = level >= SPARSE_LEVEL ? yield* this.usedSizes() : null
    const emptied = new Set<string>()
    for (const pack of usable.values()) {
      const isSparse = usedSizes !== null && 2 * (usedSizes.get(pack.name) ?? 0) < pack.size
      const hasDeletedTopic = [...pack.topicIds].some((id) => !topicIds.has(id))
      if (isSparse || hasDeletedTopic || nowMs - pack.createdMs >= MAX_PACK_AGE_MS) emptied.add(pack.name)
      yield
    }
    return {
      level,
      isUsable: ({ pack }) => usable.has(pack),
      isMerged: ({ pack, size }) =>
        emptied.has(pack) || (size < PACKING.finalPieceSize && usable.get(pack)!.level < level),
    }
  }
}
