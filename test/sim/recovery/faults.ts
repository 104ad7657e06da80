// The faults of the recovery campaign that stop nodes and destroy their data. They may strike any number of replicas.

import { LEADER_EPOCH_CHECKPOINT, leadingOffset } from '../../../storage/file-names.ts'
import type { Choices } from '../cluster/campaign.ts'
import { outage, partition, shuffled, type Target } from '../cluster/faults.ts'
import { storedBatches, storedSegments } from '../cluster/stored-logs.ts'
import { type Backup, StoppedDisk } from '../stopped-disk.ts'
import type { AuditedCluster } from './audited-cluster.ts'

export interface Run extends Target {
  readonly cluster: AuditedCluster
  /** By node id. */
  readonly snapshots: Map<number, Backup[]>
  /** The functions that end the faults in force. */
  readonly active: Set<() => void>
  /** How many more times data may be destroyed. */
  destructionsLeft: number
  count(name: string): void
}

const OUTAGES = ['crash', 'kill', 'stop'] as const
/** A clean stop that takes longer waits for another node. */
const STOP_MS = 300

export const FAULTS: Choices<(run: Run) => unknown> = {
  absence: [4, absence],
  outage: [1, (run) => lasting(run, outage(run))],
  restart: [3, restart],
  allDown: [4, allDown],
  rollback: [2, rollback],
  partition: [1, (run) => lasting(run, partition(run))],
}

type Destruction = (run: Run, id: number) => void

export const DESTRUCTIONS: Choices<Destruction> = {
  restore: [5, restore],
  wipe: [2, wipe],
  lostEnd: [2, lostEnd],
  lostFolder: [1, lostFolder],
  lostEpochs: [2, lostEpochs],
}

/** These lose records without a trace, which is beyond the model of faults. */
export const SILENT_LOSSES = ['restore', 'lostEnd', 'rollback']

async function lasting({ active }: Run, fault: ReturnType<typeof outage>): Promise<void> {
  const end = await fault
  if (end !== undefined) active.add(end)
}

async function takeDown({ cluster, random }: Run, id: number): Promise<void> {
  cluster.takeDown(id, random.pick(OUTAGES))
  if (cluster.stateOf(id) === 'stopping') await cluster.simulation.run(STOP_MS)
}

export async function start({ cluster }: Run, id: number): Promise<void> {
  cluster.beginStart(id)
  // The first steps of a start are no event of the simulation, so a kill would not stop them.
  await cluster.simulation.run(0)
}

/** A replica falls behind, while the others write and compact. */
async function absence(run: Run): Promise<void> {
  const { cluster, random } = run
  const { replicas } = random.pick(cluster.audits).topic
  await takeDown(run, random.pick(cluster.replaceableNodeIds.filter((id) => replicas.includes(id))))
  await writeAndCompact(run)
}

async function writeAndCompact({ cluster, random, pace }: Run): Promise<void> {
  for (let left = random.between(2, 4); left > 0; left--) {
    await cluster.simulation.run(random.between(500, 1200))
    await pace.burst(random.between(40, 120))
  }
}

/** A partition's replicas stop, and the last one returns alone from a snapshot. The others have compacted beyond it. */
async function rollback(run: Run): Promise<void> {
  const { cluster, random } = run
  const { replicas } = random.pick(cluster.audits).topic
  const ids = shuffled(replicas, random).filter((id) => cluster.replaceableNodeIds.includes(id))
  const id = ids.pop()!
  if (!claimDestruction(run, id)) return
  await writeAndCompact(run)
  for (const other of ids) await takeDown(run, other)
  await cluster.simulation.run(random.pick([0, 1500]))
  cluster.takeDown(id, 'crash')
  restore(run, id)
  await start(run, id)
  await writeAndCompact(run)
}

async function restart(run: Run): Promise<void> {
  const { cluster, random } = run
  for (const id of shuffled(cluster.nodeIds, random)) {
    if (cluster.stateOf(id) !== 'running' || random.chance(0.25)) continue
    await takeDown(run, id)
    await start(run, id)
  }
}

