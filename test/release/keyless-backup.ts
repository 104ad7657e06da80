// Two nodes of release 0.8 take backups without a master key, and get one in their rolling upgrade. The points from
// before and after that are then rehearsed.
//
//   node --conditions=milena-source test/release/keyless-backup.ts

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { callBackups } from '../../client/admin/backups.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { produceRecords } from '../../client/records/producer.ts'
import { reservePorts } from '../clients/brokers.ts'
import { Report } from '../clients/harness.ts'
import { sideAt } from '../clients/mirror/clusters.ts'
import { recordsOf } from '../clients/mirror/contents.ts'
import { eventually } from '../harness/until.ts'
import { build, buildRelease, CURRENT, serve, stop } from './builds.ts'
import { takePoint } from './mixed-backup.ts'

const PASSWORD = 'a-chosen-password'

const report = new Report('keyless-backup')
const [released] = await Promise.all([buildRelease('latest'), build(CURRENT)])
const root = mkdtempSync(join(tmpdir(), 'milena-keyless-'))
mkdirSync(join(root, 'bucket'))
writeFileSync(join(root, 'key'), randomBytes(32).toString('base64'), { mode: 0o600 })
const key = `milena.encryption.key.file=${join(root, 'key')}`
const backups = ['milena.backup.enable=true', `milena.remote.url=${pathToFileURL(join(root, 'bucket'))}`]
const port = await reservePorts(5)
const controller = `127.0.0.1:${port + 2}`
const roles = [
  [`listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://${controller}`],
  [
    `listeners=PLAINTEXT://127.0.0.1:${port + 1}`,
    'process.roles=broker',
    `controller.quorum.bootstrap.servers=${controller}`,
  ],
]

function start(index: number, checkout: string, ...more: string[]) {
  const service = [`--service=127.0.0.1:${port + 3 + index}`, `milena.service.admin.password=${PASSWORD}`]
  const own = ['--data', `node-${index}`, `node.id=${index + 1}`, ...roles[index]!]
  return serve(checkout, [...own, ...service, ...backups, ...more], root)
}

async function logsIn(index: number): Promise<boolean> {
  const user = { name: 'admin', password: PASSWORD }
  const body = JSON.stringify({ auth: { identity: { methods: ['password'], password: { user } } } })
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
  return (await fetch(`http://127.0.0.1:${port + 3 + index}/v3/auth/tokens`, request)).ok
}

const nodes = [await start(0, released), await start(1, released)]
const { client } = sideAt(`127.0.0.1:${port}`)
await createTopic(client, { name: 'orders', partitions: 1, replicationFactor: 2 })

async function save(value: string): Promise<string> {
  await produceRecords(client, 'orders', [{ partition: 0, key: null, value: Buffer.from(value) }])
  for (const index of [0, 1]) await eventually('a login', () => logsIn(index))
  return await takePoint(client)
}

async function rehearse(id: string, ...more: string[]) {
  const place = ['--data', mkdtempSync(join(root, 'rehearsal-')), '--listen', '127.0.0.1:0']
  const point = ['milena.remote.read.only=true', `milena.remote.restore.point=${id}`]
  const node = await serve(CURRENT, [...place, ...backups, ...point, ...more], root)
  const side = sideAt(`127.0.0.1:${node.port}`)
  const values = (await recordsOf(side, 'orders')).map(({ payload }) => payload)
  const { omissions = [] } = await callBackups(side.client, 'describe', { point: id })
  await stop(node)
  return { values, omissions: omissions.join() }
}

const ids = [await save('keyless')]
await report.check('an upgraded node needs a master key, and serves beside one that has none', async () => {
  await stop(nodes[1]!)
  await assert.rejects(start(1, CURRENT), /milena\.backup\.enable needs a master key/)
  nodes[1] = await start(1, CURRENT, key)
  await save('mixed')
  await stop(nodes[0]!)
  nodes[0] = await start(0, CURRENT, key)
  ids.push(await save('sealed'))
})
for (const node of nodes.toReversed()) await stop(node)

await report.check('the point of the release is restored without the key, and says what it lacks', async () => {
  const { values, omissions } = await rehearse(ids[0]!)
  assert.deepEqual(values, ['keyless'])
  assert.match(omissions, /only under a master key/)
})
await report.check('the point after the upgrade lacks nothing', async () => {
  assert.deepEqual(await rehearse(ids[1]!, key), { values: ['keyless', 'mixed', 'sealed'], omissions: '' })
})

if (report.failed === 0) rmSync(root, { recursive: true })
process.stdout.write(`keyless-backup: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
