// One run of the recovery campaign. Within the model of faults it destroys one copy, and every record must be served.
// Beyond it, it destroys any number of copies and ends waits for absent replicas, as an operator can. Records may then
// be lost, but never by a broker's own doing (record-audit.ts).
//
//   start ──▶ ( fault ─ destroy data of stopped nodes ─ some return, one by one ) … ──▶ all return ──▶ verify
//
// The even seeds without voters lose the metadata or start without a disk instead (metadata/campaign.ts).

import { SeededRandom } from '../../../host/simulated/random.ts'
import {
  BACKENDS,
  brokerProperties,
  type Choices,
  draw,
  grownPartitions,
  narrowed,
  without,
} from '../cluster/campaign.ts'
import { ETCD_PROPERTIES } from '../cluster/etcd-faults.ts'
import { shuffled } from '../cluster/faults.ts'
import { BurstPace } from '../cluster/pace.ts'
import { MODE_ROWS, modeProperties, withRareModes } from '../cluster/rare-modes.ts'
import { endWaitsOf } from '../end-waits.ts'
import { SET_UPS, usesInit } from '../init/campaign-cluster.ts'
import { isWithinModel, SIDES, sideOf } from '../model.ts'
import { AuditedCluster, ERRORS } from './audited-cluster.ts'
import { commitMore, converge } from './convergence.ts'
import { armCopyFault, STRIKES } from './copy-faults.ts'
import { claimDestruction, DESTRUCTIONS, FAULTS, type Run, SILENT_LOSSES, start, takeSnapshot } from './faults.ts'
import { giveUpLostLogs } from './lost-logs.ts'
import { METADATA_ROWS, runMetadataLoss } from './metadata/campaign.ts'
import { createTopic, type Topic, Writer } from './topics.ts'

/** The recovery of voters takes the same steps as that of an etcd on other machines, so that has a large share here. */
const METADATA_BACKENDS: typeof BACKENDS = { oneController: [1, {}], oneEtcd: [1, { etcdMembers: 1 }] }
const REPLICA_ROWS = { replicas: null, withinModel: null, ...FAULTS, ...DESTRUCTIONS, ...STRIKES }
export const RECOVERY_ROWS = { ...SIDES, ...MODE_ROWS, ...BACKENDS, ...SET_UPS, ...REPLICA_ROWS, ...METADATA_ROWS }

/** Returns counts of what happened. Throws if a check fails. `only` narrows each table of which it names a row. */
export function runRecovery(seed: number, only: readonly string[] = [], onLog?: (line: string) => void) {
  const unknown = only.filter((name) => !Object.hasOwn(RECOVERY_ROWS, name))
  if (unknown.length > 0) throw new Error(`the recovery campaign has no backend or fault named ${unknown}`)
  const random = new SeededRandom(-seed)
  const isNamed = (rows: object) => only.some((name) => name in rows)
  const backends = narrowed(BACKENDS, only) ?? (isNamed(METADATA_ROWS) ? METADATA_BACKENDS : BACKENDS)
  const [backend, { etcdMembers = 0, voterCount = 0 }] = draw(backends, random)
  if (isNamed(METADATA_ROWS) || (voterCount === 0 && seed % 2 === 0 && !isNamed(REPLICA_ROWS))) {
    if (voterCount > 0) throw new Error('the runs that lose the metadata have no voters')
    return runMetadataLoss(seed, etcdMembers, only, onLog)
  }
  const isWithin = isWithinModel(seed, only, { beyond: SILENT_LOSSES }, 0.4)
  const properties = {
    ...brokerProperties(random),
    ...modeProperties(seed, only),
    ...(etcdMembers > 0 && ETCD_PROPERTIES),
    // The audits expect each replica to stay on its node.
    'milena.auto.balance.enable': 'false',
    'replica.fetch.max.bytes': random.pick(['1', '300', '1048576']),
    'log.cleaner.backoff.ms': random.pick(['300', '1000']),
  }
  const cluster = new AuditedCluster(properties, seed, { etcdMembers, voterCount, isInit: usesInit(seed, only) })
  const counts: Record<string, number> = { [sideOf(isWithin)]: 1, [backend]: 1 }
  return withRareModes(cluster, only, onLog, async () => {
    const { simulation } = cluster
    simulation.network.latencyMs = [0.05, random.pick([0.3, 2, 15])]
    cluster.note(`${sideOf(isWithin)}, ${backend}`)
    await cluster.startAll(random.chance(0.25) ? [1, 2, 3, 4] : [1, 2, 3])
    const errors = [ERRORS.failingDisk, ERRORS.lostFiles]
    if (!isWithin) errors.push(ERRORS.lostRecords, ERRORS.leaderlessCatalog, ERRORS.restoredVoter)
    for (const id of cluster.nodeIds) for (const pattern of errors) cluster.expectErrors(id, pattern)
    if (isWithin) await grownPartitions(cluster)
    const pace = new BurstPace(simulation)
    const target = { cluster, random, pace, partitions: [], mayDestroyCopy: false, isWithinModel: isWithin }
    const topics = [await createTopic(target, false), await createTopic(target, true)]
    cluster.audit(topics)
    const setting = { host: cluster.applicationHost, broker: cluster.bootstrap, pace }
    const writers = topics.map((topic) => new Writer({ ...setting, name: topic.name }, topic, random.fork()))
    const run: Run = {
      ...{ ...target, snapshots: new Map(), active: new Set() },
      destructionsLeft: random.pick(isWithin ? [1] : [1, 1, 2, 6]),
      count(name) {
        counts[name] = (counts[name] ?? 0) + 1
      },
    }
    await cluster.judge(writers, async () => {
      for (const writer of writers) writer.start()
      await commitMore(run, topics)
      await injectFaults(run, only)
      await verify(run, topics, writers)
    })
    const records = topics.reduce((sum, { committed }) => sum + committed.size, 0)
    return { ...counts, ...cluster.checkAccess(), records, events: simulation.eventCount }
  })
}

