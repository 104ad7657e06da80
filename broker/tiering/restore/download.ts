// Fills the logs of a restored node from their backup copies, and ends the transactions that were open at the cut. Each
// log is filled beside the empty one and then swapped in, so an interrupted restore goes on with the other logs.

import type { Host } from '../../../host/host.ts'
import { type ObjectStore, StoreError } from '../../../host/object-store.ts'
import { every } from '../../../host/scheduling/every.ts'
import { retry } from '../../../host/scheduling/retry.ts'
import { viewOf } from '../../../protocol/records/batch.ts'
import { buildEndTransactionBatch } from '../../../protocol/records/control.ts'
import { BatchCursor } from '../../../protocol/records/cursor.ts'
import { endOfGaps, NO_GAP } from '../../../protocol/records/gaps.ts'
import { isMirrored } from '../../../storage/log/mirrored-log.ts'
import { type BackupCopy, copyPrefixOf, openSegment } from '../../../storage/remote/backup-copy.ts'
import type { Extent } from '../../../storage/remote/manifest.ts'
import { readSegment, segmentsFrom } from '../../../storage/remote/whole-segments.ts'
import { RestoreError } from '../../metadata/restore-progress.ts'
import { firstOffsetOf, type LogFiller } from '../../replication/log-filler.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import { messageOf } from '../context.ts'
import { figuresOf, type SavedPartition, type Snapshot } from '../points/snapshot.ts'

const PARALLEL_LOGS = 4
const PARALLEL_SEGMENTS = 8
const PROGRESS_MS = 10_000
/** A download of hours must outlast a store that fails for a moment. */
const RETRY = { maxAttempts: 10, firstMs: 3000, maxMs: 3000 }

export interface DownloadOptions {
  readonly host: Host
  readonly store: Pick<ObjectStore, 'get'>
  readonly replicas: Pick<ReplicaManager, 'partitionById' | 'directories' | 'copies'>
  readonly signal: AbortSignal
}

/** No replica of these partitions may have a role. Rejects with RestoreError. */
export async function downloadLogs(options: DownloadOptions, snapshot: Snapshot): Promise<void> {
  const { logger, timers } = options.host
  const progress = { bytes: 0, of: figuresOf(snapshot).downloadSize }
  const logging = every(timers, PROGRESS_MS, () => logger.info('restore: downloading records', progress))
  const store = retrying(options, (size) => (progress.bytes += size))
  const pending = Object.entries(snapshot.partitions).values()
  const work = async (): Promise<void> => {
    for (const [key, saved] of pending) await downloadLog({ ...options, store }, key, saved)
  }
  await Promise.all(Array.from({ length: PARALLEL_LOGS }, work)).finally(() => logging.cancel())
}

async function downloadLog(options: DownloadOptions, key: string, saved: SavedPartition): Promise<void> {
  const { replicas, signal } = options
  const [topicId = '', index] = key.split('/')
  signal.throwIfAborted()
  const partition = replicas.partitionById(topicId, Number(index))
  const empty = partition && replicas.directories.map((one) => one.log(partition.topic, partition.index)).find(Boolean)
  if (!partition || !empty) throw new RestoreError(`the log of partition ${key} cannot be opened`)
  // A tiered log that has nothing to download goes on after the bucket's records by itself.
  const tierEnd = empty.config.isTiered ? (saved.tier?.endOffset ?? 0) : 0
  if (Math.max(empty.logEndOffset, tierEnd) >= saved.endOffset) return
  const filler = replicas.copies.begin(empty)
  const { log } = filler
  try {
    if (saved.copy === undefined) log.truncateFullyAndStartAt(saved.endOffset)
    else await fill(options, filler, copyPrefixOf(key, saved.copy), saved.copy, saved.startOffset)
    if (log.logEndOffset !== saved.endOffset) throw new Error(`its copy ends at offset ${log.logEndOffset}`)
    // The source of a mirrored topic decides its transactions.
    if (!isMirrored(log.config)) endTransactions(options.host, filler, saved, partition.leaderEpoch)
    await filler.synced()
    log.deleteRecordsBefore(saved.startOffset)
    await replicas.copies.swap(filler, () => ({ highWatermark: log.logEndOffset, epochs: [] }))
  } catch (error) {
    const advice = 'remove the cause and start again, or leave the topic out with milena.remote.restore.skip'
    throw new RestoreError(`${partition.topic}-${index} cannot be restored: ${messageOf(error)}; ${advice}`)
  } finally {
    replicas.copies.discard(filler)
  }
}

async function fill({ store }: DownloadOptions, filler: LogFiller, prefix: string, copy: BackupCopy, offset: number) {
  const { log } = filler
  let isFirst = true
  const append = async (segments: readonly Extent[]): Promise<void> => {
    const stored = await Promise.all(segments.map((segment) => readSegment(store, prefix, segment)))
    for (const [at, segment] of segments.entries()) {
      for (const batch of batchesFrom(openSegment(copy, segment, stored[at]!), offset)) {
        if (isFirst) log.truncateFullyAndStartAt(Math.min(offset, firstOffsetOf(batch) ?? offset))
        isFirst = false
        // Only compaction explains a gap to recovery, and the topic's policy may have changed since.
        if (endOfGaps(batch, log.logEndOffset) !== NO_GAP) log.cleanedOffset ??= log.logStartOffset
        filler.append(batch)
      }
    }
    await filler.synced()
  }
  const window: Extent[] = []
  for await (const segment of segmentsFrom(store, { prefix, extents: copy.extents }, offset)) {
    if (window.push(segment) === PARALLEL_SEGMENTS) await append(window.splice(0))
  }
  await append(window)
}

/** One by one, so that the log rolls its segments at their configured size. */
function* batchesFrom(bytes: Uint8Array, offset: number): Generator<Uint8Array> {
  const cursor = new BatchCursor()
  cursor.reset(bytes, viewOf(bytes), 0, bytes.length)
  while (cursor.next())
    if (cursor.lastOffset >= offset) yield bytes.subarray(cursor.position, cursor.position + cursor.size)
}

function endTransactions({ clock }: Host, filler: LogFiller, { commits }: SavedPartition, leaderEpoch: number): void {
  const { log } = filler
  for (const producer of log.producers.state.activeProducers()) {
    if (producer.currentTransactionStartOffset < 0) continue
    const type = commits?.includes(String(producer.producerId)) ? 'commit' : 'abort'
    const marker = buildEndTransactionBatch(
      { ...producer, timestamp: clock.now(), baseOffset: log.logEndOffset, leaderEpoch },
      type,
      Math.max(0, producer.coordinatorEpoch),
    )
    filler.append(marker)
  }
}

function retrying({ host, store, signal }: DownloadOptions, onRead: (size: number) => void) {
  const get: ObjectStore['get'] = async (key, position, size) => {
    const isRetried = (error: unknown) => error instanceof StoreError && error.reason === 'failed'
    const bytes = await retry(host, { ...RETRY, isRetried, signal }, () => store.get(key, position, size))
    onRead(size)
    return bytes
  }
  return { get }
}
