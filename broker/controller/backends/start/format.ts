// What `kafka-storage format` leaves in a directory for the first start: meta.properties, and a snapshot at offset 0
// with the first voters. Older releases of the tool put the feature levels into bootstrap.checkpoint instead.

import type { Disk } from '../../../../host/disk.ts'
import { META_PROPERTIES, METADATA_LOG } from '../../../../storage/file-names.ts'
import { BOOTSTRAP_FILE } from '../../log/bootstrap-file.ts'
import { readQuorumRecords } from '../../log/kafka-voters.ts'
import type { QuorumVoters } from '../../log/quorum.ts'
import { readSnapshotFile } from '../../log/snapshot-file.ts'

/** null unless that tool has formatted the directory. There are no voters after --no-initial-controllers. */
export function readFormat(disk: Disk, path: string): QuorumVoters | null {
  if (!disk.exists(`${path}/${META_PROPERTIES}`)) return null
  const snapshot = readSnapshotFile(disk, `${path}/${METADATA_LOG}`, { endOffset: 0, epoch: 0 })
  if (snapshot === null && !disk.exists(`${path}/${BOOTSTRAP_FILE}`)) return null
  const { kraftVersion, voters } = readQuorumRecords(snapshot === null ? [] : [snapshot])
  return { kraftVersion, voters: voters ?? [] }
}
