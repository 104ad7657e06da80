// Two faults at once that no broker can see through: a disk has lost fsynced records without a trace, and the only
// other replica that has them is absent. A quorum then elects the shorter log, and the records are set aside later.

import type { FaultyCluster } from './faulty-cluster.ts'
import type { Topic } from './recovery/topics.ts'

const BY_QUORUM = 'a restarted replica leads, because a quorum has compared logs'
const FILES_CHANGE = 'files change behind the back of a node'
const ALL_IN_SYNC = 'all replicas are in sync'

export const noteChangedFiles = (cluster: FaultyCluster, id: number) => cluster.note(FILES_CHANGE, { id })
export const noteAllInSync = (cluster: FaultyCluster) => cluster.note(ALL_IN_SYNC)

/** Counts the replicas that took part in the logged election, so that a broker's claim of a quorum excuses nothing. */
function hadQuorum(line: string, { replicas, minInsyncReplicas }: Topic): boolean {
  const absentCount = / without="?([\d,]+)/.exec(line)?.[1].split(',').length ?? 0
  const presentCount = replicas.length - absentCount
  return 2 * presentCount > replicas.length || (replicas.length === 2 && minInsyncReplicas === 1)
}

/** Whether a node whose files were changed has led without an absent replica, and with no other that was in sync. */
export function isBeyondModel(cluster: FaultyCluster, topic: Topic): boolean {
  const changed = new Set<string>()
  for (const line of cluster.log()) {
    if (line.includes(FILES_CHANGE)) changed.add(cluster.machine(Number(/ id=(\d+)/.exec(line)![1])))
    else if (line.includes(ALL_IN_SYNC)) changed.clear()
    else if (line.includes(`${BY_QUORUM} partition=${topic.partition}`)) {
      if (changed.has(line.split(' ')[0]!) && hadQuorum(line, topic)) return true
    }
  }
  return false
}
