// Follows the metadata log as a KRaft observer that keeps no log of its own (KIP-595). Kafka's controllers also serve
// records that are not committed; those are held back until the high watermark passes them.
//
//   ───────── replayed ─────────┤──── held back ────┤
//                          #committed           position of the next fetch
//
// A log that was restored from a backup may have grown again to the same offset and epoch. So after each interruption
// the last replayed batch is fetched again, and its CRC is compared. If a snapshot has replaced that batch, the
// snapshot's history is compared instead (history.ts).

import { runBlocking, type TimeBudget } from '../../host/scheduling/coroutines.ts'
import { batchCrc, batchLeaderEpoch, viewOf } from '../../protocol/records/batch.ts'
import { cursorOver } from '../../protocol/records/cursor.ts'
import {
  type ControllerChannel,
  ControllerUnavailable,
  type FetchedMetadata,
  type LogPosition,
} from './controller-channel.ts'
import { deltaBetween } from './delta-between.ts'
import { continues, positionOf } from './history.ts'
import { MetadataImage } from './image.ts'
import { MetadataReplay, type Replayed } from './replay.ts'

/** Far more than a quorum has in flight. */
const MAX_HELD_BYTES = 64 * 1024 * 1024
/** About ten million partitions. */
const MAX_SNAPSHOT_BYTES = 1024 * 1024 * 1024

/** A place in the log, with the means to recognise that log again. */
export interface LogMark extends LogPosition {
  /** The batch that ends here. Absent at the end of a snapshot. */
  readonly batch?: { readonly before: LogPosition; readonly crc: number }
}

/** What a node has seen of the metadata, also in earlier processes. */
export interface KnownHistory {
  readonly applied: LogMark | null
  /** Whether the image has all of it, or comes from a restore that has given the rest up. */
  readonly accepts: (image: MetadataImage) => boolean
}

/** The controller's log lacks records that this broker has seen committed. */
export class MetadataLost extends Error {
  constructor({ endOffset, epoch }: LogPosition) {
    super(`the controller's metadata log lacks committed offset ${endOffset - 1} of epoch ${epoch}`)
    this.name = 'MetadataLost'
  }
}

interface Batch extends LogPosition {
  readonly bytes: Uint8Array
}

export class MetadataObserver {
  /** Without a budget, a snapshot is replayed in one turn. */
  readonly #budget: TimeBudget | null
  readonly #channel: ControllerChannel
  #replay = new MetadataReplay(MetadataImage.empty)
  /** The last published image, if a snapshot has replaced it since. */
  #replaced: MetadataImage | null = null
  /** An empty log ends in epoch 0: Kafka refuses -1. */
  #committed: LogMark = { endOffset: 0, epoch: 0 }
  #held: Batch[] = []
  #highWatermark = -1
  readonly #since: LogMark | null
  readonly #accepts: (image: MetadataImage) => boolean
  /** The leadership whose log is known to hold `mark`. */
  #verified: string | null = null

  constructor(channel: ControllerChannel, known: KnownHistory | null = null, budget: TimeBudget | null = null) {
    this.#budget = budget
    this.#channel = channel
    this.#since = known?.applied ?? null
    this.#accepts = known?.accepts ?? (() => true)
  }

  /** The end of what this node has ever seen committed. */
  get mark(): LogMark {
    return this.#since !== null && this.#since.endOffset > this.#committed.endOffset ? this.#since : this.#committed
  }

  /** Taken from the last committed record that was replayed; -1 before the first. */
  get offset(): number {
    return this.#committed.endOffset - 1
  }

  /** Whether everything is replayed that the last response called committed. */
  get isCaughtUp(): boolean {
    return this.#highWatermark > 0 && this.#committed.endOffset >= this.#highWatermark
  }

  /** One fetch, or one whole snapshot. @throws {NotCommitted}, {MetadataLost} */
  async fetch(): Promise<void> {
    try {
      if (this.#verified === null && this.mark.endOffset > 0) await this.verify()
      const fetched = await this.#channel.fetch(this.#position, this.#highWatermark, true)
      const isSameLog = this.mark.endOffset === 0 || leadershipOf(fetched) === this.#verified
      this.#verified = isSameLog ? leadershipOf(fetched) : null
      if (isSameLog) await this.#apply(fetched)
    } catch (error) {
      this.#verified = null
      throw error
    }
  }

  /** Compares the controller's log with `mark`, and replays nothing. @throws {NotCommitted}, {MetadataLost} */
  async verify(): Promise<void> {
    const { mark } = this
    const fetched = await this.#channel.fetch(mark.batch?.before ?? mark, -1, mark.batch !== undefined)
    const { snapshot } = fetched
    const isLost =
      snapshot === null
        ? fetched.isDiverged
        : snapshot.endOffset < mark.endOffset || !this.#accepts((await this.#replayOf(snapshot)).publish().image)
    if (isLost) throw new MetadataLost(mark)
    if (snapshot === null && mark.batch !== undefined) {
      const cursor = cursorOver(fetched.batches[0] ?? new Uint8Array(0))
      if (!cursor.next() || !cursor.verifyCrc()) {
        throw new ControllerUnavailable(`the controller does not serve offset ${mark.endOffset - 1} yet`)
      }
      const isSame = cursor.lastOffset + 1 === mark.endOffset && batchLeaderEpoch(cursor.view, 0) === mark.epoch
      if (!isSame || batchCrc(cursor.view, 0) !== mark.batch.crc) throw new MetadataLost(mark)
    }
    this.#verified = leadershipOf(fetched)
  }

  async #apply(fetched: FetchedMetadata): Promise<void> {
    if (fetched.snapshot !== null) return this.#loadSnapshot(fetched.snapshot)
    if (fetched.isDiverged) {
      if (this.#held.length === 0) throw new MetadataLost(this.#committed)
      // Those of them that the new controller has are fetched again.
      this.#held = []
      return
    }
    for (const bytes of fetched.batches) this.#hold(bytes, fetched.leaderEpoch)
    this.#highWatermark = fetched.highWatermark
    this.#replayCommitted()
  }

  /** The last offset that the controller has committed at this moment. @throws {NotCommitted} */
  async askCommittedOffset(): Promise<number> {
    const { highWatermark } = await this.#channel.fetch(this.#position, -1, false)
    if (highWatermark <= 0) throw new ControllerUnavailable('the new controller has not committed anything yet')
    return highWatermark - 1
  }

  /** The image of everything replayed, and what has changed since the last call. */
  publish(): Replayed {
    const replayed = this.#replay.publish()
    const replaced = this.#replaced
    this.#replaced = null
    return replaced === null ? replayed : { image: replayed.image, delta: deltaBetween(replaced, replayed.image) }
  }

  get #position(): LogPosition {
    return this.#held.at(-1) ?? this.#committed
  }

