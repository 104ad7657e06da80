// The latest release serves a node's data after this checkout has written it, and refuses what it would damage. This
// is the rule of "Going back" in docs/guides/upgrade.md. rolling.ts and bucket.ts go back with clusters.
// With --fourth, the release is 0.4, which lacks some properties, packs and the holds after a recovery.
// With --fifth it is 0.5, which lacks fair queues and declared resources.
// With --sixth it is 0.6, which lacks pauses, cancellations and schedules.
//
//   node --conditions=milena-source test/release/downgrade.ts [--fourth | --fifth | --sixth] [WORDS OF A CHECK]

import assert from 'node:assert/strict'
import { existsSync, globSync, mkdirSync, mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { RESOURCE } from '../../broker/metadata/image.ts'
import { RealEtcd } from '../broker/controller/backends/etcd/real-etcd.ts'
import { reservePorts } from '../clients/brokers.ts'
import { expect, run } from '../clients/harness.ts'
import { runAndExit } from '../clients/mirror/case.ts'
import { assertServed, type Served } from '../clients/served.ts'
import { until } from '../harness/until.ts'
import { build, buildRelease, CURRENT, commandOf, flaggedRelease, numberOf } from './builds.ts'
import type { Client } from './client.ts'
import { checkJobControls } from './job-controls.ts'
import { goBackWithNewerData } from './newer-data.ts'
import { ServiceData, serviceDataProperties } from './service-data.ts'
import { ENDINGS, type Ending, withBroker } from './turns.ts'
import { assertWritten, read, resume, type Sessions, write } from './workload.ts'

/** The fields of the REST API's responses, by the number of the release that has added them. */
const ADDED_FIELDS = {
  5: ['tags_fixed'],
  6: ['fair', 'expired_messages', 'expired_deadletters'],
  7: ['sqs_group', 'cancelled_messages', 'paused', 'is_dead_letter_queue'],
}

const releaseNumber = numberOf(flaggedRelease())
const isFourth = releaseNumber === 4
const [filter = ''] = process.argv.slice(2).filter((word) => !word.startsWith('--'))
const [released] = await Promise.all([buildRelease(flaggedRelease()), build(CURRENT)])
const milena = (...words: string[]) => run(process.execPath, [commandOf(CURRENT), ...words])

interface Written {
  readonly sessions: Sessions
  readonly state: Served
}

async function writeAll(client: Client): Promise<Written> {
  const [sessions, state] = [await write(client), await read(client)]
  assertWritten(state)
  return { sessions, state }
}

/** The release has everything and continues the clients' sessions, and so does this checkout after it. */
async function goBackAndForth(data: string, { sessions, state }: Written, settings: string[] = []): Promise<void> {
  const goOn = async (client: Client) => {
    assertServed(await read(client), state)
    await resume(client, sessions)
    return read(client)
  }
  const resumed = await withBroker(released, data, 'SIGTERM', goOn, settings)
  const check = async (client: Client, bootstrap: string) => {
    assertServed(await read(client), resumed)
    // The release has not updated all copies of the metadata, which must not look like a rollback.
    expect(await milena('metadata', 'confirm', '-b', bootstrap), /No restore awaits/)
  }
  await withBroker(CURRENT, data, 'SIGTERM', check, settings)
}

function assertRefused(data: string, settings: string[], reason: RegExp): Promise<void> {
  const fail = async () => assert.fail('the release has started')
  return assert.rejects(withBroker(released, data, 'SIGKILL', fail, settings), reason)
}

async function afterEnding(data: string, { signal, afterwards }: Ending): Promise<void> {
  const written = await withBroker(CURRENT, data, signal, writeAll)
  afterwards?.(data)
  const settings = ['milena.lone.start.wait=true']
  if (isFourth) await assertRefused(data, settings, /Unknown configuration milena\.lone\.start\.wait/)
  await goBackAndForth(data, written, isFourth ? [] : settings)
}

/** Before the confirmation, release 0.4 would compact, and delete the data keys and offsets of unknown topics. */
async function afterRecovery(data: string, settings: string[] = []): Promise<void> {
  const written = await withBroker(CURRENT, data, 'SIGTERM', writeAll, settings)
  await milena('metadata', 'recover', '--from', 'log', `log.dirs=${data}`, ...settings)
  if (isFourth) await assertRefused(data, settings, /milena\.unfinished\.restore/)
  const confirm = async (client: Client, bootstrap: string) => {
    assertServed(await read(client), written.state)
    expect(await milena('metadata', 'confirm', '-b', bootstrap), /Confirmed the restore/)
  }
  await withBroker(isFourth ? CURRENT : released, data, 'SIGTERM', confirm, settings)
  await goBackAndForth(data, written, settings)
}

/** The first segment is rewritten from the middle of a batch, which belongs to an aborted transaction. */
async function afterErasure(data: string): Promise<void> {
  const erase = async (client: Client) => {
    await client.setConfig(RESOURCE.broker, '', 'milena.erasure.delay.ms', '100')
    await client.createTopic('orders')
    await client.findCoordinator(1)
    const producer = await client.initProducer('aborted')
    await client.produce('orders', ['erased', 'aborted'], { ...producer, baseSequence: 0, compression: 'gzip' })
    await client.endTransaction(producer, false)
    await client.produce('orders', ['kept'])
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 1n }] }]
    await client.ask('DeleteRecords', 2, { topics, timeoutMs: 60_000 })
    await until('the rewrite', () => existsSync(join(data, 'orders-0', `${'1'.padStart(20, '0')}.log`)))
  }
  await withBroker(CURRENT, data, 'SIGKILL', erase, ['log.cleaner.backoff.ms=50'])
  await withBroker(released, data, 'SIGTERM', async (client) => {
    await client.setConfig(RESOURCE.broker, '', 'log.retention.ms', '-1')
    await client.produce('orders', ['later'])
    const { read_uncommitted, read_committed } = (await read(client)).topics[0]!.partitions[0]!
    const shown = [read_uncommitted, read_committed].map((all) => all.map((one) => `${one[0]} ${one[3]}`).join())
    assert.deepEqual(shown, ['1 aborted,3 kept,4 later', '3 kept,4 later'])
  })
}

