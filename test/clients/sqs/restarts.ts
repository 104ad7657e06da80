// Celery and sqs-consumer work through restarts, with the settings of docs/guides/restart.md. As in run.ts, they
// run in a network namespace with loopback alone. Needs root and HAProxy.
//
//   node test/clients/sqs/restarts.ts [--rounds N]

import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { replicationDefaults } from '../../../broker/config/local-cluster.ts'
import { Child } from '../../harness/child.ts'
import { eventually, until } from '../../harness/until.ts'
import { milenaCommand } from '../built.ts'
import { isInsidePrivateNetwork, loopback, rerunInPrivateNetwork } from '../cluster/network.ts'
import { loopbackVoters, MilenaNode, untilInSync } from '../cluster/servers.ts'
import { logIn, serviceProperties } from '../dms/session.ts'
import { Report, refuse, run, sameLines, sleep } from '../harness.ts'
import { forgetAwsSettings } from './environment.ts'
import { sqsModules, sqsPython } from './install.ts'

const CHECKOUT = join(import.meta.dirname, '..', '..', '..')
const BALANCER = '127.0.0.1:9292'
const JOBS_BETWEEN_STEPS = 15
const DOWNTIME_MS = 10_000

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '2' } } })
const [python, modules] = await Promise.all([sqsPython(), sqsModules()])
if (!isInsidePrivateNetwork()) process.exit(await rerunInPrivateNetwork())
await run('ip', ['link', 'set', 'lo', 'up'])
forgetAwsSettings()

const voters = await loopbackVoters()
const root = mkdtempSync(join(tmpdir(), 'milena-restarts-'))
symlinkSync(modules, join(root, 'node_modules'))
for (const name of ['restart-jobs.mjs', 'restart_tasks.py']) cpSync(join(import.meta.dirname, name), join(root, name))
const { SQS } = createRequire(join(modules, 'index.js'))('@aws-sdk/client-sqs')
const manual = readFileSync(join(CHECKOUT, 'docs', 'guides', 'restart.md'), 'utf8')
const blockOf = (language: string) => manual.split(`\`\`\`${language}\n`)[1]!.split('```')[0]!

// SQS has no fan-out, which Celery's workers need to talk to each other.
const WORKER = ['worker', '--concurrency=4', '--without-mingle', '--without-gossip', '--without-heartbeat']
/** By the names of their queues. */
const APPLICATIONS = {
  celery: { command: python, send: ['restart_tasks.py'], work: ['-m', 'celery', '--app=restart_tasks', ...WORKER] },
  'sqs-consumer': { command: process.execPath, send: ['restart-jobs.mjs', 'send'], work: ['restart-jobs.mjs'] },
}

const jobsOf = ({ lines }: Child) => lines.flatMap((line) => /^(?:sent|ran) (\d+)$/.exec(line)?.[1] ?? [])

async function startApplication(name: keyof typeof APPLICATIONS, cleanUp: AsyncDisposableStack) {
  const { command, send, work } = APPLICATIONS[name]
  const sqs = new SQS()
  const { QueueUrl } = await sqs.createQueue({ QueueName: name, Attributes: { VisibilityTimeout: '300' } })
  const sender = cleanUp.adopt(new Child(command, send, { cwd: root }), stop)
  const worker = cleanUp.adopt(new Child(command, work, { cwd: root }), stop)
  const checkErrors = () => refuse(worker.lines.join('\n'), /ERROR|CRITICAL|Traceback/)
  return {
    async progresses() {
      const target = jobsOf(sender).length + JOBS_BETWEEN_STEPS
      await until(`${name} runs new jobs`, () => jobsOf(worker).length >= target || !sender.running || !worker.running)
      for (const child of [sender, worker]) assert.ok(child.running, child.lines.slice(-30).join('\n'))
      checkErrors()
    },
    async finish() {
      assert.equal(await stop(sender), 0, sender.lines.slice(-30).join('\n'))
      const AttributeNames = ['ApproximateNumberOfMessages', 'ApproximateNumberOfMessagesNotVisible']
      await eventually(`${name} has deleted every job`, async () => {
        const { Attributes } = await sqs.getQueueAttributes({ QueueUrl, AttributeNames })
        assert.deepEqual(Object.values(Attributes), ['0', '0'], JSON.stringify(Attributes))
        return true
      })
      checkErrors()
      sameLines(jobsOf(worker), jobsOf(sender))
      process.stdout.write(`    ${name} has run ${jobsOf(worker).length} jobs\n`)
    },
  }
}

