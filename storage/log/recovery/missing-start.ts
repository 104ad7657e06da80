// Notices that the first segments of a log are gone. If the log simply began at what is left, its followers would
// delete their copies of the missing records, and consumers would be reset past them. A log that has no copy anywhere
// does begin there, as in Kafka, unless it holds the broker's own state.
//
// The log start offset checkpoint alone proves nothing, because Kafka omits most of its lines. So the leader epoch
// checkpoint must also reach below the first segment. Messages of the old formats have no epoch, so for them a line
// counts alone, and Milena writes one even for offset 0, which Kafka never does.
//
// A follower that starts anew, and retention on a full disk, delete segments before either checkpoint is written. They
// first leave an empty file named milena-start-OFFSET.

import type { Disk } from '../../../host/disk.ts'
import { writeFile } from '../../checkpoint.ts'
import type { StorageEnvironment } from '../../environment.ts'
import { join, LOG_SUFFIX, TIME_INDEX_SUFFIX } from '../../file-names.ts'
import { Segment } from '../../segment/segment.ts'
import { hole, reportDamage } from '../../segment/segment-damage.ts'
import type { LeaderEpochCache } from '../epochs/leader-epoch-cache.ts'

/** The controller keeps the start of its own log, in the names of its snapshots. */
const METADATA_TOPIC = '__cluster_metadata'
const INTERNAL_PREFIX = '__'
const MARK_PREFIX = 'milena-start-'

interface OpenedLog {
  readonly environment: StorageEnvironment
  readonly directory: string
  readonly topic: string
  readonly logStartOffset: number
  readonly isStartCheckpointed?: boolean
  readonly epochs: LeaderEpochCache
  readonly replicatedEpoch?: number
  readonly config: { readonly isTiered: boolean }
}

/** Reports the missing segments, and puts an empty one in their place if they may return. Throws DiskError. */
export function keepMissingStart(segments: Segment[], log: OpenedLog): void {
  const { baseOffset } = segments[0]!
  if (baseOffset <= log.logStartOffset || log.topic === METADATA_TOPIC) return
  const epochOffset = log.epochs.entries[0]?.startOffset
  // A line may be older than a deletion, after which the first epoch begins with the first segment, or that is empty.
  const mayBeStale =
    log.logStartOffset > 0 && (epochOffset === baseOffset || (epochOffset === undefined && segments[0]!.size === 0))
  const isListed = log.isStartCheckpointed && !mayBeStale
  const startOffset = Math.max(log.logStartOffset, isListed ? 0 : (epochOffset ?? baseOffset))
  if (startOffset >= baseOffset) return
  const mark = findMark(log.environment.host.disk, log.directory)
  if (mark !== undefined && Number(mark.slice(MARK_PREFIX.length)) >= baseOffset) return
  if (log.replicatedEpoch === undefined && !log.config.isTiered && !log.topic.startsWith(INTERNAL_PREFIX)) {
    const fields = { log: log.directory, firstOffset: startOffset, lastOffset: baseOffset - 1 }
    log.environment.host.logger.error(
      'records are missing from the start of a log, which now begins after them',
      fields,
    )
    return
  }
  const segment = placeholder(log.environment, log.directory, startOffset, baseOffset)
  segments.unshift(segment)
  reportDamage(log.environment.host.logger, segment.path(LOG_SUFFIX), segment.damage[0]!)
}

/**
 * Records that the segments below `offset`, of which `first` is one, are deleted on purpose. It renames a file if it
 * can, which a full disk allows. The caller must fsync the directory. Throws DiskError.
 */
export function markStart({ host: { disk } }: StorageEnvironment, first: Segment, offset: number): void {
  const { directory } = first
  const path = join(directory, MARK_PREFIX + offset)
  const mark = findMark(disk, directory)
  if (mark !== undefined) disk.rename(join(directory, mark), path)
  else if (disk.exists(first.path(TIME_INDEX_SUFFIX))) {
    // An empty time index is valid, should the segment stay.
    first.indexes.time.reset()
    disk.rename(first.path(TIME_INDEX_SUFFIX), path)
  }
  writeFile(disk, path, '')
}

function findMark(disk: Disk, directory: string): string | undefined {
  return disk.list(directory).find(({ name }) => name.startsWith(MARK_PREFIX))?.name
}

/** A segment that stands for missing ones. It has no file, which a recovery would take for the end of the log. */
export function placeholder(environment: StorageEnvironment, directory: string, offset: number, nextOffset: number) {
  const segment = new Segment(environment, directory, offset)
  segment.begin()
  segment.damage = [hole({ position: 0, offset }, nextOffset)]
  return segment
}
