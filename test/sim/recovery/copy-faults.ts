// Faults at each step of a copy. They know nothing of how a log is copied: after a replica has returned, one strikes at
// the n-th disk operation of some kind in the partition's folders, either on that node or on another replica.

import type { DiskOperation } from '../../../host/simulated/disk-options.ts'
import { type Choices, draw } from '../cluster/campaign.ts'
import { cutAll } from '../cluster/faults.ts'
import { type DiskHook, isFolder, isInPartition, mayRemoveRecords } from './audited-cluster.ts'
import { claimDestruction, type Run, wipe } from './faults.ts'
import { SEGMENT } from './stored-records.ts'

interface Step {
  readonly maxCount: number
  /** Operations that are rare are awaited on all replicas, because the one that returns may be the source. */
  readonly isRare?: boolean
  matches(operation: DiskOperation, path: string): boolean
}

const IN_SIDE_FOLDER = /-(delete|future|stray)(\/|$)/

const STEPS: Choices<Step> = {
  any: [1, { maxCount: 150, matches: () => true }],
  read: [1, { maxCount: 15, matches: (operation, path) => operation === 'read' && SEGMENT.test(path) }],
  write: [2, { maxCount: 8, matches: (operation, path) => operation === 'write' && SEGMENT.test(path) }],
  removal: [3, { maxCount: 4, matches: mayRemoveRecords }],
  folderSync: [2, { maxCount: 5, matches: (operation, path) => operation === 'sync' && isFolder(path) }],
  folderRename: [4, { maxCount: 4, isRare: true, matches: (call, path) => call === 'rename' && isFolder(path) }],
  sideFolder: [3, { maxCount: 50, isRare: true, matches: (_, path) => IN_SIDE_FOLDER.test(path) }],
}

/** It is called within a disk operation, so whatever ends a process has to wait for the end of the event. */
type Strike = (run: Run, id: number, otherId: number) => void

export const STRIKES: Choices<Strike> = {
  kill: [2, (run, id) => halt(run, id, 'kill')],
  powerLoss: [4, (run, id) => halt(run, id, 'crash')],
  stop: [1, ({ cluster }, id) => cluster.simulation.schedule(0, () => cluster.takeDown(id, 'stop'))],
  fullDisk: [1, fullDisk],
  failingDisk: [1, failingDisk],
  cutLink: [1, cutLink],
  lostSource: [3, lostSource],
}

/** Sets up one fault for a partition of the node that is about to start. */
export function armCopyFault(run: Run, returningId: number, strikes: Choices<Strike>): void {
  const { cluster, random } = run
  if (cluster.auditsOf(returningId).length === 0) return
  const { topic } = random.pick(cluster.auditsOf(returningId))
  const [stepName, step] = draw(STEPS, random)
  const [name, strike] = draw(strikes, random)
  let watchedId = step.isRare ? null : random.chance(0.75) ? returningId : random.pick(topic.replicas)
  let matchesLeft = random.between(1, step.maxCount)
  // This reaches what follows a step outside the partition's folders, such as checkpoints and the parent's fsync.
  let operationsLeft = random.pick([0, 0, 1, random.below(12)])
  const hook: DiskHook = (id, operation, path) => {
    if (id !== (watchedId ?? id)) return null
    if (matchesLeft > 0 && isInPartition(topic, path) && step.matches(operation, path)) matchesLeft--
    if (matchesLeft > 0) return null
    watchedId = id
    if (operationsLeft-- > 0) return null
    cluster.diskHooks.delete(hook)
    const otherId = random.pick(topic.replicas.filter((other) => other !== id))
    const [one, other] = strike === lostSource || random.chance(0.25) ? [otherId, id] : [id, otherId]
    cluster.note(`${name} strikes node ${one} when node ${id} is about to ${operation} ${path}`)
    run.count(name)
    run.count(`${stepName}Steps`)
    strike(run, one, other)
    return null
  }
  cluster.diskHooks.add(hook)
}

/** The disk refuses the rest of this event, so that the process ends between two synchronous calls. */
export function halt({ cluster }: Pick<Run, 'cluster'>, id: number, outage: 'kill' | 'crash'): void {
  const hook: DiskHook = (nodeId, operation) => {
    // A failed fsync would drop pages that the page cache keeps through a kill.
    return nodeId === id && (operation !== 'sync' || outage === 'crash') ? 'failed' : null
  }
  cluster.diskHooks.add(hook)
  cluster.simulation.schedule(0, () => {
    cluster.diskHooks.delete(hook)
    cluster.takeDown(id, outage)
  })
}

function fullDisk({ cluster, active }: Run, id: number): void {
  const { disk } = cluster.node(id)
  disk.options.capacity = disk.usedSize
  active.add(() => {
    cluster.note(`the disk of node ${id} has space`)
    delete disk.options.capacity
  })
}

/** One operation fails, or all in the partitions' folders. A reboot ends that, because an offline log needs one. */
function failingDisk({ cluster, random, active }: Run, id: number): void {
  const isLasting = random.chance(0.5)
  const hook: DiskHook = (nodeId, _, path) => {
    if (nodeId !== id) return null
    if (path !== '/data' && !cluster.audits.some(({ topic }) => isInPartition(topic, path))) return null
    if (!isLasting) cluster.diskHooks.delete(hook)
    return 'failed'
  }
  cluster.diskHooks.add(hook)
  active.add(() => {
    cluster.note(`the disk of node ${id} works again`)
    cluster.diskHooks.delete(hook)
    cluster.takeDown(id, 'crash')
  })
}

function cutLink({ cluster, active }: Run, id: number, otherId: number): void {
  const link = [`node${id}`, `node${otherId}`] as const
  active.add(cutAll(cluster, [link, [link[1], link[0]]]))
}

function lostSource(run: Run, id: number): void {
  const { cluster } = run
  cluster.simulation.schedule(0, () => (claimDestruction(run, id) ? wipe(run, id) : cluster.takeDown(id, 'crash')))
}
