// The metadata log of one leadership, committed in etcd and read from memory. One transaction is in flight at a time,
// and the records that arrive meanwhile share the next. A write whose outcome stays unknown, or that finds another
// `head`, ends the leadership: records are never taken back.

import type { Host } from '../../../../host/host.ts'
import { randomUuid } from '../../../../host/random/random-uuid.ts'
import { sleep } from '../../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { NotCommitted, TooManyRecords } from '../../../metadata/controller-channel.ts'
import type { MetadataImage } from '../../../metadata/image.ts'
import type { MetadataRecord } from '../../../metadata/records.ts'
import { batchesOf, leaderChangeRecord, MAX_BATCH_SIZE } from '../../log/batches.ts'
import type { Quorum, QuorumListener, QuorumVoters, ReadMetadata, SnapshotId, VoterChanges } from '../../log/quorum.ts'
import { encodeSnapshot } from '../../log/snapshot-file.ts'
import type { VoterAccess } from '../voters/access.ts'
import { EtcdError } from './etcd-error.ts'
import type { Head, LeaderRecord } from './layout.ts'
import type { MemoryLog } from './memory-log.ts'
import { type LogStore, partsOf, type Snapshot, type StoredLog } from './store.ts'

const RETRY_MS = 100
/** The lease usually ends a leadership sooner. This is for an etcd that renews leases and takes no writes. */
const WRITE_LIMIT_MS = 10_000

export interface EtcdQuorumOptions {
  readonly host: Host
  readonly store: LogStore
  readonly claim: LeaderRecord
  readonly lease: string
  /** The listener that the claim's address belongs to. */
  readonly listenerName: string
  /** Without voters, the controller is shown as the only one. */
  readonly voters?: VoterAccess | null
  readonly bootstrapSnapshot?: Uint8Array | null
  /** Stretches the limit on a write. */
  readonly slowdown: () => number
  /** Called once if the log accepts no further writes, unless it was closed first. */
  readonly onFailed: (error: Error) => void
}

export class EtcdQuorum implements Quorum {
  readonly nodeId: number
  readonly leaderEpoch: number
  readonly voterChanges: VoterChanges | undefined
  readonly bootstrapSnapshot: Uint8Array | null
  readonly isExternal = true
  listener: QuorumListener = { onCommit() {}, onFailed() {} }
  readonly #options: EtcdQuorumOptions
  readonly #log: MemoryLog
  #head: Head
  /** The newest one last; the previous one is kept for brokers that are still fetching it. */
  #snapshots: Snapshot[]
  /** The end of the queue of transactions. */
  #queue: Promise<unknown> = Promise.resolve()
  #isFlushQueued = false
  #queuedConfirmation: Promise<boolean> | null = null
  #isClosed = false

  /** Reads the log and begins a new epoch. null if another node has written meanwhile. @throws {EtcdError} */
  static async takeOver(options: EtcdQuorumOptions): Promise<EtcdQuorum | null> {
    const { host, store, claim, lease } = options
    const stored = await store.load()
    if (stored === null) return null
    const { epoch, endOffset } = stored.head
    const head = { ...stored.head, epoch: epoch + 1, endOffset: endOffset + 1, writer: claim.writer }
    const bytes = buildBatch({
      baseOffset: endOffset,
      leaderEpoch: head.epoch,
      timestamp: host.clock.now(),
      control: true,
      records: [leaderChangeRecord(claim.nodeId)],
    })
    if (!(await store.takeOver(stored, claim, lease, bytes, head))) return null
    stored.log.addStored(bytes)
    return new EtcdQuorum(options, stored, head)
  }

  private constructor(options: EtcdQuorumOptions, { log, snapshot }: StoredLog, head: Head) {
    this.#options = options
    this.#log = log
    this.#head = head
    this.#snapshots = snapshot === null ? [] : [snapshot]
    this.nodeId = options.claim.nodeId
    this.bootstrapSnapshot = options.bootstrapSnapshot ?? null
    this.leaderEpoch = head.epoch
    this.voterChanges = options.voters?.own?.changes()
  }

  get voters(): QuorumVoters {
    const { voters, claim, listenerName } = this.#options
    if (voters) return voters.quorumVoters
    const only = {
      voterId: claim.nodeId,
      voterDirectoryId: ZERO_UUID,
      endpoints: [{ name: listenerName, host: claim.host, port: claim.port }],
      kraftVersionFeature: { minSupportedVersion: 0, maxSupportedVersion: 0 },
    }
    return { kraftVersion: 0, voters: [only] }
  }

  get logSize(): number {
    return this.#log.size
  }

  get logStartOffset(): number {
    return this.#log.startOffset
  }

  get logEndOffset(): number {
    return this.#log.endOffset
  }

  get highWatermark(): number {
    return this.#head.endOffset
  }

  get latestSnapshot(): SnapshotId | null {
    const latest = this.#snapshots.at(-1)
    return latest === undefined ? null : { endOffset: latest.endOffset, epoch: latest.epoch }
  }

