// Brings the tails of this broker's partitions up to one snapshot barrier, and uploads their new pieces together.

import { KEY_SIZE } from '../../../host/aes-gcm.ts'
import { releaseAll } from '../../../host/memory/slab.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { sealSegment } from '../../../storage/remote/backup-copy.ts'
import { payFor } from '../../../storage/remote/bucket-reader.ts'
import { newPackName, type Piece, packKey, type Tail, tailSize } from '../../../storage/remote/packs.ts'
import type { BuiltSegment } from '../../../storage/remote/segment-builder.ts'
import { putVerified } from '../../../storage/remote/verified-put.ts'
import type { Leader } from '../../replication/leader/leader.ts'
import type { Partition } from '../../replication/partition.ts'
import { messageOf, type TieringContext } from '../context.ts'
import { type CopyRequest, isCompacted, readForBackup } from '../points/backup-uploader.ts'
import { type HeldTail, type MergePlan, PACKING, type Pack, type Tails } from './tails.ts'

const PARALLEL_PACKS = 4
/** A tail with more pieces is merged even if the barrier is short of time. */
const MAX_POSTPONED_PIECES = 64

export interface PackerOptions {
  readonly context: TieringContext
  readonly tails: Tails
  readonly merges: MergePlan
  /** Of the snapshot barrier. */
  readonly marker: string
  /** A merge should not make a point partial, so it is postponed from this time on the monotonic clock. */
  readonly mergesUntilMs: number
  readonly signal: AbortSignal
}

/** `startOffset` is where the tail has to begin. */
export interface TailRequest extends CopyRequest {
  readonly leader: Leader
  readonly followsCopy: boolean
}

/** A tail whose new records are read, and are in no pack yet. */
export interface Draft {
  readonly request: TailRequest
  readonly kept: readonly Piece[]
  readonly segment: BuiltSegment | null
  /** The uploaded tail that this draft extends. */
  readonly earlier: HeldTail | undefined
}

/** Gets the error of a failed upload, or the tail once the bucket has it. An empty range has no tail. */
export type OnPacked = (outcome: { readonly error: unknown } | { readonly tail?: Tail }) => void

interface OpenPack {
  readonly pack: Pack
  readonly parts: Uint8Array[]
  readonly waiting: { readonly partition: Partition; readonly held: HeldTail; readonly done: OnPacked }[]
}

export class Packer {
  readonly #options: PackerOptions
  readonly #uploads: Promise<void>[] = []
  #open: OpenPack | null = null

  constructor(options: PackerOptions) {
    this.#options = options
  }

  /** Resolves to null if the records belong in an object of their own. Rejects if the log cannot be read. */
  async draft(request: TailRequest): Promise<Draft | null> {
    const { context, tails, merges, mergesUntilMs } = this.#options
    const { partition, followsCopy } = request
    const { log } = partition
    const held = tails.held.get(partition)
    const usable = held?.leader === request.leader ? this.#usableOf(held.tail, request) : []
    const earlier = usable.length > 0 ? held : undefined
    const nowMs = context.host.clock.monotonic()
    // Once the log has lost a tombstone that only the tail has, its whole copy would have to be made again.
    const isDue = nowMs - (earlier?.begunMs ?? nowMs) >= log.config.deleteRetentionMs / 2
    if (followsCopy && isCompacted(log) && isDue) return null
    const mayMerge = nowMs < mergesUntilMs || usable.length > MAX_POSTPONED_PIECES
    const unmerged = mayMerge ? before(usable, merges.isMerged) : usable
    try {
      return await this.#read(request, unmerged, earlier)
    } catch (error) {
      request.checkLeader()
      if (unmerged.length === usable.length) throw error
      // The pieces may be the only sound copy of records that the disk has damaged.
      const fields = { partition: `${partition.topic}-${partition.index}`, error: messageOf(error) }
      context.host.logger.warn('the pieces of a backup are not merged', fields)
      return await this.#read(request, usable, earlier)
    }
  }

