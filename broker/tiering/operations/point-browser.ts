// Lists, describes and verifies restore points. It only reads the bucket, so it also serves where no cluster runs.

import type { Host } from '../../../host/host.ts'
import { type ObjectStore, StoreError } from '../../../host/object-store.ts'
import {
  BackupError,
  type BackupRequest,
  type BackupResults,
  NoSuchPoint,
  type PointSummary,
  type PointTopic,
  type VerifyStep,
} from '../../../protocol/backups.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import { type BackupCopy, copyPrefixOf, openSegment } from '../../../storage/remote/backup-copy.ts'
import { type Extent, type Manifest, partitionKey, prefixOf } from '../../../storage/remote/manifest.ts'
import { readTails, tailGroups, tailSize } from '../../../storage/remote/packs.ts'
import { readSegment, segmentsFrom } from '../../../storage/remote/whole-segments.ts'
import { downloadSizeOf, figuresOf, type SavedTopic, type Snapshot } from '../points/snapshot.ts'
import type { RestorePoint, SnapshotStore } from '../points/snapshot-store.ts'
import { findPoint } from '../restore/selection.ts'

const STEP_MS = 1000
const PARALLEL_SEGMENTS = 4
/** A verification takes many steps, and its point may be thinned out before the last. */
const CACHE_MS = 60_000

export function summaryOf({ id, timeMs, completeMs, pin, tieredSize, downloadSize }: RestorePoint): PointSummary {
  return { id, timeMs, completeMs, pin, tieredSize: tieredSize ?? null, downloadSize: downloadSize ?? null }
}

interface Checked {
  readonly topic: string
  readonly partition: number
  readonly prefix: string
  readonly manifest: Manifest | BackupCopy
}

/** Its methods reject with BackupError, StoreError or KeyUnavailable. */
export class PointBrowser {
  readonly #host: Host
  readonly #store: ObjectStore
  readonly #snapshots: SnapshotStore
  #verified: { readonly point: RestorePoint; readonly snapshot: Snapshot } | null = null

  constructor(host: Host, store: ObjectStore, snapshots: SnapshotStore) {
    this.#host = host
    this.#store = store
    this.#snapshots = snapshots
  }

