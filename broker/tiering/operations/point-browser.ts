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
import type { Suspect } from '../check/backup-check.ts'
import { STATE } from '../check/newest-point.ts'
import { checkPart, DEPTHS, type Fault, type Parts, partsOf } from '../check/point-parts.ts'
import { figuresOf, isPosition, type SavedTopic, type Snapshot, savedPartitionsOf } from '../points/snapshot.ts'
import type { RestorePoint, SnapshotStore } from '../points/snapshot-store.ts'
import { describeQueue, savedQueuesNamed, savedQueuesOf } from '../restore/saved-queues.ts'
import { findPoint } from '../restore/selection.ts'
import { pointBudget } from '../state/tables.ts'

const STEP_MS = 1000
/** A verification takes many steps, and its point may be thinned out before the last. */
const CACHE_MS = 60_000

export function summaryOf(point: RestorePoint): PointSummary {
  const { id, timeMs, completeMs, pin, tieredSize = null, downloadSize = null, omissions } = point
  return { id, timeMs, completeMs, pin, tieredSize, downloadSize, ...(omissions && { omissions }) }
}

/** Gets the places of a step's faults, and none at the end of a verification. */
type OnVerified = (places: readonly Suspect[]) => Promise<unknown>

interface Described {
  readonly description: BackupResults['describe']
  /** By name. */
  readonly topicIds: ReadonlyMap<string, string>
}

interface Verified {
  readonly point: RestorePoint
  readonly snapshot: Snapshot
  readonly parts: Parts
}

/** Its methods reject with BackupError, StoreError or KeyUnavailable. */
export class PointBrowser {
  readonly #host: Host
  readonly #store: ObjectStore
  readonly #snapshots: SnapshotStore
  readonly #onVerified: OnVerified | undefined
  #verified: Verified | null = null
  #newest: { readonly key: string; readonly described: Promise<Described> } | null = null

  constructor(host: Host, store: ObjectStore, snapshots: SnapshotStore, onVerified?: OnVerified) {
    this.#host = host
    this.#store = store
    this.#snapshots = snapshots
    this.#onVerified = onVerified
  }

