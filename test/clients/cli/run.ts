// The built `milena` command against one real broker. With --kafka the broker is Apache Kafka, and only the suites that
// use the Kafka protocol run.
//
//   node test/clients/cli/run.ts [--kafka] [SUITE …]

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { freePorts, reservePorts, startBroker } from '../brokers.ts'
import { ADMIN_PASSWORD, BRISK_METRICS, serviceProperties } from '../dms/session.ts'
import { Report } from '../harness.ts'
import { Cli, type CliSuite } from './cli.ts'

/** Each is a file in this folder that exports `suite`. `both` runs against Apache Kafka too. */
const suites: Readonly<Record<string, 'both' | 'milena'>> = {
  frame: 'both',
  records: 'both',
  schemas: 'milena',
  formats: 'milena',
  queues: 'milena',
  instances: 'milena',
  doctor: 'milena',
  admin: 'both',
  security: 'both',
  cluster: 'milena',
  clients: 'milena',
  recovery: 'milena',
  audit: 'milena',
}

/** Everybody may do everything, until a suite creates an ACL for a resource. */
const AUTHORIZER = [
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found=true',
]

const { values, positionals } = parseArgs({ allowPositionals: true, options: { kafka: { type: 'boolean' } } })
const kind = values.kafka ? 'kafka' : 'milena'
const known = Object.keys(suites).filter((name) => kind === 'milena' || suites[name] === 'both')
const unknown = positionals.filter((name) => !known.includes(name))
if (unknown.length > 0) throw new Error(`no suite named ${unknown}; there are ${known.join(', ')}`)

const directory = mkdtempSync(join(tmpdir(), 'milena-cli-'))
const address = `127.0.0.1:${await freePorts(1)}`
const firstPort = await reservePorts(2)
const own = [...serviceProperties(address), BRISK_METRICS, `milena.instances.ports=${firstPort}-${firstPort + 1}`]
const broker = await startBroker(kind, [...AUTHORIZER, ...(kind === 'milena' ? own : [])])
const instancesPath = `${broker.dataDir}-instances`
const service = kind === 'milena' ? { url: `http://${address}`, password: ADMIN_PASSWORD, instancesPath } : null
let [passed, failed] = [0, 0]
try {
  for (const name of positionals.length > 0 ? positionals : known) {
    const { suite }: { suite: CliSuite } = await import(`./${name}.ts`)
    const report = new Report(name)
    const cli = new Cli({ kind, bootstrap: broker.bootstrap, service }, join(directory, name))
    await report.check('runs to its end', () => suite(cli, report))
    passed += report.passed
    failed += report.failed
  }
} finally {
  await broker.dispose(false)
  rmSync(directory, { recursive: true, force: true })
}
process.stdout.write(`# ${passed} passed, ${failed} failed\n`)
process.exit(failed === 0 ? 0 : 1)