/** All nodes go down, or all replicas of a partition, which may leave a controller to see it. */
async function allDown(run: Run): Promise<void> {
  const { cluster, random } = run
  const ids = random.pick([cluster.nodeIds, ...cluster.audits.map(({ topic }) => topic.replicas)])
  const isPowerLoss = random.chance(0.5)
  for (const id of shuffled(ids, random)) {
    if (isPowerLoss) cluster.takeDown(id, 'crash')
    else await takeDown(run, id)
  }
}

export function takeSnapshot({ cluster, snapshots }: Run, id: number): void {
  const earlier = snapshots.get(id) ?? []
  cluster.note(`snapshot ${earlier.length} of node ${id}, which is ${cluster.stateOf(id)}`)
  snapshots.set(id, [...earlier, StoppedDisk.copyOf(cluster, id)])
}

/** Uses up one of the run's destructions, if the node's data may be destroyed. */
export function claimDestruction(run: Run, id: number): boolean {
  const { cluster } = run
  return cluster.replaceableNodeIds.includes(id) && cluster.auditsOf(id).length > 0 && run.destructionsLeft-- > 0
}

function restore({ cluster, random, snapshots }: Run, id: number): void {
  const index = random.below(snapshots.get(id)!.length)
  cluster.note(`node ${id} is restored from snapshot ${index}`)
  cluster.destroy(id, cluster.auditsOf(id), (disk) => disk.restore(snapshots.get(id)![index]!))
}

export function wipe({ cluster }: Run, id: number): void {
  cluster.note(`wipe node ${id}`)
  cluster.destroy(id, cluster.auditsOf(id), (disk) => disk.restore(new Map()))
}

function lostFolder({ cluster, random }: Run, id: number): void {
  const audit = random.pick(cluster.auditsOf(id))
  cluster.note(`node ${id} loses the folder ${audit.topic.partition}`)
  cluster.destroy(id, [audit], (disk) => disk.remove(`/data/${audit.topic.partition}`))
}

/** No record goes with the checkpoint, so no copy counts as destroyed. */
function lostEpochs({ cluster, random }: Run, id: number): void {
  const { partition, isCompacted } = random.pick(cluster.auditsOf(id)).topic
  // Compaction may have removed all batches of an epoch, so a replica that still has them reports a truncation
  // (docs/internals/durability.md). The audit demands every record nevertheless.
  const report = new RegExp(`log truncated below its high watermark.* partition=${partition} `)
  for (const otherId of isCompacted ? cluster.nodeIds : []) cluster.expectErrors(otherId, report)
  const names = random.pick([[''], ['', '.crc']]).map((suffix) => LEADER_EPOCH_CHECKPOINT + suffix)
  cluster.note(`${partition} on node ${id} loses ${names.join(' and ')}`)
  cluster.destroy(id, [], (disk) => {
    for (const name of cluster.node(id).disk.names(`/data/${partition}`)) {
      if (names.includes(name)) disk.remove(`/data/${partition}/${name}`)
    }
  })
}

/** A log ends before or within one of its last batches. Later segments go too, or the damage would be in its middle. */
function lostEnd({ cluster, random }: Run, id: number): void {
  const audit = random.pick(cluster.auditsOf(id))
  const { name: topic, partition } = audit.topic
  const batches = storedSegments(cluster.node(id).disk, { topic, partition: 0 }).flatMap((segment) => {
    return storedBatches(cluster.node(id).disk.bytes(segment.path)).map((batch) => ({ segment, batch }))
  })
  if (batches.length === 0) return
  const { segment, batch } = random.pick(batches.slice(-6))
  const size = batch.position + random.pick([0, random.below(batch.size)])
  cluster.note(`${partition} on node ${id} loses its end from offset ${batch.baseOffset}`, { path: segment.path, size })
  cluster.destroy(id, [audit], (disk) => {
    for (const name of cluster.node(id).disk.names(`/data/${partition}`)) {
      if (leadingOffset(name) >= segment.endOffset) disk.remove(`/data/${partition}/${name}`)
    }
    disk.write(segment.path, disk.read(segment.path).subarray(0, size))
  })
}