  #hold(bytes: Uint8Array, leaderEpoch: number): void {
    const cursor = cursorOver(bytes)
    while (cursor.next()) {
      const { view, position, size } = cursor
      const epoch = batchLeaderEpoch(view, position)
      // A deposed controller may already have batches of its successor in its log (KAFKA-18723).
      if (epoch > leaderEpoch) return
      const { endOffset } = this.#position
      if (!cursor.verifyCrc() || cursor.baseOffset > endOffset) {
        throw new ControllerUnavailable(`the metadata batch at offset ${endOffset} is corrupt or missing`)
      }
      if (cursor.lastOffset < endOffset) continue
      this.#held.push({ bytes: bytes.subarray(position, position + size), endOffset: cursor.lastOffset + 1, epoch })
    }
    if (cursor.fault !== null && cursor.fault !== 'truncated') {
      throw new ControllerUnavailable(`the metadata batch at offset ${this.#position.endOffset} is corrupt`)
    }
  }

  #replayCommitted(): void {
    this.#replay.isFromKafka = this.#channel.isKafka === true
    for (const { bytes, endOffset, epoch } of this.#held) {
      if (endOffset > this.#highWatermark) break
      this.#replay.addBatches(bytes)
      const before = { endOffset: this.#committed.endOffset, epoch: this.#committed.epoch }
      this.#committed = { endOffset, epoch, batch: { before, crc: batchCrc(viewOf(bytes), 0) } }
    }
    this.#held = this.#held.filter(({ endOffset }) => endOffset > this.#highWatermark)
    if (this.#held.reduce((size, { bytes }) => size + bytes.length, 0) <= MAX_HELD_BYTES) return
    this.#held = []
    throw new ControllerUnavailable(`the controller has more than ${MAX_HELD_BYTES} bytes of uncommitted metadata`)
  }

  async #loadSnapshot(id: LogPosition): Promise<void> {
    if (id.endOffset < this.#committed.endOffset) throw new MetadataLost(this.#committed)
    const replay = await this.#replayOf(id)
    const published = this.#replaced ?? this.#replay.image
    if (published.offset >= 0) {
      // Even after a restore, a running broker must not take the topics that a snapshot lacks for deleted ones.
      if (!continues(replay.publish().image, positionOf(published))) throw new MetadataLost(this.#committed)
      this.#replaced = published
    }
    this.#replay = replay
    this.#committed = id
    this.#held = []
    // The log may go on behind the snapshot.
    this.#highWatermark = -1
  }

  async #replayOf(id: LogPosition): Promise<MetadataReplay> {
    const replay = new MetadataReplay(MetadataImage.empty)
    const steps = replay.addingSnapshot(await this.#download(id), id)
    if (this.#budget === null) runBlocking(steps)
    else await this.#budget.run(steps)
    return replay
  }

  async #download(id: LogPosition): Promise<Uint8Array> {
    const name = `metadata snapshot ${id.endOffset}-${id.epoch}`
    const parts: Uint8Array[] = []
    for (let position = 0, size = 1; position < size;) {
      const part = await this.#channel.fetchSnapshot(id, position)
      if (part.size > MAX_SNAPSHOT_BYTES) {
        throw new ControllerUnavailable(`${name} has ${part.size} bytes; the limit is ${MAX_SNAPSHOT_BYTES}`)
      }
      if (part.bytes.length === 0) throw new ControllerUnavailable(`${name} ends at byte ${position} of ${part.size}`)
      parts.push(part.bytes)
      position += part.bytes.length
      size = part.size
    }
    const bytes = Buffer.concat(parts)
    const cursor = cursorOver(bytes)
    while (cursor.next()) if (!cursor.verifyCrc()) break
    if (cursor.position < bytes.length) throw new ControllerUnavailable(`${name} is corrupt at byte ${cursor.position}`)
    return bytes
  }
}

const leadershipOf = ({ leaderEpoch, leadershipId }: FetchedMetadata): string => `${leaderEpoch} ${leadershipId}`
