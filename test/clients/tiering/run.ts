// Tiered storage on a real S3 server, with kcat as the client: uploads, reads, an outage of the store, and a restore.
// It needs root, for a network namespace with loopback alone.
//
//   node --conditions=milena-source test/clients/tiering/run.ts

import { strict as assert } from 'node:assert'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { openStore } from '../../../broker/tiering/open-store.ts'
import { listAll } from '../../../host/object-store.ts'
import { realHost } from '../../../host/real/host.ts'
import { until } from '../../harness/until.ts'
import { STORE_CONTRACT } from '../../host/store-contract.ts'
import { type Broker, startBroker } from '../brokers.ts'
import { milenaCommand } from '../built.ts'
import { expect, Report, run, sameLines } from '../harness.ts'
import { checkDoctor } from './doctor.ts'
import { ADDRESS, enterNamespace, KEYS, startSeaweed } from './seaweed.ts'

const WAIT = { limitMs: 120_000, pollMs: 100 }
const METRICS = 'http://127.0.0.1:9644'

await enterNamespace()
const report = new Report('tiering')
const directory = mkdtempSync(join(tmpdir(), 'milena-tiering-'))
const seaweed = await startSeaweed(join(directory, 'seaweed'), 'bucket')
const storeAt = (prefix: string, keys = KEYS) =>
  openStore(realHost(), new BrokerConfig({ 'milena.remote.url': `http://${ADDRESS}/bucket/${prefix}`, ...keys }))

for (const [name, check] of Object.entries(STORE_CONTRACT)) await report.check(name, () => check(storeAt('contract')))

await report.check('a listing has several pages', async () => {
  const store = storeAt('pages')
  const keys = Array.from({ length: 1050 }, (_, index) => `k/${String(index).padStart(4, '0')}`)
  for (let from = 0; from < keys.length; from += 25) {
    await Promise.all(keys.slice(from, from + 25).map((key) => store.put(key, [Buffer.from('x')])))
  }
  assert.deepEqual(
    (await Array.fromAsync(listAll(store, 'k/'))).map(({ key }) => key),
    keys,
  )
})

await report.check('a wrong secret is named', async () => {
  const store = storeAt('contract', { ...KEYS, 'milena.remote.secret.key': 'wrong' })
  await assert.rejects(store.list('', ''), /403 SignatureDoesNotMatch/)
})

await checkDoctor(report, directory)

writeFileSync(join(directory, 'key'), Buffer.alloc(32, 1).toString('base64'), { mode: 0o600 })
const settings = Object.entries({
  ...KEYS,
  'remote.log.storage.system.enable': true,
  'milena.remote.url': `http://${ADDRESS}/bucket/cluster`,
  'milena.encryption.key.file': join(directory, 'key'),
  'milena.http.listeners': METRICS,
  'remote.log.manager.task.interval.ms': 500,
  'remote.log.manager.task.retry.backoff.max.ms': 1000,
  'log.retention.check.interval.ms': 500,
  'log.initial.task.delay.ms': 0,
  'log.segment.delete.delay.ms': 0,
}).map((pair) => pair.join('='))
let broker: Broker = await startBroker('milena', settings)

const kcat = (args: readonly string[], input = '') => run('kcat', ['-q', '-b', broker.bootstrap, ...args], { input })
const milena = (...args: string[]) =>
  run(process.execPath, [...milenaCommand(join(import.meta.dirname, '../../..')), '-b', broker.bootstrap, ...args])
const metric = async (name: string) =>
  Number(new RegExp(`^${name}\\S* (.*)`, 'm').exec(await (await fetch(`${METRICS}/metrics`)).text())?.[1])
const lines = (from: number, count: number) =>
  Array.from({ length: count }, (_, index) => `line ${from + index} `.padEnd(1000, '.'))
