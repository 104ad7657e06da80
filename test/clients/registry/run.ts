// Unpatched clients of the schema registry. They log in by Basic, write at one node, and read at another.
//
//   node --conditions=milena-source test/clients/registry/run.ts [python] [kafkajs] [franz-go]

import { cpSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Broker } from '../../../broker/assembly/broker.ts'
import { freePorts } from '../brokers.ts'
import { Report, run } from '../harness.ts'
import { python } from '../python/suite.ts'
import { npmModules } from '../sqs/install.ts'

const LIMIT_MS = 600_000
const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_app="app-secret";'

const here = (...path: string[]) => join(import.meta.dirname, ...path)
const directory = mkdtempSync(join(tmpdir(), 'milena-registry-'))
const controller = `127.0.0.1:${await freePorts(1)}`
const listeners = 'PLAINTEXT://127.0.0.1:0,APPS://127.0.0.1:0'
const shared = {
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,APPS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.apps.plain.sasl.jaas.config': PLAIN,
  'broker.session.timeout.ms': 120_000,
}
const roles = [
  { 'node.id': 1, listeners: `${listeners},CONTROLLER://${controller}` },
  { 'node.id': 2, listeners, 'process.roles': 'broker', 'controller.quorum.bootstrap.servers': controller },
]
const nodes: Broker[] = []
for (const role of roles) nodes.push(await Broker.start({ registry: true, properties: { ...shared, ...role } }))
const urls = nodes.flatMap(({ registryUrls }) => registryUrls)
process.env['PYTHONPATH'] = here('..', 'dms') // for checks.py

const suites: Readonly<Record<string, () => Promise<readonly [string, ...string[]]>>> = {
  python: async () => [await python(here('requirements.txt')), '-u', here('serializers.py'), nodes[0]!.bootstrap],
  kafkajs: async () => {
    symlinkSync(await npmModules(here()), join(directory, 'node_modules'))
    cpSync(here('kafkajs.mjs'), join(directory, 'kafkajs.mjs'))
    cpSync(here('..', 'sqs', 'checks.mjs'), join(directory, 'checks.mjs'))
    return [process.execPath, join(directory, 'kafkajs.mjs')]
  },
  'franz-go': async () => {
    const program = join(directory, 'franz-go')
    await run('go', ['build', '-o', program, './registry'], { cwd: here('..', 'go'), timeoutMs: LIMIT_MS })
    return [program]
  },
}

const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(suites)
const reports = await Promise.all(
  names.map(async (name) => {
    if (!(name in suites)) throw new Error(`no suite named ${name}; there are ${Object.keys(suites).join(', ')}`)
    const report = new Report(name)
    const [command, ...words] = await suites[name]!()
    await report.relay(command, [...words, ...urls], LIMIT_MS)
    return report
  }),
)

const sum = (count: 'passed' | 'failed') => reports.reduce((total, report) => total + report[count], 0)
for (const node of nodes.toReversed()) await node.stop()
rmSync(directory, { recursive: true })
process.stdout.write(`registry: ${sum('passed')} passed, ${sum('failed')} failed\n`)
process.exit(sum('failed') === 0 ? 0 : 1)
