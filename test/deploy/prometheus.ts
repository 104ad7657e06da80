// A real Prometheus scrapes three voters, and fires the shipped alerts for real faults. Only the rules' waiting
// times are shortened, because they last up to an hour; alerts.ts tests those.
//
//   node --conditions=milena-source test/deploy/prometheus.ts

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { reservePorts } from '../clients/brokers.ts'
import { milenaCommand } from '../clients/built.ts'
import { loopback as machine } from '../clients/cluster/network.ts'
import { loopbackVoters, MilenaNode, Server, untilInSync } from '../clients/cluster/servers.ts'
import { logIn, serviceProperties } from '../clients/dms/session.ts'
import { Report } from '../clients/harness.ts'
import { eventually, retried } from '../harness/until.ts'
import { MONITORING } from './monitoring-files.ts'

/** These depend on the machine, or on a trend, which says nothing over a few seconds. */
const IGNORED = /^Milena(Disk|MainThread|IsrUnstable)/
const WAIT = { pollMs: 1000 }

const root = mkdtempSync(join(tmpdir(), 'milena-prometheus-'))
const [voters, port] = [await loopbackVoters(), await reservePorts(10)]
const at = (offset: number) => `127.0.0.1:${port + offset}`
const milena = milenaCommand(join(import.meta.dirname, '..', '..'))
const nodes = [0, 1, 2].map((index) => {
  const properties = serviceProperties(at(6 + index))
  const ports = { port: port + index, httpPort: port + 3 + index }
  return new MilenaNode({ milena, root, id: index + 1, machine, ...ports, voters, properties })
})

const rules = readFileSync(join(MONITORING, 'alerts.yaml'), 'utf8')
writeFileSync(join(root, 'alerts.yaml'), rules.replaceAll(/^( +for:) \w+$/gm, '$1 5s'))
const config = {
  global: { scrape_interval: '5s', evaluation_interval: '2s' },
  rule_files: ['alerts.yaml'],
  scrape_configs: [{ job_name: 'milena', static_configs: [{ targets: [at(3), at(4), at(5)] }] }],
}
writeFileSync(join(root, 'prometheus.yaml'), JSON.stringify(config))
const flags = [`--config.file=${root}/prometheus.yaml`, `--storage.tsdb.path=${root}/tsdb`]
const command = ['prometheus', ...flags, `--web.listen-address=${at(9)}`]
const prometheus = new Server({ name: 'prometheus', root, machine, command, readyLine: /Server is ready/ })

const get = async (path: string) => (await (await fetch(`http://${at(9)}/api/v1/${path}`)).json()).data

/** Such as `firing MilenaNodeDown: SUMMARY`. */
async function alerts(): Promise<string> {
  return (await get('alerts')).alerts
    .filter(({ labels }) => !IGNORED.test(labels.alertname))
    .map(({ state, labels, annotations }) => `${state} ${labels.alertname}: ${annotations.summary}`)
    .join('\n')
}

const fires = (text: string) => retried(async () => assert.match(await alerts(), new RegExp(`firing ${text}`)), WAIT)
const isQuiet = () => retried(async () => assert.equal(await alerts(), ''), WAIT)

const report = new Report('prometheus')
try {
  await Promise.all([...nodes, prometheus].map((server) => server.start()))
  const admin = await logIn(at(6))
  const queue = await admin.createQueue({ name: 'emails', redrive_policy: 'enable', max_consume_count: 1 })
  const group = `${queue.path}/groups/${await admin.createGroup(queue.path, { name: 'senders' })}`
  await untilInSync(nodes)

  await report.check('a healthy cluster raises no alert', async () => {
    const isScraped = async () => (await get('query?query=milena_ready==1')).result.length === nodes.length
    await eventually('all nodes are scraped', isScraped, WAIT)
    await isQuiet()
  })
  await report.check('a dead broker raises alerts, and only its crash does once it is back', async () => {
    await nodes[2]!.kill()
    await fires(`MilenaNodeDown: ${at(5)}`)
    for (const name of ['VoterDown', 'BrokerFenced', 'PartitionsUnderReplicated']) await fires(`Milena${name}`)
    await nodes[2]!.start()
    const crash = 'firing MilenaProblem: milena has the problem broker_crashed. Run: milena problems'
    await retried(async () => assert.equal(await alerts(), crash), WAIT)
  })
  await report.check("a dead letter raises an alert with its queue's name", async () => {
    await admin.call('POST', `${queue.path}/messages`, { messages: [{ body: 'poison' }] })
    const [{ handler }] = await admin.call('GET', `${group}/messages?time_wait=60`)
    await admin.call('POST', `${group}/ack`, { message: [{ handler, status: 'fail' }] })
    await fires('MilenaDeadLettersWaiting: The queue emails')
  })
  await report.check('the loss of the quorum raises the general alert, and no rule fails', async () => {
    for (const node of nodes.slice(1)) await node.kill()
    await fires('MilenaCriticalProblem: .*no_controller')
    const all = (await get('rules')).groups.flatMap((one) => one.rules)
    assert.deepEqual(
      all.filter(({ health }) => health !== 'ok'),
      [],
    )
  })
} finally {
  for (const server of [prometheus, ...nodes]) await server.kill()
  rmSync(root, { recursive: true })
}
process.stdout.write(`prometheus: ${report.passed} passed, ${report.failed} failed\n`)
process.exitCode = report.failed === 0 ? 0 : 1
