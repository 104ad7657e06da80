// Release 0.4 follows, opens, leads and restores an inlet that this checkout has compacted, and a view with it.
//
//   node --conditions=milena-source test/release/compacted-inlet.ts

import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { createTopic } from '../../client/admin/topics.ts'
import { produceRecords } from '../../client/records/producer.ts'
import { DELAY_HEADER } from '../../protocol/records/queue-headers.ts'
import { reservePorts } from '../clients/brokers.ts'
import { sideAt } from '../clients/mirror/clusters.ts'
import { recordsOf } from '../clients/mirror/contents.ts'
import { eventually } from '../harness/until.ts'
import { build, buildRelease, CURRENT, serve, stop } from './builds.ts'
import { takePoint } from './mixed-backup.ts'

const INLET = 'jobs.delayed'
/** By then the release has usually taken over. */
const LATER_MS = 45_000

const [released] = await Promise.all([buildRelease('fourth'), build(CURRENT)])
const root = mkdtempSync(join(tmpdir(), 'milena-inlet-'))
mkdirSync(join(root, 'bucket'))
const port = await reservePorts(5)
writeFileSync(join(root, 'key'), Buffer.alloc(32, 1).toString('base64'), { mode: 0o600 })
const common = [
  'milena.backup.enable=true',
  `milena.encryption.key.file=${join(root, 'key')}`,
  `milena.remote.url=${pathToFileURL(join(root, 'bucket'))}`,
]
const controller = `127.0.0.1:${port + 2}`
const roles = [
  [`listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://${controller}`],
  [
    `listeners=PLAINTEXT://127.0.0.1:${port + 1}`,
    'process.roles=broker',
    `controller.quorum.bootstrap.servers=${controller}`,
  ],
]

function start(index: number, checkout: string) {
  const own = [`node.id=${index + 1}`, `milena.http.listeners=http://127.0.0.1:${port + 3 + index}`, ...roles[index]!]
  const often = ['log.cleaner.backoff.ms=200', 'milena.scrub.period.ms=2000', 'remote.log.manager.task.interval.ms=500']
  return serve(checkout, ['--data', `node-${index}`, ...own, ...common, ...often], root)
}

const isInSync = async (index: number) => (await fetch(`http://127.0.0.1:${port + 3 + index}/in-sync`)).ok
const untilInSync = () => eventually('both nodes in sync', async () => (await isInSync(0)) && (await isInSync(1)))

const nodes = [await start(0, CURRENT), await start(1, released)]
const side = sideAt(`127.0.0.1:${port}`)
const valuesOf = async (topic: string, at = side) => (await recordsOf(at, topic)).map(({ payload }) => payload)

async function send(...delays: [value: string, delayMs: number][]): Promise<void> {
  const records = delays.map(([value, delayMs]) => {
    const headers = [{ key: DELAY_HEADER, value: Buffer.from(String(delayMs)) }]
    return { partition: 0, key: null, value: Buffer.from(value), headers }
  })
  await produceRecords(side.client, INLET, records)
}

async function expectReleased(expected: readonly string[], at = side): Promise<void> {
  await eventually('all releases', async () => (await valuesOf('view', at)).length >= expected.length)
  for (const topic of ['jobs', 'view']) assert.deepEqual((await valuesOf(topic, at)).sort(), expected.toSorted(), topic)
}

const placed = { partitions: 1, replicationFactor: 2 }
const configs = { 'milena.delay.enable': 'true', 'milena.delay.max.bytes': '40000' }
await createTopic(side.client, { name: 'jobs', ...placed, configs })
await createTopic(side.client, { name: 'view', ...placed, configs: { 'milena.view.source': 'jobs' } })
await send(['tomorrow', 86_400_000], ['first', 0])
const sent = ['first']
await expectReleased(sent)
await untilInSync()

await stop(nodes[1]!)
for (let round = 0; round < 3; round++) {
  const [small, large, later] = [`small ${round}`, `large ${round}`.padEnd(6000, '.'), `later ${round}`]
  await send([small, 0])
  await send([large, 0], [later, LATER_MS])
  sent.push(small, large, later)
  await eventually('a compaction', async () => !(await valuesOf(INLET)).includes(large))
}
nodes[1] = await start(1, released)
await untilInSync()
const point = await takePoint(side.client)

await stop(nodes[0]!, 'SIGKILL')
nodes[0] = await start(0, released)
await untilInSync()
process.stdout.write(`the release takes over after ${(await valuesOf('jobs')).length} of ${sent.length} records\n`)
await expectReleased(sent)
await stop(nodes[1])
await send(['last', 0])
await expectReleased([...sent, 'last'])
await stop(nodes[0])

const rehearsal = [...common, 'milena.remote.read.only=true', `milena.remote.restore.point=${point}`]
const restored = await serve(released, ['--data', 'restored', '--listen', '127.0.0.1:0', ...rehearsal], root)
await expectReleased(sent, sideAt(`127.0.0.1:${restored.port}`))
await stop(restored)
for (const { child } of [...nodes, restored]) assert.doesNotMatch(child.output, /damage|is missing/)
rmSync(root, { recursive: true })
process.stdout.write('compacted inlet: 1 passed, 0 failed\n')
process.exit(0)
