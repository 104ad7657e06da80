// Repeats the installation of a snapshot that a power failure has undone.
//
// etcd receives the leader's database as INDEX.snap.db, records it in TERM-INDEX.snap and in its log, and renames it to
// `db` without an fsync of the folder. When it closes the former database, it writes the new index into that one too.
// After a power failure, `db` can therefore be the former database, with an index that its content has not reached.
// etcd itself repeats the rename only if the index of `db` is below that of the snapshot.

import type { Host } from '../../../../../host/host.ts'
import { databasePath, snapshotFolder, storedAppliedIndex } from './database-file.ts'

const SNAPSHOT_RECORD = /^[0-9a-f]{16}-([0-9a-f]{16})\.snap$/

/**
 * Precedes each start of a member. The rename is also safe if `db` is good: it has applied the snapshot's index, so
 * that is committed, and etcd replays its log from a snapshot that is no later. Throws DiskError.
 */
export function installLostSnapshot({ disk, logger }: Pick<Host, 'disk' | 'logger'>, dataPath: string): void {
  const folder = snapshotFolder(dataPath)
  if (!disk.exists(folder)) return
  const indexes = disk.list(folder).flatMap(({ name }) => SNAPSHOT_RECORD.exec(name)?.[1] ?? [])
  // A record above the index of `db` is one that etcd installs itself, or that never reached its log.
  const applied = storedAppliedIndex(disk, dataPath)
  const latest = indexes.sort().findLast((index) => BigInt(`0x${index}`) <= applied)
  const received = `${folder}/${latest}.snap.db`
  if (latest === undefined || !disk.exists(received)) return
  disk.rename(received, databasePath(dataPath))
  disk.syncDirectory(folder)
  logger.info('this voter has installed a snapshot of the metadata that it had received before a power failure')
}