function stop(child: Child): Promise<number> {
  child.kill('SIGTERM')
  return child.exited()
}

const serviceOf = (id: number) => `127.0.0.1:${9300 + id}`
const httpPortOf = (id: number) => 9650 + id

function nodeOf(id: number, own: readonly string[], voters?: readonly string[]): MilenaNode {
  const properties = [...own, ...serviceProperties(serviceOf(id))]
  const ports = { port: 9100 + id, httpPort: httpPortOf(id) }
  return new MilenaNode({ milena: milenaCommand(CHECKOUT), root, id, machine: loopback, ...ports, voters, properties })
}

async function pointClientsAt(address: string, celerySettings: string): Promise<void> {
  const session = await logIn(address)
  const { access, secret } = await session.createAccessKey()
  Object.assign(process.env, {
    AWS_ENDPOINT_URL_SQS: session.url,
    AWS_ACCESS_KEY_ID: access,
    AWS_SECRET_ACCESS_KEY: secret,
    AWS_REGION: 'eu-central-1',
    SETTINGS_OF_MANUAL: celerySettings,
  })
}

/** It prints the status of each call. */
function startHaproxy(): Child {
  const local = (_: string, id: string) => `server node${id} ${serviceOf(+id)} port ${httpPortOf(+id)}`
  const logging = '  log stdout format raw local0\n  log-format "status %ST %ts %s"\n'
  writeFileSync(join(root, 'haproxy.cfg'), blockOf('haproxy').replace(/server node(\d) .*/g, local) + logging)
  return new Child('haproxy', ['-db', '-n', '200', '-f', join(root, 'haproxy.cfg')])
}

const report = new Report('restarts')

await report.check('behind HAProxy, a rolling restart fails no call and runs no job twice', async () => {
  await using cleanUp = new AsyncDisposableStack()
  const nodes = [1, 2, 3].map((id) => nodeOf(id, [], voters))
  await Promise.all(nodes.map((node) => cleanUp.adopt(node, () => node.kill()).start()))
  await untilInSync(nodes)
  const haproxy = cleanUp.adopt(startHaproxy(), stop)
  await pointClientsAt(BALANCER, '')
  const applications = [await startApplication('celery', cleanUp), await startApplication('sqs-consumer', cleanUp)]
  const progress = () => Promise.all(applications.map((application) => application.progresses()))
  await progress()
  const setUpCount = haproxy.lines.length
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const node of nodes) {
      await node.kill('SIGTERM')
      await progress()
      await node.start()
      await untilInSync(nodes)
      await progress()
    }
  }
  for (const application of applications) await application.finish()
  const calls = haproxy.lines.slice(setUpCount).filter((line) => line.startsWith('status '))
  assert.ok(calls.length > 0, 'HAProxy logs the calls')
  refuse(calls.join('\n'), /^status (?!200 )/)
  process.stdout.write(`    HAProxy has passed ${calls.length} calls on\n`)
})

await report.check("with the manual's settings, Celery works through the restart of a single node", async () => {
  await using cleanUp = new AsyncDisposableStack()
  const alone = Object.entries(replicationDefaults(1)).map(([name, value]) => `${name}=${value}`)
  const node = cleanUp.adopt(nodeOf(4, alone), (server) => server.kill())
  await node.start()
  await pointClientsAt(serviceOf(node.id), blockOf('python'))
  const celery = await startApplication('celery', cleanUp)
  await celery.progresses()
  await node.kill('SIGTERM')
  await sleep(DOWNTIME_MS)
  await node.start()
  await celery.progresses()
  await celery.finish()
})

if (report.failed === 0) rmSync(root, { recursive: true })
else process.stdout.write(`The logs are in ${root}\n`)
process.stdout.write(`sqs restarts: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