const produce = (topic: string, values: readonly string[]) => kcat(['-P', '-t', topic], `${values.join('\n')}\n`)
const consume = async (topic: string, ...more: string[]) => (await kcat(['-C', '-e', '-t', topic, ...more])).split('\n')
const hasLeftTheDisk = (topic: string, endOffset: number) => async () => {
  const segments = readdirSync(join(broker.dataDir!, `${topic}-0`)).filter((name) => name.endsWith('.log'))
  return segments.every((name) => Number.parseInt(name, 10) === endOffset)
}

const tiered = ['remote.storage.enable=true', 'local.retention.ms=1', 'milena.remote.max.delay.ms=0']
const createTopic = (name: string, ...more: string[]) =>
  milena('topics', 'create', name, '--partitions', '1', ...[...tiered, ...more].flatMap((one) => ['--config', one]))

await report.check('records leave the disk, and are read from the bucket', async () => {
  await createTopic('events')
  await createTopic('secrets', 'milena.encryption.enable=true')
  await produce('events', lines(0, 40_000))
  await produce('secrets', lines(0, 10))
  await until('the upload', hasLeftTheDisk('events', 40_000), WAIT)
  await until('the encrypted upload', hasLeftTheDisk('secrets', 10), WAIT)
  sameLines(await consume('events'), lines(0, 40_000))
  sameLines(await consume('events', '-o', '25000', '-c', '2'), lines(25_000, 2))
  expect(await kcat(['-Q', '-t', 'events:0:1']), /offset 0/)
  expect(
    await milena('topics', 'describe', 'events'),
    /On disk:? +0 B/,
    /In bucket:? +3\d\.\d MiB/,
    /ON-DISK +IN-BUCKET/,
  )
  expect(await milena('topics', 'list', '--sizes'), /events .* 40000 +0 B +3\d\.\d MiB +\w+ +ok/)
})

await report.check('while the store hangs, clients go on and an alarm is raised', async () => {
  seaweed.kill('SIGSTOP')
  try {
    await produce('events', lines(40_000, 100))
    await until('the alarm', async () => (await metric('milena_remote_failing')) > 0, WAIT)
    await until(
      'the error',
      async () => /UPLOAD-ERROR\n +0 +\S/.test(await milena('topics', 'describe', 'events')),
      WAIT,
    )
    sameLines(await consume('events', '-o', '40000'), lines(40_000, 100))
  } finally {
    seaweed.kill('SIGCONT')
  }
  await until('the upload', hasLeftTheDisk('events', 40_100), WAIT)
})

await report.check('a node with an empty directory restores the cluster, and a group goes on', async () => {
  const group = ['-G', 'readers', '-X', 'auto.offset.reset=earliest']
  sameLines((await kcat([...group, '-c', '4', 'secrets'])).split('\n'), lines(0, 4))
  const committedAt = performance.now()
  const isSaved = async () => {
    const sinceMs = performance.now() - committedAt
    return (await metric('milena_remote_snapshot_age_seconds')) * 1000 < sinceMs
  }
  await until('the snapshot', isSaved, WAIT)
  process.kill(broker.pid!, 'SIGKILL')
  await broker.dispose(false)
  broker = await startBroker('milena', [...settings, 'milena.remote.restore=true'])
  sameLines((await kcat([...group, '-e', 'secrets'])).split('\n'), lines(4, 6))
  await produce('events', lines(40_100, 5))
  sameLines(await consume('events'), lines(0, 40_105))
})

await report.check('the objects of deleted topics are deleted', async () => {
  for (const topic of ['events', 'secrets']) await milena('topics', 'delete', topic, '--yes')
  expect(await milena('backups', 'confirm', '--yes'), /deleted after the restore: .*events/)
  await until('the deletion', async () => (await storeAt('cluster').list('v1/topics/', '')).objects.length === 0, WAIT)
})

await broker.dispose(report.failed > 0)
seaweed.kill('SIGKILL')
await seaweed.exited()
rmSync(directory, { recursive: true })
process.stdout.write(`tiering: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
