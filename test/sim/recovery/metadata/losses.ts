// The ways to lose the metadata, and what else goes wrong with the nodes at that time.

import { CONTROLLER_COPY, METADATA_POSITION } from '../../../../broker/controller/backends/metadata-copy.ts'
import { METADATA_COPY, METADATA_LOG } from '../../../../storage/file-names.ts'
import type { Backup as EtcdBackup } from '../../../broker/controller/backends/etcd/model-store.ts'
import type { Choices } from '../../cluster/campaign.ts'
import { shuffled } from '../../cluster/faults.ts'
import { type Backup, StoppedDisk } from '../../stopped-disk.ts'
import { FIRST_DISK, type Run, stop } from './run.ts'

export const LOG_PATH = `${FIRST_DISK}/${METADATA_LOG}`
export const COPY_PATH = `${FIRST_DISK}/${METADATA_COPY}`
export const POSITION_PATH = `${FIRST_DISK}/${METADATA_POSITION}`

/** etcd and all disks at one moment. */
export interface Snapshot {
  readonly stamp: number
  readonly etcd: EtcdBackup | undefined
  /** By node id, one for each log directory. */
  readonly disks: ReadonlyMap<number, readonly Backup[]>
}

export interface Incident {
  readonly snapshot: Snapshot
  /** The nodes whose disks know nothing newer than the snapshot. They cannot tell that it is old. */
  readonly unawareIds: Set<number>
  areCopiesLost: boolean
  /** A node that the operator cannot reach until the others serve again. */
  absentId?: number
}

interface Loss {
  readonly hasBackup: boolean
  strike(run: Run, incident: Incident): void
}

export const ETCD_LOSSES: Choices<Loss> = {
  emptyEtcd: [1, { hasBackup: false, strike: (run) => replaceEtcd(run) }],
  oldEtcd: [3, { hasBackup: true, strike: (run, { snapshot }) => replaceEtcd(run, snapshot.etcd) }],
}

export const CONTROLLER_LOSSES: Choices<Loss> = {
  emptyController: [2, { hasBackup: false, strike: (run, incident) => replaceNode(run, incident, 1, false) }],
  oldController: [3, { hasBackup: true, strike: (run, incident) => replaceNode(run, incident, 1, true) }],
  emptyLog: [1, { hasBackup: false, strike: (run) => replaceLog(run, new Map()) }],
  oldLog: [2, { hasBackup: true, strike: (run, { snapshot }) => replaceLog(run, snapshot.disks.get(1)![0]!) }],
}

/** The state of the nodes when the metadata is lost. */
export const STATES: Choices<(run: Run) => unknown> = {
  stoppedNodes: [1, (run) => stop(run, run.cluster.nodeIds)],
  crashedNodes: [1, (run) => stop(run, run.cluster.nodeIds, 'crash')],
  runningNodes: [1, () => {}],
}

type Complication = (run: Run, incident: Incident) => unknown

export const COMPLICATIONS: Choices<Complication> = {
  soundNodes: [2, () => {}],
  emptyNode: [2, (run, incident) => replaceNode(run, incident, run.random.pick(run.cluster.replaceableNodeIds), false)],
  staleNode: [2, (run, incident) => replaceNode(run, incident, run.random.pick(run.cluster.replaceableNodeIds), true)],
  twoUnawareNodes: [1, twoUnawareNodes],
}

/** Without a backup, nothing would be left after the loss of the copies. */
export const COMPLICATIONS_WITH_BACKUP: Choices<Complication> = { ...COMPLICATIONS, lostCopies: [3, lostCopies] }

export function takeSnapshot({ cluster, directories }: Run, stamp: number): Snapshot {
  cluster.note(`snapshot with stamp ${stamp}`)
  const disksOf = (id: number) => directories.map((directory) => StoppedDisk.copyOf(cluster, id, directory))
  return { stamp, etcd: cluster.etcd?.store.backup(), disks: new Map(cluster.nodeIds.map((id) => [id, disksOf(id)])) }
}

export function replaceEtcd({ cluster }: Run, backup?: EtcdBackup): void {
  const etcd = cluster.etcd!
  cluster.note(backup === undefined ? 'etcd is emptied' : 'etcd returns to the snapshot')
  etcd.kill()
  etcd.store.restore(backup)
  etcd.start()
}

export function replaceDisks({ cluster, directories }: Run, id: number, backups?: readonly Backup[]): void {
  cluster.note(`node ${id} ${backups === undefined ? 'is emptied' : 'returns to the snapshot'}`)
  cluster.destroy(id, cluster.auditsOf(id), (disk) => {
    for (const [index, directory] of directories.entries()) disk.restore(backups?.[index] ?? new Map(), directory)
  })
}

function replaceNode(run: Run, { snapshot, unawareIds }: Incident, id: number, hasBackup: boolean): void {
  replaceDisks(run, id, hasBackup ? snapshot.disks.get(id) : undefined)
  unawareIds.add(id)
}

/** One node is stale, and another is stale or empty. One controller is the first of them, if it loses its disk. */
function twoUnawareNodes(run: Run, incident: Incident): void {
  const { cluster, random } = run
  const [first, second] = shuffled(cluster.replaceableNodeIds, random)
  if (cluster.etcd !== null) replaceNode(run, incident, first!, true)
  replaceNode(run, incident, second!, random.chance(0.3))
}

function replaceLog(run: Run, backup: Backup): void {
  run.cluster.note(`the metadata log ${backup.size === 0 ? 'is lost' : 'returns to the snapshot'}`)
  run.cluster.destroy(1, [], (disk) => {
    disk.remove(LOG_PATH)
    for (const [path, bytes] of backup) if (path.startsWith(`${LOG_PATH}/`)) disk.write(path, bytes)
  })
}

async function lostCopies(run: Run, incident: Incident): Promise<void> {
  await stop(run, run.cluster.nodeIds)
  for (const id of run.cluster.nodeIds) removeIfPresent(run, id, COPY_PATH)
  if (run.random.chance(0.5)) removeIfPresent(run, 1, `${FIRST_DISK}/${CONTROLLER_COPY}`)
  incident.areCopiesLost = true
}

/** The node must be down. */
export function removeIfPresent({ cluster }: Run, id: number, path: string): void {
  if (!cluster.node(id).restart().disk.exists(path)) return
  cluster.note(`${path} is removed on node ${id}`)
  new StoppedDisk(cluster.node(id)).remove(path)
}