/** The instance has a backup of its own, which release 0.4 does not know. */
async function withService(root: string, data: string): Promise<void> {
  const port = await reservePorts(1)
  const [address, bucket] = [`127.0.0.1:${port}`, join(root, 'bucket')]
  mkdirSync(bucket)
  const backups = ['milena.backup.enable=true', `milena.remote.url=${pathToFileURL(bucket)}`]
  const settings = [...serviceDataProperties(root, address, port), ...backups, 'milena.backup.interval.ms=1000']
  const newestPoint = () => globSync('v1/instances/*/v1/snapshots/[0-9]*', { cwd: bucket }).sort().at(-1) ?? ''
  const fill = async (_: Client, bootstrap: string) => {
    const written = await ServiceData.write(address, bootstrap)
    await until("the instance's first restore point", newestPoint)
    return written
  }
  const written = await withBroker(CURRENT, data, 'SIGTERM', fill, settings)
  const point = newestPoint()
  for (const [since, fields] of Object.entries(ADDED_FIELDS)) {
    if (releaseNumber < Number(since)) for (const field of fields) written.forget(field)
  }
  const check = async (_: Client, bootstrap: string) => {
    await written.check(address, bootstrap)
    await written.resume(address, bootstrap)
    if (!isFourth) await until("the release's point of the instance", () => newestPoint() > point)
  }
  // Release 0.4 cannot read the packed restore points, and therefore deletes no records from the bucket.
  const expectedError = isFourth ? /maintenance has failed error="incorrect header check"/ : undefined
  await withBroker(released, data, 'SIGTERM', check, settings, expectedError)
  const last = newestPoint()
  if (isFourth) assert.equal(last, point)
  await withBroker(CURRENT, data, 'SIGTERM', () => until('its next point', () => newestPoint() > last), settings)
}

await runAndExit('downgrade', async ({ root, report }) => {
  const check = (name: string, body: (data: string) => Promise<void>) =>
    name.includes(filter) && report.check(name, () => body(mkdtempSync(join(root, 'data-'))))
  for (const ending of ENDINGS) await check(`after ${ending.name}`, (data) => afterEnding(data, ending))
  await check('after deleted records were erased', afterErasure)
  await check('after a recovery of the metadata', afterRecovery)
  await check('the same on etcd', async (data) => {
    const etcd = await RealEtcd.start()
    const topics = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic']
    const settings = [`milena.etcd.endpoints=${etcd.endpoints}`, ...topics.map((of) => `${of}.replication.factor=1`)]
    await afterRecovery(data, settings).finally(() => etcd.stop())
  })
  await check("with the service's data and backups", (data) => withService(root, data))
  if (releaseNumber === 5) {
    await check('with what the release does not know', (folder) => goBackWithNewerData(released, folder))
  }
  if (releaseNumber >= 7) {
    await check('with a pause, a cancellation and a schedule', (folder) => checkJobControls(CURRENT, released, folder))
  }
})
