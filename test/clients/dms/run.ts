// Unpatched clients of the message service against one broker: the SDKs and tools of the REST API, OpenTofu, and
// Kafka's share consumers. They run in a network namespace with loopback alone, so that no SDK can reach a real cloud.
// That needs root.
//
//   node test/clients/dms/run.ts [--except] [SUITE …]

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { freePorts, reservePorts, startBroker } from '../brokers.ts'
import { isInsidePrivateNetwork, rerunInPrivateNetwork } from '../cluster/network.ts'
import { Report, run } from '../harness.ts'
import { jars, toolJvm } from '../java/kafka.ts'
import { python } from '../python/suite.ts'
import { checkAcceptance } from './acceptance.ts'
import { install } from './install.ts'
import { checkOpenTofu } from './opentofu.ts'
import { ADMIN_PASSWORD, BRISK_METRICS, logIn, METRICS_PERIOD_MS, serviceProperties } from './session.ts'
import { checkShareConsumer } from './share-consumers.ts'

const SUITE_LIMIT_MS = 600_000
const INSTANCE_PORT_COUNT = 10
const BRISK_GROUPS = ['group.share.min.heartbeat.interval.ms=500', 'group.share.heartbeat.interval.ms=500']
/** The name of the instances' authority holds the cluster id, and three in ten random ids have an underscore. */
const CLUSTER_ID = 'milena.cluster.id=MkU3OEVB_TcwNT-ENDM2Qg'

const here = (...path: string[]) => join(import.meta.dirname, ...path)
const scratch = (name: string) => mkdtempSync(join(directory, `${name}-`))
const java = async (set: 'tools' | 'openstack4j', source: string) => {
  return ['java', ...toolJvm, '-cp', `${await jars(set)}/*`, here(source)]
}

async function go(module: string, source: string): Promise<string[]> {
  const program = join(scratch('go'), 'program')
  await run('go', ['build', '-o', program, source], { cwd: module, timeoutMs: SUITE_LIMIT_MS })
  return [program]
}

const relay = (report: Report, [command, ...args]: string[]) => report.relay(command!, args, SUITE_LIMIT_MS)
const share = (report: Report, program: string[]) => checkShareConsumer(report, session, broker.bootstrap, program)
const sdkPython = async (source: string) => [await python(here('requirements.txt')), '-u', here(source)]

const suites: Readonly<Record<string, (report: Report) => Promise<void>>> = {
  otcextensions: async (report) => {
    // These tests delete every queue that they see.
    await session.createProject('functional')
    const settings = ['OS_PROJECT_NAME=functional', 'OS_TEST_TIMEOUT=300']
    await relay(report, ['env', ...settings, ...(await sdkPython('functional_tests.py'))])
  },
  openstack: async (report) => relay(report, await sdkPython('openstack_checks.py')),
  'cloud-eye': async (report) => {
    await session.createProject('metered')
    const settings = ['OS_PROJECT_NAME=metered', `DMS_METRICS_PERIOD_MS=${METRICS_PERIOD_MS}`]
    const otherToken = `DMS_OTHER_TOKEN=${session.token}`
    await relay(report, ['env', ...settings, otherToken, ...(await sdkPython('cloud_eye_checks.py'))])
  },
  huaweicloudsdkdms: async (report) => relay(report, await sdkPython('huawei_checks.py')),
  'openstack-instances': async (report) => relay(report, await sdkPython('openstack_instance_checks.py')),
  'openstack-kms': async (report) => relay(report, await sdkPython('openstack_kms_checks.py')),
  huaweicloudsdkkafka: async (report) => relay(report, await sdkPython('huawei_kafka_checks.py')),
  gophertelekomcloud: async (report) => relay(report, await go(here('go'), '.')),
  'otc-acceptance': (report) => checkAcceptance(report, session, scratch('acceptance')),
  'otc-provider': async (report) => relay(report, await go(here('otc'), '.')),
  openapi: async (report) =>
    relay(report, [await python(here('openapi-requirements.txt')), '-u', here('openapi_checks.py')]),
  opentofu: (report) => checkOpenTofu(report, session, scratch('tofu')),
  openstack4j: async (report) => relay(report, await java('openstack4j', 'Openstack4j.java')),
  'share-java': async (report) => share(report, await java('tools', 'ShareConsumers.java')),
  'share-librdkafka': async (report) => share(report, [await python(), '-u', here('share_consumers.py')]),
  'share-franz': async (report) => share(report, await go(here('..', 'go'), './share')),
}

const { values, positionals } = parseArgs({ allowPositionals: true, options: { except: { type: 'boolean' } } })
const others = Object.keys(suites).filter((name) => !positionals.includes(name))
const names = values.except || positionals.length === 0 ? others : positionals
const unknown = positionals.filter((name) => !(name in suites))
if (unknown.length > 0) throw new Error(`no suite named ${unknown}; there are ${Object.keys(suites).join(', ')}`)

if (!isInsidePrivateNetwork()) {
  for (const name of names) await install(name)
  process.exit(await rerunInPrivateNetwork())
}
await run('ip', ['link', 'set', 'lo', 'up'])

const directory = mkdtempSync(join(tmpdir(), 'milena-dms-'))
const address = `127.0.0.1:${await freePorts(1)}`
const firstPort = await reservePorts(INSTANCE_PORT_COUNT)
const instancePorts = `milena.instances.ports=${firstPort}-${firstPort + INSTANCE_PORT_COUNT - 1}`
const broker = await startBroker('milena', [
  ...serviceProperties(address),
  instancePorts,
  CLUSTER_ID,
  BRISK_METRICS,
  ...BRISK_GROUPS,
])
const session = await logIn(address)
const { access, secret } = await session.createAccessKey()

// The clients read their settings from the environment. Inherited ones could lead them to a real cloud.
for (const name of Object.keys(process.env)) if (/^(OS|HUAWEICLOUD|AWS)_/.test(name)) delete process.env[name]
Object.assign(process.env, {
  AWS_EC2_METADATA_DISABLED: 'true',
  OS_CLOUD: 'envvars',
  OS_AUTH_URL: `${session.url}/v3`,
  OS_USERNAME: 'admin',
  OS_PASSWORD: ADMIN_PASSWORD,
  OS_USER_DOMAIN_NAME: 'default',
  OS_PROJECT_NAME: 'default',
  OS_PROJECT_DOMAIN_NAME: 'default',
  DMS_URL: session.url,
  DMS_PROJECT_ID: session.projectId,
  DMS_ACCESS_KEY: access,
  DMS_SECRET_KEY: secret,
})

async function runSuite(name: string): Promise<Report> {
  const report = new Report(name)
  await report.check('built and run', () => suites[name]!(report))
  return report
}

const reports: Report[] = []
// One of otcextensions' tests sleeps for 50 s, so the other suites run meanwhile.
const beside = names.filter((name) => name === 'otcextensions').map(runSuite)
for (const name of names) if (name !== 'otcextensions') reports.push(await runSuite(name))
reports.push(...(await Promise.all(beside)))

const sum = (count: 'passed' | 'failed') => reports.reduce((total, report) => total + report[count], 0)
await broker.dispose(sum('failed') > 0)
rmSync(directory, { recursive: true })
process.stdout.write(`dms: ${sum('passed')} passed, ${sum('failed')} failed\n`)
process.exit(sum('failed') === 0 ? 0 : 1)
