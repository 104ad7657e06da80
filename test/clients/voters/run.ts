// Clusters whose voters run their own etcd. `--path` takes the etcd on the PATH instead of that of the archives.
//
//   node --conditions=milena-source test/clients/voters/run.ts [--path] [SUITE…]

import { parseArgs } from 'node:util'
import { usePinnedEtcd } from '../cluster/servers.ts'
import { Report } from '../harness.ts'
import { balancer, changes, moves } from './changes.ts'
import { cleanRestarts } from './clean-restarts.ts'
import { controllerConfigs } from './controller-configs.ts'
import { serversOf } from './dynamic-site.ts'
import { cores, fullDisk, instances, restore } from './features.ts'
import { fromEtcd, fromEtcdChecks, fromLostEtcd, fromSecuredEtcd } from './from-etcd.ts'
import { lifeCycle } from './life-cycle.ts'
import { workersUnderLimit } from './limited-workers.ts'
import { lostSnapshot } from './lost-snapshot.ts'
import { growth, recovery, rollback } from './metadata.ts'
import { newMachines } from './new-machines.ts'
import { dynamicCores, dynamicInstances, dynamicRecovery, problems } from './observers.ts'
import { renewal } from './renewal.ts'
import { health, repairs } from './repairs.ts'
import { oneController, secured } from './secured.ts'
import { securing } from './securing.ts'
import { Site } from './site.ts'
import { validation } from './validation.ts'
import { versions } from './versions.ts'
import { workers } from './workers.ts'

const SUITES = {
  changes,
  moves,
  balancer,
  newMachines,
  problems,
  cleanRestarts,
  dynamicRecovery,
  dynamicCores,
  dynamicInstances,
  lifeCycle,
  health,
  repairs,
  lostSnapshot,
  versions,
  secured,
  securing,
  renewal,
  oneController,
  controllerConfigs,
  growth,
  fromEtcd,
  fromEtcdChecks,
  fromSecuredEtcd,
  fromLostEtcd,
  recovery,
  recoveryDynamic: (site: Site) => recovery(site, [4]),
  rollback,
  rollbackKept: (site: Site) => rollback(site, 2),
  cores,
  instances,
  restore,
  restoreDynamic: (site: Site) => restore(site, serversOf(site, [1, 2, 3])),
  validation,
  fullDisk,
  workers,
  workersUnderLimit,
  workersAtLength: (site: Site) => workers(site, [1, 2, 3], 4),
}
const { values, positionals } = parseArgs({ allowPositionals: true, options: { path: { type: 'boolean' } } })
if (!values.path) usePinnedEtcd()

// The workers have steps of their own in CI.
const usual = Object.keys(SUITES).filter((name) => !name.startsWith('workers'))
const report = new Report('voters')
for (const name of positionals.length > 0 ? positionals : usual) {
  const site = new Site()
  // Each check of a suite builds on the earlier ones.
  for (const [fact, check] of Object.entries(SUITES[name](site))) {
    if (await report.check(fact, check)) continue
    process.stdout.write(`${site.logs}\n`)
    break
  }
  await site.close()
}
process.stdout.write(`voters: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed > 0 ? 1 : 0)