  add({ request, kept, segment, earlier }: Draft, done: OnPacked): void {
    const { context, tails } = this.#options
    const { random, clock } = context.host
    const { partition, leader, isSealed } = request
    if (segment === null) {
      const tail =
        earlier && (kept.length === earlier.tail.pieces.length ? earlier.tail : { ...earlier.tail, pieces: kept })
      if (tail === undefined) tails.held.delete(partition)
      else tails.held.set(partition, { ...earlier!, tail })
      done(tail === undefined ? {} : { tail })
      return
    }
    const key =
      earlier?.tail.key ?? (isSealed ? Buffer.from(random.fill(new Uint8Array(KEY_SIZE))).toString('base64') : null)
    const { blocks, baseOffset, endOffset, size } = sealSegment({ key }, segment, random)
    const bytes = Buffer.concat(blocks)
    releaseAll(blocks)
    this.#open ??= this.#begin()
    const { pack, parts, waiting } = this.#open
    const piece = { pack: pack.name, position: pack.size, size, crc: crc32c(bytes), baseOffset, endOffset }
    const transactionalEnd = Math.max(earlier?.tail.transactionalEnd ?? 0, segment.transactionalEnd)
    const tail = { key, transactionalEnd, pieces: [...kept, piece] }
    const held = { leader, tail, begunMs: earlier?.begunMs ?? clock.monotonic() }
    waiting.push({ partition, held, done })
    parts.push(bytes)
    pack.topicIds.add(partition.topicId)
    pack.size += size
    if (pack.size >= PACKING.packSize) this.#close()
  }

  /** Resolves when few enough packs are in memory. */
  async whenRoom(): Promise<void> {
    while (this.#uploads.length >= PARALLEL_PACKS) await this.#uploads.shift()
  }

  /** Resolves when every `done` has been called. */
  async finish(): Promise<void> {
    this.#close()
    await Promise.all(this.#uploads)
  }

  /** The pieces with which the requested range begins. */
  #usableOf({ key, pieces }: Tail, { startOffset, endOffset, followsCopy, isSealed }: TailRequest): readonly Piece[] {
    const needed = pieces.filter((piece) => piece.endOffset > startOffset && piece.endOffset <= endOffset)
    const baseOffset = needed[0]?.baseOffset ?? startOffset
    const adjoins = followsCopy ? baseOffset === startOffset : baseOffset <= startOffset
    return adjoins && isSealed === (key !== null)
      ? before(needed, (piece) => !this.#options.merges.isUsable(piece))
      : []
  }

  async #read(request: TailRequest, pieces: readonly Piece[], earlier: HeldTail | undefined): Promise<Draft | null> {
    const { partition, startOffset, endOffset } = request
    const { log } = partition
    // The log may have lost a tombstone or a transaction's marker that belongs to a record of these pieces.
    const kept = isCompacted(log) && log.purgedOffset > (pieces.at(-1)?.endOffset ?? 0) ? [] : pieces
    const offset = kept.at(-1)?.endOffset ?? startOffset
    if (offset >= endOffset) return { request, kept, segment: null, earlier }
    const room = PACKING.maxTailSize - tailSize({ pieces: kept })
    if (room <= 0) return null
    const segment = await readForBackup(this.#options.context.host, log, offset, endOffset, room)
    if (segment?.endOffset === endOffset && segment.size < room) return { request, kept, segment, earlier }
    releaseAll(segment?.blocks ?? [])
    if (segment !== null && segment.size >= room) return null
    throw new Error(`the log has no batch at offset ${segment?.endOffset ?? offset}`)
  }

  #begin(): OpenPack {
    const { context, marker, merges } = this.#options
    const { random, clock } = context.host
    const name = newPackName(marker, context.config.nodeId, random)
    const pack: Pack = { name, level: merges.level, createdMs: clock.monotonic(), topicIds: new Set(), size: 0 }
    return { pack, parts: [], waiting: [] }
  }

  #close(): void {
    if (this.#open !== null) this.#uploads.push(this.#upload(this.#open))
    this.#open = null
  }

  async #upload({ pack, parts, waiting }: OpenPack): Promise<void> {
    const { context, tails, signal } = this.#options
    const { host, config, store, ownership, uploadQuota } = context
    try {
      await ownership.verify()
      await payFor(pack.size, uploadQuota, config.get('remote.log.manager.copy.max.bytes.per.second'), host)
      signal.throwIfAborted()
      await putVerified(store, packKey(pack.name), [Buffer.concat(parts.splice(0))])
      // The backup coordinator would not learn of this pack, and a later barrier may have changed the tails.
      signal.throwIfAborted()
    } catch (error) {
      for (const { done } of waiting) done({ error })
      return
    }
    tails.onUploaded(pack)
    for (const { partition, held, done } of waiting) {
      tails.held.set(partition, held)
      done({ tail: held.tail })
    }
  }
}

/** The pieces before the first of which `isEnd` holds. */
function before(pieces: readonly Piece[], isEnd: (piece: Piece) => boolean): readonly Piece[] {
  const end = pieces.findIndex(isEnd)
  return end < 0 ? pieces : pieces.slice(0, end)
}
