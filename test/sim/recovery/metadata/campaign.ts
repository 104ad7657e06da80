// A run of the recovery campaign in which the metadata is lost, or a disk is absent and returns, once or twice. All
// such runs are beyond the model of faults. No wait ends by itself, so a record that is not served counts as lost.

import { SeededRandom } from '../../../../host/simulated/random.ts'
import { brokerProperties, type Choices, draw, narrowed } from '../../cluster/campaign.ts'
import { BurstPace } from '../../cluster/pace.ts'
import { modeProperties, withRareModes } from '../../cluster/rare-modes.ts'
import { sickMedium } from '../../cluster/sick-medium.ts'
import { SEVERAL_DISKS } from '../../cluster/stored-logs.ts'
import { usesInit } from '../../init/campaign-cluster.ts'
import { AuditedCluster, ERRORS } from '../audited-cluster.ts'
import { commitMore, converge } from '../convergence.ts'
import { absentDisk } from './absent-disk.ts'
import { CHANGES } from './changes.ts'
import { COMPLICATIONS_WITH_BACKUP, CONTROLLER_LOSSES, ETCD_LOSSES, type Snapshot, STATES } from './losses.ts'
import { loseMetadata } from './lost-metadata.ts'
import { knownAudits, OPERATORS } from './operator.ts'
import { pass, type Run } from './run.ts'
import { Workload } from './workload.ts'

const DISKS: Choices<number> = { oneDisk: [2, 1], twoDisks: [1, 2] }
const MEDIA: Choices<boolean> = { soundMedia: [1, false], sickMedium: [1, true] }
const ROUNDS: Choices<number> = { once: [3, 1], twice: [1, 2] }
const INCIDENTS: Choices<typeof loseMetadata> = { lostMetadata: [3, loseMetadata], absentDisk: [1, absentDisk] }

export const METADATA_ROWS = {
  ...{ metadata: null, ...DISKS, ...MEDIA, ...ROUNDS, ...INCIDENTS, ...CHANGES, ...STATES },
  ...{ ...ETCD_LOSSES, ...CONTROLLER_LOSSES, ...COMPLICATIONS_WITH_BACKUP, ...OPERATORS },
}

export function runMetadataLoss(
  seed: number,
  etcdMembers: number,
  only: readonly string[],
  onLog?: (line: string) => void,
) {
  const random = new SeededRandom(-seed).fork()
  const counts: Record<string, number> = { beyondModel: 1 }
  const count = (name: string): void => {
    counts[name] = (counts[name] ?? 0) + 1
  }
  const drawCounted = <T>(choices: Choices<T>): T => {
    const [name, value] = draw(narrowed(choices, only) ?? choices, random)
    count(name)
    return value
  }
  const directories = SEVERAL_DISKS.slice(0, drawCounted(DISKS))
  const properties = {
    ...brokerProperties(random),
    ...modeProperties(seed, only),
    'log.dirs': directories.join(),
    'log.cleaner.backoff.ms': '1000',
    'milena.scrub.period.ms': '60000',
  }
  const cluster = new AuditedCluster(properties, seed, { etcdMembers, isInit: usesInit(seed, only) })
  return withRareModes(cluster, only, onLog, async () => {
    const { simulation } = cluster
    simulation.network.latencyMs = [0.05, random.pick([0.3, 2, 15])]
    await cluster.startAll(random.chance(0.15) ? [1, 2, 3, 4] : [1, 2, 3])
    for (const id of cluster.nodeIds) for (const pattern of Object.values(ERRORS)) cluster.expectErrors(id, pattern)
    const pace = new BurstPace(simulation)
    const workload = new Workload(cluster, random, pace)
    const run = { cluster, random, pace, workload, directories, draw: drawCounted, count }
    await cluster.judge(workload.writers, () => play(run))
    const records = cluster.audits.reduce((sum, { topic }) => sum + topic.committed.size, 0)
    return { ...counts, ...cluster.checkAccess(), records, events: simulation.eventCount }
  })
}

async function play(run: Run): Promise<void> {
  const { workload } = run
  const snapshots: Snapshot[] = []
  await workload.start()
  for (let left = run.draw(ROUNDS); left > 0; left--) {
    await commitMore(run, workload.lasting)
    if (run.directories.length > 1 && run.draw(MEDIA)) {
      const end = sickMedium(run)
      await pass(run, run.random.pick([0, 1000]))
      end()
    }
    run.cluster.onFault()
    await run.draw(INCIDENTS)(run, snapshots)
  }
  const logs = await converge(run, workload.lasting, workload.writers)
  workload.checkOffsets()
  if (logs === null) return
  for (const audit of await knownAudits(run)) {
    audit.checkServed(logs.get(audit.topic.partition)!)
  }
}
