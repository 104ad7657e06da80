// Keeps other accounts out of a data directory. The metadata, the catalog and the journal hold secrets, and Kafka and
// earlier releases have left them readable by everybody. Only permissions change, so Kafka still opens it.

import { type DirectoryEntry, DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { JOURNAL_MARKER, join, parsePartitionDirectory, QUORUM_DIRECTORY } from '../file-names.ts'

/** The files beside the partitions that can hold secrets. Kafka's bootstrap.checkpoint has SCRAM credentials. */
const SECRET_FILE = /^(\.?milena-|bootstrap\.checkpoint$)/
const OWN_FOLDERS = [JOURNAL_MARKER, QUORUM_DIRECTORY]

const isBrokers = ({ name, isDirectory }: DirectoryEntry): boolean =>
  isDirectory ? OWN_FOLDERS.includes(name) || parsePartitionDirectory(name) !== null : SECRET_FILE.test(name)

/**
 * Closes a directory that others can enter, and those of its entries that `isOwn` accepts. A directory that also has
 * other folders, such as a home directory, stays as it is. What stays open is logged, and never stops the start.
 */
export function makePrivate({ disk, logger }: Pick<Host, 'disk' | 'logger'>, path: string, isOwn = isBrokers): void {
  if (disk.isPrivate(path)) return
  const restrict = (target: string): string | null => {
    try {
      disk.restrict(target)
      return disk.isPrivate(target) ? null : `${target}: its file system keeps no permissions`
    } catch (error) {
      if (error instanceof DiskError) return error.message
      throw error
    }
  }
  const entries = disk.list(path)
  // The entries come first, because a start that finds the directory closed does not look at them.
  const problems = entries.filter(isOwn).flatMap(({ name }) => restrict(join(path, name)) ?? [])
  const foreign = entries.find((entry) => entry.isDirectory && !isOwn(entry) && entry.name !== 'lost+found')
  const reason = foreign === undefined ? restrict(path) : `it also holds the folder ${foreign.name}`
  if (reason === null) logger.info('the directory is now for its owner only', { path })
  else if (problems.length === 0) {
    logger.warn('other users can list the directory, but not read its data; close it with chmod 700', { path, reason })
  } else {
    const fields = { path, reason: problems[0], count: problems.length }
    logger.warn('other users may read secrets in the directory; give it to this user, and run chmod 700 on it', fields)
  }
}
