// The restore points from which topics are being downloaded. Each is read once, and kept in memory while a topic needs
// it.

import { NoSuchPoint } from '../../../protocol/backups.ts'
import type { DownloadSpec } from '../../../protocol/controller-annotations.ts'
import { partitionKey } from '../../../storage/remote/manifest.ts'
import { pointsInUse } from '../../metadata/restore-progress.ts'
import type { TieringContext } from '../context.ts'
import type { Snapshot } from '../points/snapshot.ts'
import type { SnapshotStore } from '../points/snapshot-store.ts'
import { withSafeRemovals } from './safe-removals.ts'
import type { Source } from './saved-records.ts'
import { findPoint, withoutDownload } from './selection.ts'

const EMPTY = { startOffset: 0, endOffset: 0 }

export function sourceOf({ partitions }: Snapshot, download: DownloadSpec, topicId: string, index: number): Source {
  const { sourceId, isSkipped } = download
  const key = partitionKey(sourceId ?? topicId, index)
  const saved = partitions[key] ?? EMPTY
  return { key, saved: isSkipped ? withoutDownload(saved) : saved, hasNewId: sourceId !== undefined }
}

export class DownloadSources {
  readonly #snapshots: SnapshotStore
  readonly #read = new Map<string, Promise<Snapshot>>()

  constructor({ metadata }: TieringContext, snapshots: SnapshotStore) {
    this.#snapshots = snapshots
    metadata.subscribe(({ configs }) => {
      for (const id of this.#read.keys()) if (!pointsInUse(configs).has(id)) this.#read.delete(id)
    })
  }

  /** Rejects with NoSuchPoint, StoreError or KeyUnavailable. */
  async snapshot(id: string): Promise<Snapshot> {
    if (!this.#read.has(id)) this.#read.set(id, this.#load(id))
    try {
      return await this.#read.get(id)!
    } catch (error) {
      this.#read.delete(id)
      throw error
    }
  }

  async #load(id: string): Promise<Snapshot> {
    const point = findPoint(await this.#snapshots.points(), id)
    if (point === undefined)
      throw new NoSuchPoint(`restore point ${id} is gone; restore its topics from another point, under other names`)
    return withSafeRemovals(await this.#snapshots.read(point), point)
  }
}
