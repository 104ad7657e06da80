// Completes or discards the swaps (swap-steps.ts) and deletions that were in progress when the broker stopped, before
// the segments are loaded. Source: LogLoader.removeTempFilesAndCollectSwapFiles.

import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { syncOfDirectory } from '../../durability/sync-files.ts'
import type { StorageEnvironment } from '../../environment.ts'
import { DELETED_SUFFIX, join, LOG_SUFFIX, leadingOffset, SWAP_SUFFIX } from '../../file-names.ts'
import { SegmentScanner } from '../../segment/segment-scanner.ts'
import { isTemporary, nextSwapStep, type Swap } from './swap-steps.ts'

/** Returns the names of the remaining files. */
export function* completeSwaps(environment: StorageEnvironment, directory: string): Coroutine<readonly string[]> {
  const { disk, logger } = environment.host
  const list = (): string[] => disk.list(directory).flatMap((entry) => (entry.isDirectory ? [] : [entry.name]))
  const rename = (from: string, to: string): void => {
    if (to.endsWith(DELETED_SUFFIX)) disk.remove(join(directory, from))
    else disk.rename(join(directory, from), join(directory, to))
  }
  const names = list()
  const temporary = names.filter((name) => isOurs(name) && isTemporary(name))
  if (temporary.length === 0) return names
  for (const name of temporary) if (name.endsWith(DELETED_SUFFIX)) rename(name, name)
  const swap = yield* swapOf(environment, directory, temporary)
  for (;;) {
    // This also precedes the first step, because a kill may have left the names in the page cache alone.
    yield syncOfDirectory(disk, directory)
    const step = nextSwapStep(list().filter(isOurs), swap)
    if (step.length === 0) break
    for (const [from, to] of step) rename(from, to)
  }
  logger.info('an interrupted compaction or deletion was completed', { log: directory, files: temporary.join(',') })
  return list().filter((name) => !name.endsWith(DELETED_SUFFIX))
}

/** The quorum manages the snapshots of the metadata log, which have their own names. */
const isOurs = (name: string): boolean => !name.includes('.checkpoint')

/** A new segment replaces those whose offsets it covers, and the one whose name it takes even if it is empty. */
function* swapOf(environment: StorageEnvironment, directory: string, names: readonly string[]): Coroutine<Swap> {
  const endOffsets = new Map<number, number>()
  for (const name of names.filter((one) => one.endsWith(LOG_SUFFIX + SWAP_SUFFIX))) {
    endOffsets.set(leadingOffset(name), yield* nextOffset(environment, join(directory, name)))
  }
  const replaces = (baseOffset: number, offset: number): boolean =>
    offset === baseOffset || (offset > baseOffset && offset < endOffsets.get(baseOffset)!)
  return { isDecided: false, replaces }
}

function* nextOffset(environment: StorageEnvironment, path: string): Coroutine<number> {
  const file = environment.host.disk.open(path, 'read')
  const scanner = new SegmentScanner(file, 0, file.size())
  let next = leadingOffset(path.slice(path.lastIndexOf('/') + 1))
  try {
    while (scanner.nextInMemory() || (yield* scanner.nextFromFile())) next = scanner.lastOffset + 1
  } finally {
    scanner.close()
    file.close()
  }
  return next
}
