// A cluster at an older metadata.version, which no request can lower.

import { snapshotBatches, snapshotFileName } from '../../broker/controller/log/snapshot-file.ts'
import { newRecord } from '../../broker/metadata/records.ts'
import type { Disk } from '../../host/disk.ts'
import { parentOf } from '../../storage/file-names.ts'

/** Formats the metadata directory of node 1 before its first start. */
export function formatAtVersion(disk: Disk, path: string, featureLevel: number): void {
  const level = newRecord('FeatureLevelRecord', featureLevel, { name: 'metadata.version', featureLevel })
  const directory = `${path}/__cluster_metadata-0`
  disk.makeDirectory(directory)
  const file = disk.open(`${directory}/${snapshotFileName({ endOffset: 0, epoch: 0 })}`, 'write')
  file.writeSync([...snapshotBatches([level], 0, 1, 1, null)], 0)
  file.close()
  const meta = disk.open(`${path}/meta.properties`, 'write')
  meta.writeSync([Buffer.from('version=1\nnode.id=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\n')], 0)
  meta.close()
  disk.syncDirectory(parentOf(path))
}