/** When it returns, all faults have ended. */
async function injectFaults(run: Run, only: readonly string[]): Promise<void> {
  const { cluster, random, pace, active } = run
  const rows = <T>(choices: Choices<T>) =>
    narrowed(choices, only) ?? without(choices, run.isWithinModel ? SILENT_LOSSES : [])
  const drawCounted = <T>(choices: Choices<T>) => {
    const [name, value] = draw(rows(choices), random)
    run.count(name)
    return value
  }
  const downIds = () => shuffled(cluster.nodeIds, random).filter((id) => cluster.stateOf(id) === 'down')
  // The next step meets the reaction to this one, or a fencing, or an unclean election.
  const pass = async () => {
    await cluster.simulation.run(random.pick([20, 300, 1500, 2500, 3500]) * (0.5 + random.fraction()))
    if (!run.isWithinModel && random.chance(0.3)) {
      const names = cluster.audits.map(({ topic }) => topic.name)
      if ((await endWaitsOf(cluster, names)) > 0) run.count('endedWaits')
    }
    if (random.chance(0.6)) await pace.burst(random.between(0, 200))
    if (random.chance(0.3)) takeSnapshot(run, random.pick(cluster.replaceableNodeIds))
    cluster.checkDisks()
    cluster.check()
  }
  const copyFaultChance = random.pick([0, 0.5, 1, 1])
  for (const id of cluster.replaceableNodeIds) takeSnapshot(run, id)
  await pace.burst(random.between(50, 300))
  for (let left = random.between(2, 3); left > 0; left--) {
    for (let count = random.between(1, 2); count > 0; count--) await drawCounted(FAULTS)(run)
    cluster.onFault()
    if (random.chance(0.5)) await pass()
    for (const id of downIds()) if (random.chance(0.35) && claimDestruction(run, id)) drawCounted(DESTRUCTIONS)(run, id)
    for (const end of active) if (random.chance(0.6) && active.delete(end)) end()
    for (const id of downIds()) {
      // Nothing happens while the only controller is away.
      if (left > 1 && cluster.replaceableNodeIds.includes(id) && random.chance(0.3)) continue
      if (random.chance(copyFaultChance)) armCopyFault(run, id, rows(STRIKES))
      await start(run, id)
      if (random.chance(0.8)) await pass()
    }
  }
  await pass()
  // A fault that has just been triggered strikes first.
  await cluster.simulation.run(0)
  cluster.note('all faults end')
  cluster.diskHooks.clear()
  for (const end of active) end()
}

async function verify(run: Run, topics: readonly Topic[], writers: readonly Writer[]): Promise<void> {
  if (!run.isWithinModel) await giveUpLostLogs(run)
  const logs = await converge(run, topics, writers)
  if (logs === null || !run.isWithinModel) return
  for (const audit of run.cluster.audits) audit.checkServed(logs.get(audit.topic.partition)!)
}
