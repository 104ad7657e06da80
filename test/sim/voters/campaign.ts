// One run of the campaign that changes the voters. The power fails during each change, and no operator helps.
//
//   start ──▶ ( change ─ power failure ─ lose a node or a disk ─ the others serve ─ all return ─ settle ) … ──▶ verify

import { SeededRandom } from '../../../host/simulated/random.ts'
import { type Choices, draw, narrowed, retry } from '../cluster/campaign.ts'
import { shuffled } from '../cluster/faults.ts'
import { FaultyCluster, withCluster } from '../faulty-cluster.ts'
import { requestChange, voterIdsOf, whyNotSettled } from './changes.ts'
import { failPower, type Run } from './power-failure.ts'
import { failPowerIn, WINDOWS, type Window } from './windows.ts'
import { MetadataWriter } from './writer.ts'

const SIZES: Choices<number> = { twoVoters: [1, 2], threeVoters: [2, 3], fourVoters: [4, 4], fiveVoters: [1, 5] }
const CHANGES: Choices<null> = { removal: [3, null], addition: [2, null], replacement: [1, null] }
const LOSSES: Choices<null> = { allReturn: [1, null], deadNode: [4, null], lostDisk: [2, null] }
export const VOTER_ROWS = { ...SIZES, ...CHANGES, ...LOSSES, ...WINDOWS }

/** Into how many changes of etcd's members each one turns. */
const MEMBER_CHANGES = { removal: 1, addition: 2, replacement: 3 }

const CHANGE_COUNT = 2
const MAX_VOTERS = 5
/** In this time the voters learn of a new observer. */
const ANNOUNCE_MS = 1500

/** Returns counts of what happened. Throws if a check fails. `only` names rows of the tables. */
export function runVoterChanges(seed: number, only: readonly string[] = [], onLog?: (line: string) => void) {
  const unknown = only.filter((name) => !(name in VOTER_ROWS))
  if (unknown.length > 0) throw new Error(`the campaign has no row named ${unknown}`)
  const random = new SeededRandom(-seed)
  const choose = <T>(choices: Choices<T>) => draw(narrowed(choices, only) ?? choices, random)
  const named = only.find((name) => name in WINDOWS)
  const window = named === undefined ? undefined : WINDOWS[named]
  const [size, voterCount] = window === undefined ? choose(SIZES) : [named!, window.voterCount]
  const cluster = new FaultyCluster({ 'milena.auto.balance.enable': 'false' }, seed, { voterCount })
  const run = { cluster, random, writer: new MetadataWriter(cluster) }
  const counts: Record<string, number> = { [size]: 1 }
  return withCluster(cluster, onLog, async () => {
    cluster.simulation.network.latencyMs = [0.05, random.pick([0.3, 2, 15])]
    await cluster.startAll(cluster.firstVoterIds)
    if (window !== undefined) await changeIn(run, window)
    for (let left = window === undefined ? CHANGE_COUNT : 0; left > 0; left--) {
      await retry(cluster, async () => whyNotSettled(cluster))
      const before = voterIdsOf(cluster)
      const isPossible = {
        removal: before.length > 1,
        addition: before.length < MAX_VOTERS,
        replacement: before.length > 2,
      }
      const [drawn] = choose(CHANGES)
      const change = isPossible[drawn] ? drawn : isPossible.removal ? 'removal' : 'addition'
      // Fewer than three voters survive no loss, and a replacement has had its loss already.
      const mayLose = change !== 'replacement' && before.length - Number(change === 'removal') >= 3
      const loss = mayLose ? choose(LOSSES)[0] : 'allReturn'
      for (const name of [change, loss]) counts[name] = (counts[name] ?? 0) + 1
      const changedId = await beginChange(run, change, before)
      const leaderId = await failPower(run, changedId, MEMBER_CHANGES[change])
      await recover(run, loss, random.chance(0.7) ? leaderId : random.pick(cluster.nodeIds))
    }
    await retry(cluster, async () => whyNotSettled(cluster))
    for (const id of cluster.nodeIds) {
      await retry(cluster, async () => {
        const missing = await cluster.runUntilSettled(run.writer.missingAt(id))
        return missing.length > 0 ? `node ${id} lacks the acknowledged writes ${missing}` : null
      })
    }
    return { ...counts, writes: run.writer.acknowledged.length, events: cluster.simulation.eventCount }
  })
}

async function changeIn(run: Run, window: Window): Promise<void> {
  const { cluster } = run
  await retry(cluster, async () => whyNotSettled(cluster))
  const followerIds = cluster.nodeIds.filter((id) => id !== cluster.voters!.leaderId)
  const isAdded = window.change === 'addition'
  const id = isAdded ? window.voterCount + 1 : followerIds[0]!
  await cluster.startAll([id])
  await cluster.simulation.run(ANNOUNCE_MS)
  cluster.watch(requestChange(cluster, isAdded ? 'add' : 'remove', id, followerIds.at(-1)!))
  await recover(run, 'deadNode', await failPowerIn(run, window, id))
}

/** Resolves to the id of the node that the change is about. */
async function beginChange({ cluster, random }: Run, change: string, voterIds: readonly number[]): Promise<number> {
  const spareIds = cluster.nodeIds.filter((id) => !voterIds.includes(id))
  const id = random.pick(change !== 'addition' ? voterIds : [...spareIds, cluster.nodeIds.length + 1].slice(0, 1))
  await cluster.startAll([id])
  // A slow disk keeps one member behind the others.
  for (const one of cluster.nodeIds) {
    cluster.node(one).disk.options.syncLatencyMs = [0.3, random.pick(one === id ? [3, 100] : [3, 3, 3, 50])]
  }
  if (change === 'replacement') {
    cluster.wipe(id)
    cluster.beginStart(id)
  } else cluster.watch(requestChange(cluster, change === 'addition' ? 'add' : 'remove', id, random.pick(voterIds)))
  return id
}

/** All nodes run again in the end. */
async function recover({ cluster, random, writer }: Run, loss: string, lostId: number): Promise<void> {
  const { simulation, nodeIds } = cluster
  for (const id of nodeIds) cluster.node(id).disk.options.syncLatencyMs = [0.3, 3]
  if (loss === 'lostDisk') cluster.wipe(lostId)
  const returning = shuffled(nodeIds, random).filter((id) => loss !== 'deadNode' || id !== lostId)
  for (const id of returning) {
    await simulation.run(random.pick([10, 10, 1000]))
    cluster.beginStart(id)
  }
  await retry(cluster, async () => {
    const waiting = returning.filter((id) => cluster.stateOf(id) !== 'running')
    if (waiting.length > 0) return `after the loss ${loss} of node ${lostId}, the nodes ${waiting} do not start`
    return (await cluster.runUntilSettled(writer.write(returning[0]!))) ? null : 'the metadata does not change'
  })
  await cluster.startAll()
}