  async list({ topic }: BackupRequest): Promise<BackupResults['list']> {
    const found: PointSummary[] = []
    for (const point of await this.#snapshots.points()) {
      if (!topic || (await this.#hasTopic(point, topic))) found.push(summaryOf(point))
    }
    return found
  }

  async describe(request: BackupRequest): Promise<BackupResults['describe']> {
    return (await this.#describe(request.point ?? null)).description
  }

  async #describe(pointName: string | null): Promise<Described> {
    const { point, snapshot } = await this.read(pointName)
    const topics = snapshot.topics
      .map((topic) => describeTopic(snapshot, topic))
      .filter(({ name, partitions }) => partitions.length > 0 || !isInternalTopic(name))
    const groupIds = new Set([
      ...snapshot.groups.map(({ id }) => id),
      ...snapshot.shares.filter(isPosition).map(({ groupId }) => groupId),
    ])
    const queues = savedQueuesOf(snapshot).map((queue) => describeQueue(snapshot, queue))
    const summary = summaryOf({ ...point, ...figuresOf(snapshot) })
    return {
      description: { ...summary, topics, queues, groupCount: groupIds.size, isBackup: point.isBackup },
      topicIds: new Map(snapshot.topics.map(({ name, id }) => [name, id])),
    }
  }

  /** null if there is none. Each point is read only once, however many callers ask. */
  async describeNewest(): Promise<Described | null> {
    const key = (await this.#snapshots.list()).at(-1)?.key
    if (key === undefined) return null
    if (this.#newest?.key !== key) this.#newest = { key, described: this.#describe(null) }
    try {
      return await this.#newest.described
    } catch (error) {
      this.#newest = null
      throw error
    }
  }

  /** Reads for about a second. */
  async verify({ point: name = null, cursor }: BackupRequest): Promise<VerifyStep> {
    const { clock, timers } = this.#host
    const isGoingOn = (cursor?.manifest || cursor?.offset) && this.#verified?.point.id === name
    const verified = isGoingOn ? { ...this.#verified! } : await this.#beginVerification(name)
    const { point, snapshot, parts } = verified
    this.#verified = verified
    timers.after(CACHE_MS, () => {
      if (this.#verified === verified) this.#verified = null
    })
    const names = [...parts.keys()]
    let { manifest: at, offset } = cursor ?? { manifest: 0, offset: 0 }
    let found: readonly Fault[] = []
    let size = 0
    for (const endMs = clock.monotonic() + STEP_MS; names[at] !== undefined && clock.monotonic() < endMs;) {
      const place = { part: names[at]!, offset }
      const checked = await checkPart(this.#store, parts, place, DEPTHS.verification).catch(async (error: unknown) => {
        await this.#onVerified?.([{ ...place, hasFailed: true }])
        throw error
      })
      found = found.concat(checked.faults)
      size += checked.size
      offset = checked.nextOffset ?? 0
      if (checked.nextOffset === null) at++
    }
    if (found.length > 0 && findPoint(await this.#snapshots.points(), point.id) === undefined) {
      throw new BackupError(`restore point ${point.id} has expired meanwhile; verify one from milena backups take`)
    }
    const next = names[at] === undefined ? null : { manifest: at, offset }
    const places = new Map(found.map(({ part, offset }) => [part + offset, { part, offset }]))
    if (places.size > 0 || next === null) await this.#onVerified?.([...places.values()])
    const topics = new Map(snapshot.topics.map((topic) => [topic.id, topic.name]))
    const faults = found.map(({ partitionKey, message }) => {
      const [topicId = '', index] = partitionKey.split('/')
      return { topic: topics.get(topicId)!, partition: Number(index), fault: message }
    })
    const { tieredSize, downloadSize } = figuresOf(snapshot)
    return { point: point.id, size, totalSize: tieredSize + downloadSize, faults, cursor: next }
  }

  async #beginVerification(name: string | null): Promise<Verified> {
    const newest = name === null ? (await this.#snapshots.list()).at(-1) : undefined
    // Only the backup coordinator can tell that the object of its newest point is missing.
    await this.#onVerified?.([{ part: STATE, offset: 0 }])
    const { point, snapshot } = await this.read(name)
    if (newest !== undefined && newest.key > point.key) {
      throw new BackupError(`the newest restore point is damaged, so a restore would take ${point.id}; take a new one`)
    }
    return { point, snapshot, parts: await pointBudget(this.#host).run(partsOf(snapshot)) }
  }

  async read(name: string | null): Promise<{ point: RestorePoint; snapshot: Snapshot }> {
    const point = findPoint(await this.#snapshots.points(), name)
    if (point === undefined) throw new NoSuchPoint(`the bucket has no restore point${name === null ? '' : ` ${name}`}`)
    return { point, snapshot: await this.#snapshots.read(point) }
  }

  async #hasTopic(point: RestorePoint, topic: string): Promise<boolean> {
    try {
      const snapshot = await this.#snapshots.read(point, 'any-writer')
      if (savedQueuesNamed(snapshot, topic).length > 0) return true
      return snapshot.topics.some((one) => one.name === topic && describeTopic(snapshot, one).partitions.length > 0)
    } catch (error) {
      // The cluster has dropped the point since it was listed.
      if (error instanceof StoreError && error.reason === 'missing') return false
      throw error
    }
  }
}

function describeTopic(snapshot: Snapshot, topic: SavedTopic): PointTopic {
  const saved = savedPartitionsOf(snapshot, topic)
  const partitions = saved.map(({ partition, tier, startOffset, endOffset }) => {
    return { partition, start: tier?.startOffset ?? startOffset, end: endOffset }
  })
  const size = saved.reduce((all, one) => all + one.size, 0)
  return { name: topic.name, partitionCount: topic.partitionCount, size, partitions }
}
