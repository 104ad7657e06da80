// Dedicated instances with real processes and real clients. Each suite starts the nodes that it needs.
//
//   node --conditions=milena-source test/clients/instances/run.ts [SUITE …]

import { Report } from '../harness.ts'
import { authority } from './authority.ts'
import { backups, backupsInCluster } from './backups.ts'
import { cluster } from './cluster.ts'
import { crashes } from './crashes.ts'
import { deadNode } from './dead-node.ts'
import { replicas } from './inside/replicas.ts'
import { inside } from './inside/suite.ts'
import { isolation } from './isolation.ts'
import { lifeCycle } from './life-cycle.ts'
import { limits } from './limits.ts'
import { moves } from './moves.ts'
import { security } from './security.ts'

const suites: Readonly<Record<string, (report: Report) => Promise<void>>> = {
  'life-cycle': lifeCycle,
  inside,
  limits,
  isolation,
  security,
  crashes,
  cluster,
  'dead-node': deadNode,
  replicas,
  moves,
  authority,
  backups,
  'backups-cluster': backupsInCluster,
}

const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(suites)
const unknown = names.filter((name) => !(name in suites))
if (unknown.length > 0) throw new Error(`no suite named ${unknown}; there are ${Object.keys(suites).join(', ')}`)

const total = { passed: 0, failed: 0 }
for (const name of names) {
  const report = new Report(name)
  await report.check('runs to its end', () => suites[name]!(report))
  total.passed += report.passed
  total.failed += report.failed
}
process.stdout.write(`instances: ${total.passed} passed, ${total.failed} failed\n`)
process.exit(total.failed === 0 ? 0 : 1)
