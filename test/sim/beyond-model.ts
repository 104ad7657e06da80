// Two faults at once that no broker can see through: a disk has lost fsynced records without a trace, and the only
// other replica that has them is absent. A quorum then elects the shorter log, and the records are set aside later.

import type { FaultyCluster } from './faulty-cluster.ts'

const BY_QUORUM = 'a restarted replica leads, because a quorum has compared logs'
const FILES_CHANGE = 'files change behind the back of a node'
const ALL_IN_SYNC = 'all replicas are in sync'

export const noteChangedFiles = (cluster: FaultyCluster, id: number) => cluster.note(FILES_CHANGE, { id })
export const noteAllInSync = (cluster: FaultyCluster) => cluster.note(ALL_IN_SYNC)

/** Whether a node whose files were changed has led without an absent replica, and with no other that was in sync. */
export function isBeyondModel(cluster: FaultyCluster, partition = ''): boolean {
  const changed = new Set<string>()
  for (const line of cluster.log()) {
    if (line.includes(FILES_CHANGE)) changed.add(cluster.machine(Number(/ id=(\d+)/.exec(line)![1])))
    else if (line.includes(ALL_IN_SYNC)) changed.clear()
    else if (line.includes(`${BY_QUORUM} partition=${partition}`) && changed.has(line.split(' ')[0]!)) return true
  }
  return false
}