  append(records: readonly MetadataRecord[], divisible: boolean): number {
    if (this.#isClosed) throw new NotCommitted('this node is no longer the controller')
    const { leaderEpoch } = this
    const timestamp = this.#options.host.clock.now()
    for (const inputs of batchesOf(records, divisible)) {
      const baseOffset = this.logEndOffset
      const bytes = buildBatch({ baseOffset, leaderEpoch, timestamp, records: inputs })
      if (bytes.length > MAX_BATCH_SIZE) throw new TooManyRecords(bytes.length, MAX_BATCH_SIZE)
      this.#log.add({ bytes, endOffset: baseOffset + inputs.length, epoch: leaderEpoch })
      if (!this.#isFlushQueued) void this.#enqueue(() => this.#flush())
      this.#isFlushQueued = true
    }
    return this.logEndOffset - 1
  }

  async confirmLeadership(): Promise<void> {
    // A compare that is already in flight may have been evaluated before this call.
    this.#queuedConfirmation ??= this.#enqueue(() => {
      this.#queuedConfirmation = null
      return this.#persist(() => this.#options.store.confirm(this.#head))
    })
    if (!(await this.#queuedConfirmation)) throw new NotCommitted('this node is no longer the controller')
  }

  stateVoters(): void {
    throw new Error('assertion: a log in etcd has no voters to record')
  }

  endOffsetForEpoch(epoch: number): SnapshotId {
    return this.#log.endOffsetForEpoch(epoch)
  }

  read(offset: number, maxSize: number, done: ReadMetadata): void {
    done(ErrorCode.NONE, this.#log.read(offset, this.highWatermark, maxSize))
  }

  replay(offset: number, onBatches: (bytes: Uint8Array) => void): void {
    for (const bytes of this.#log.read(offset, this.logEndOffset)) onBatches(bytes)
  }

  readSnapshot({ endOffset, epoch }: SnapshotId): Uint8Array | null {
    return this.#snapshots.find((one) => one.endOffset === endOffset && one.epoch === epoch)?.bytes ?? null
  }

  writeSnapshot(image: MetadataImage, done: (error: Error | null, size: number) => void): void {
    // The log is kept from the previous snapshot on, for brokers that lag.
    this.#report(this.#writeSnapshot(image, this.latestSnapshot?.endOffset ?? 0), done)
  }

  async findDamage(): Promise<string | null> {
    try {
      await this.#options.store.load({ mayGrow: true })
      return null
    } catch (error) {
      if (error instanceof EtcdError && error.reason === 'damaged') return error.message
      throw error
    }
  }

  /** The image's last records are committed first, because their transaction is ahead in the queue. */
  rewrite(image: MetadataImage, done: (error: Error | null, size: number) => void): void {
    this.#report(this.#writeSnapshot(image, image.offset + 1), done)
  }

  #report(writing: Promise<number>, done: (error: Error | null, size: number) => void): void {
    writing.then(
      (size) => {
        if (!this.#isClosed) done(null, size)
      },
      (error: Error) => done(error, 0),
    )
  }

  close(): void {
    this.#isClosed = true
  }

  /** The parts take turns with appends. The log is kept from the append that holds `keptOffset` on. */
  async #writeSnapshot(image: MetadataImage, keptOffset: number): Promise<number> {
    const { host, store } = this.#options
    const bytes = Buffer.concat(await encodeSnapshot(host, image, null))
    const snapshot = { endOffset: image.offset + 1, epoch: image.epoch, bytes }
    const partsId = randomUuid(host.random)
    for (const [part, value] of partsOf(bytes).entries()) {
      await this.#enqueue(() => this.#persist(() => store.putSnapshotPart(this.#head, partsId, part, value)))
    }
    const logStartOffset = this.#log.appendStartAt(keptOffset)
    await this.#enqueue(async () => {
      await this.#persist(() => store.commitSnapshot(this.#head, snapshot, partsId, logStartOffset))
      this.#snapshots = [...this.#snapshots.slice(-1), snapshot]
      this.#log.deleteBefore(logStartOffset)
    })
    return bytes.length
  }

  async #flush(): Promise<void> {
    this.#isFlushQueued = false
    const head = this.#head
    const next = { ...head, endOffset: this.logEndOffset }
    const parts = partsOf(Buffer.concat(this.#log.read(head.endOffset, next.endOffset)))
    for (const [part, value] of parts.entries()) {
      await this.#persist(() =>
        this.#options.store.appendPart(head, part, value, part === parts.length - 1 ? next : null),
      )
    }
    this.#head = next
    this.#log.onCommitted(next.endOffset)
    this.listener.onCommit()
  }

  /** Runs the job after all earlier ones. Resolves to false if the leadership has ended. */
  #enqueue(job: () => Promise<void>): Promise<boolean> {
    const result = this.#queue.then(async () => {
      try {
        if (!this.#isClosed) await job()
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error
        this.#fail(error)
      }
      return !this.#isClosed
    })
    this.#queue = result
    return result
  }

  /** Repeats a transaction until its outcome is known. @throws {EtcdError} unless it has succeeded. */
  async #persist(transaction: () => Promise<boolean>): Promise<void> {
    const { clock, timers } = this.#options.host
    const startMs = clock.monotonic()
    const isLate = () => clock.monotonic() - startMs > WRITE_LIMIT_MS * this.#options.slowdown()
    while (!this.#isClosed) {
      try {
        if (await transaction()) return
        break
      } catch (error) {
        if (!(error instanceof EtcdError) || error.reason !== 'unavailable' || isLate()) throw error
      }
      await sleep(timers, RETRY_MS)
    }
    throw new EtcdError('refused', 'the log in etcd has changed: another node has taken over, or etcd was restored')
  }

  #fail(error: Error): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.listener.onFailed(error, true)
    this.#options.onFailed(error)
  }
}