  async list({ topic }: BackupRequest): Promise<BackupResults['list']> {
    const found: PointSummary[] = []
    for (const point of await this.#snapshots.points()) {
      if (!topic || (await this.#hasTopic(point, topic))) found.push(summaryOf(point))
    }
    return found
  }

  async describe(request: BackupRequest): Promise<BackupResults['describe']> {
    const { point, snapshot } = await this.read(request.point ?? null)
    const topics = snapshot.topics
      .map((topic) => describeTopic(snapshot, topic))
      .filter(({ name, partitions }) => partitions.length > 0 || !isInternalTopic(name))
    const groupIds = new Set([...snapshot.groups.map(({ id }) => id), ...snapshot.shares.map(({ groupId }) => groupId)])
    return { ...summaryOf({ ...point, ...figuresOf(snapshot) }), topics, groupCount: groupIds.size }
  }

  /** Reads for about a second. */
  async verify({ point: name = null, cursor }: BackupRequest): Promise<VerifyStep> {
    const { clock, timers } = this.#host
    const isGoingOn = (cursor?.manifest || cursor?.offset) && this.#verified?.point.id === name
    const newest = name === null ? (await this.#snapshots.list()).at(-1) : undefined
    const read = { ...(isGoingOn ? this.#verified! : await this.read(name)) }
    const { id, key } = read.point
    if (newest !== undefined && newest.key > key) {
      throw new BackupError(`the newest restore point is damaged, so a restore would take ${id}; take a new one`)
    }
    this.#verified = read
    timers.after(CACHE_MS, () => {
      if (this.#verified === read) this.#verified = null
    })
    const all = [...manifestsOf(read.snapshot), ...tailGroups(tailsOf(read.snapshot))]
    const faults: VerifyStep['faults'][number][] = []
    let { manifest: at, offset } = cursor ?? { manifest: 0, offset: 0 }
    let size = 0
    for (const endMs = clock.monotonic() + STEP_MS; all[at] !== undefined && clock.monotonic() < endMs; ) {
      const checked = all[at]!
      if (Array.isArray(checked)) {
        const pieces = await readTails(this.#store, checked)
        for (const [, { topic, partition, tail }] of checked) {
          const lost = tail.pieces.map((piece) => pieces.get(piece)).find((one) => one instanceof StoreError)
          if (lost !== undefined) faults.push({ topic, partition, fault: lost.message })
          size += tailSize(tail)
        }
        at++
        continue
      }
      const { topic, partition, manifest } = checked
      const onFault = (fault: string) => faults.push({ topic, partition, fault })
      const segments = await this.#check(checked, Math.max(offset, manifest.startOffset), onFault)
      for (const segment of segments) size += segment.size
      offset = segments.at(-1)?.endOffset ?? manifest.endOffset
      if (offset >= manifest.endOffset) [at, offset] = [at + 1, 0]
    }
    if (faults.length > 0 && findPoint(await this.#snapshots.points(), id) === undefined) {
      throw new BackupError(`restore point ${id} has expired meanwhile; verify one from milena backups take`)
    }
    const { tieredSize, downloadSize } = figuresOf(read.snapshot)
    const next = all[at] === undefined ? null : { manifest: at, offset }
    return { point: id, size, totalSize: tieredSize + downloadSize, faults, cursor: next }
  }

  async read(name: string | null): Promise<{ point: RestorePoint; snapshot: Snapshot }> {
    const point = findPoint(await this.#snapshots.points(), name)
    if (point === undefined) throw new NoSuchPoint(`the bucket has no restore point${name === null ? '' : ` ${name}`}`)
    return { point, snapshot: await this.#snapshots.read(point) }
  }

  async #hasTopic(point: RestorePoint, topic: string): Promise<boolean> {
    try {
      const snapshot = await this.#snapshots.read(point, 'any-writer')
      return snapshot.topics.some((one) => one.name === topic && describeTopic(snapshot, one).partitions.length > 0)
    } catch (error) {
      // The cluster has dropped the point since it was listed.
      if (error instanceof StoreError && error.reason === 'missing') return false
      throw error
    }
  }

  /** Checks the next few segments, and resolves to them. A page that is lost ends the check of its manifest. */
  async #check({ prefix, manifest }: Checked, offset: number, onFault: (fault: string) => void): Promise<Extent[]> {
    const report = (error: unknown): void => {
      if (!(error instanceof StoreError) || error.reason === 'failed') throw error
      onFault(error.message)
    }
    const segments: Extent[] = []
    try {
      for await (const segment of segmentsFrom(this.#store, { prefix, extents: manifest.extents }, offset)) {
        const expected = segments.at(-1)?.endOffset ?? offset
        if (segment.baseOffset > expected)
          onFault(`offsets ${expected} to ${segment.baseOffset - 1} were never uploaded`)
        if (segments.push(segment) === PARALLEL_SEGMENTS) break
      }
    } catch (error) {
      report(error)
      return []
    }
    const check = async (segment: Extent): Promise<void> => {
      const bytes = await readSegment(this.#store, prefix, segment)
      if ('key' in manifest) openSegment(manifest, segment, bytes)
    }
    await Promise.all(segments.map((segment) => check(segment).catch(report)))
    return segments
  }
}

export function savedPartitionsOf({ partitions }: Snapshot, { id, partitionCount }: SavedTopic) {
  return Array.from({ length: partitionCount }).flatMap((_, partition) => {
    const key = partitionKey(id, partition)
    const saved = partitions[key]
    return saved ? { ...saved, key, partition, size: (saved.tier?.size ?? 0) + downloadSizeOf(saved) } : []
  })
}

function describeTopic(snapshot: Snapshot, topic: SavedTopic): PointTopic {
  const saved = savedPartitionsOf(snapshot, topic)
  const partitions = saved.map(({ partition, tier, startOffset, endOffset }) => {
    return { partition, start: tier?.startOffset ?? startOffset, end: endOffset }
  })
  const size = saved.reduce((all, one) => all + one.size, 0)
  return { name: topic.name, partitionCount: topic.partitionCount, size, partitions }
}

function tailsOf(snapshot: Snapshot) {
  return snapshot.topics.flatMap((topic) =>
    savedPartitionsOf(snapshot, topic).flatMap(({ key, partition, tail }) =>
      tail ? [[key, { topic: topic.name, partition, tail }] as const] : [],
    ),
  )
}

function manifestsOf(snapshot: Snapshot): Checked[] {
  return snapshot.topics.flatMap((topic) =>
    savedPartitionsOf(snapshot, topic).flatMap(({ key, partition, tier, copy }) => [
      ...(tier ? [{ topic: topic.name, partition, prefix: prefixOf(key), manifest: tier }] : []),
      ...(copy ? [{ topic: topic.name, partition, prefix: copyPrefixOf(key, copy), manifest: copy }] : []),
    ]),
  )
}
