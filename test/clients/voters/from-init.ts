// A cluster that `milena init` of release 0.8 has put on a separate etcd moves to voters by today's code alone, as
// docs/guides/upgrade.md says. Needs root, because the ports of `milena init` are fixed.
//
//   node --conditions=milena-source test/clients/voters/from-init.ts

import assert from 'node:assert/strict'
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { READY_LINE } from '../../harness/milena-process.ts'
import { retried } from '../../harness/until.ts'
import { buildRelease, CURRENT } from '../../release/builds.ts'
import { milenaCommand } from '../built.ts'
import { isInsidePrivateNetwork, loopback, rerunInPrivateNetwork } from '../cluster/network.ts'
import { Server, usePinnedEtcd } from '../cluster/servers.ts'
import { expect, Report, refuse, run } from '../harness.ts'

const IDS = [1, 2, 3]
const [released, current] = [milenaCommand(await buildRelease('latest')), milenaCommand(CURRENT)]
if (!isInsidePrivateNetwork()) {
  usePinnedEtcd()
  process.exit(await rerunInPrivateNetwork())
}
await run('ip', ['link', 'set', 'lo', 'up'])

const root = mkdtempSync(join(tmpdir(), 'milena-from-init-'))
process.env['MILENA_PROFILES_FILE'] = join(root, 'prod/admin/profiles.json')
const fileOf = (id: number, name: 'server' | 'voters') => join(root, `prod/node-${id}/${name}.properties`)
const controllerOf = (id: number) => `127.0.0.1:${9800 + id}`
const milena = (words: readonly string[], options = {}, build = current) =>
  run(process.execPath, [...build, ...words], { cwd: root, ...options })
const admin = (line: string, input = '') => milena(line.split(' '), { input })
const move = (id: number, option: string) =>
  milena(['cluster', 'move-from-etcd', fileOf(id, 'voters'), '--etcd', fileOf(id, 'server'), option])

const serverOf = (name: string, command: readonly string[], readyLine: RegExp | null) =>
  new Server({ name, root, machine: loopback, command, readyLine })
const nodesOf = (name: 'server' | 'voters', build: readonly string[], readyLine: RegExp) =>
  IDS.map((id) => serverOf(`${name}${id}`, [process.execPath, ...build, 'serve', fileOf(id, name)], readyLine))
const members = IDS.map((id) =>
  serverOf(`etcd${id}`, ['etcd', '--config-file', join(root, `prod/etcd-${id}/etcd.yaml`)], null),
)
const oldNodes = nodesOf('server', released, READY_LINE)
const newNodes = nodesOf('voters', current, /run milena cluster move-from-etcd| serves /)
const startAll = (servers: readonly Server[]) => Promise.all(servers.map((server) => server.start()))
const stopAll = (servers: readonly Server[]) => Promise.all(servers.map((server) => server.kill('SIGTERM')))
let point = ''

const steps = {
  async 'release 0.8 has records, jobs, a user and a backup on a separate etcd'() {
    await milena(['init', 'prod', '--local', ...IDS.map(() => '127.0.0.1')], {}, released)
    mkdirSync(join(root, 'bucket'))
    const more = [
      'milena.backup.enable=true',
      `milena.remote.url=file://${root}/bucket`,
      'offsets.topic.num.partitions=1',
    ]
    for (const id of IDS) appendFileSync(fileOf(id, 'server'), `${more.join('\n')}\n`)
    await startAll([...members, ...oldNodes])
    await retried(() => admin('topics create orders'))
    await admin('produce orders', 'teapot\n')
    await admin('users create ada', 'Lovelace-1815')
    await retried(() => admin('queues create mails'))
    await admin('queues send mails welcome')
    point = JSON.parse(await retried(() => admin('backups take --json'))).id
    assert.ok(point)
  },
  async "the guide's new files pass the check while the cluster runs"() {
    const guide = readFileSync(join(CURRENT, 'docs/guides/upgrade.md'), 'utf8')
    const script = /from-init\.ts runs it -->\n```sh\n(.*?)```/s.exec(guide)![1]!
    for (const id of IDS) {
      const variables = [`OWN=${controllerOf(id)}`, `VOTERS=${IDS.map(controllerOf)}`]
      await run('env', [...variables, 'sh', '-ec', script], { cwd: join(root, `prod/node-${id}`) })
    }
    expect(await move(1, '--dry-run'), /can move/)
  },
  async 'a node refuses its old file, names the command, and changes nothing'() {
    await stopAll(oldNodes)
    const files = () => run('find', [join(root, 'prod/node-1'), '-printf', '%p %m %s %T@\\n'])
    const untouched = await files()
    expect(await milena(['serve', fileOf(1, 'server')], { exitCode: 2 }), /milena cluster move-from-etcd/)
    assert.equal(await files(), untouched)
  },
  async 'the metadata moves, and the nodes serve without etcd'() {
    await startAll(newNodes)
    await retried(async () => expect(await move(1, '--yes'), /has moved to the voters/))
    await stopAll(members)
    await retried(async () => expect(await admin('cluster voters'), ...IDS.map((id) => new RegExp(controllerOf(id)))))
  },
  async 'the records, the jobs, the user and the backup have stayed, and backups go on'() {
    await retried(async () => expect(await admin('consume orders --until end'), /teapot/))
    await retried(async () => expect(await admin('queues receive mails --ack'), /welcome/))
    expect(await admin('users list'), /ada/)
    await retried(() => admin('backups take'))
    expect(await admin('backups list'), new RegExp(String(point)))
    await admin(`backups verify ${point}`)
    refuse(await admin('problems --json'), /confirm/)
  },
}

const report = new Report('from-init')
for (const [fact, step] of Object.entries(steps)) if (!(await report.check(fact, step))) break
await Promise.all([...oldNodes, ...newNodes, ...members].map((server) => server.kill()))
if (report.failed === 0) rmSync(root, { recursive: true })
else process.stdout.write(`the logs are in ${root}\n`)
process.stdout.write(`from-init: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
