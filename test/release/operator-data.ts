// What an operator's commands store since release 0.5. The release begins each job, and this checkout finishes it.

import assert from 'node:assert/strict'
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { RealEtcd } from '../broker/controller/backends/etcd/real-etcd.ts'
import { reservePorts } from '../clients/brokers.ts'
import { expect, run } from '../clients/harness.ts'
import { assertServed } from '../clients/served.ts'
import { until } from '../harness/until.ts'
import { CURRENT, commandOf } from './builds.ts'
import type { Client } from './client.ts'
import { ServiceData, serviceDataProperties } from './service-data.ts'
import { withBroker } from './turns.ts'
import { read, resume, write } from './workload.ts'

const milena = (checkout: string, ...words: string[]) => run(process.execPath, [commandOf(checkout), ...words])

/** The metadata's terms, its copies and the mark `set-back`. */
async function recovery(release: string, root: string, settings: string[] = []): Promise<void> {
  const data = join(root, 'data')
  const fill = async (client: Client) => ({ sessions: await write(client), written: await read(client) })
  const { sessions, written } = await withBroker(release, data, 'SIGTERM', fill, settings)
  await milena(release, 'metadata', 'recover', '--from', 'log', `log.dirs=${data}`, ...settings)
  const confirm = async (client: Client, bootstrap: string) => {
    assertServed(await read(client), written)
    expect(await milena(CURRENT, 'metadata', 'confirm', '-b', bootstrap), /Confirmed the restore/)
    await resume(client, sessions)
  }
  await withBroker(CURRENT, data, 'SIGTERM', confirm, settings)
}

async function recoveryOnEtcd(release: string, root: string): Promise<void> {
  const etcd = await RealEtcd.start()
  const topics = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic']
  const settings = [`milena.etcd.endpoints=${etcd.endpoints}`, ...topics.map((of) => `${of}.replication.factor=1`)]
  await recovery(release, root, settings).finally(() => etcd.stop())
}

/** The log of another cluster's topic gets the note `milena-stray`. */
async function strayLog(release: string, root: string): Promise<void> {
  const [other, data] = [join(root, 'other'), join(root, 'data')]
  const fill = (topic: string) => async (client: Client) => {
    await client.createTopic(topic)
    await client.produce(topic, ['kept'])
  }
  await withBroker(release, other, 'SIGTERM', fill('strays'))
  await withBroker(release, data, 'SIGTERM', fill('orders'))
  cpSync(join(other, 'strays-0'), join(data, 'strays-0'), { recursive: true })
  const list = (_: Client, bootstrap: string) => milena(CURRENT, 'set-aside', 'list', '-b', bootstrap)
  const listed = await withBroker(release, data, 'SIGTERM', list)
  expect(listed, /strays-0 .* stray/)
  assert.equal(globSync('*/milena-stray', { cwd: data }).length, 1)
  expect(await withBroker(CURRENT, data, 'SIGTERM', list), /strays-0 .* stray/)
}

/** Packed restore points with the catalog's `instance-backup`, and the instance's own bucket. */
async function instanceBackup(release: string, root: string): Promise<void> {
  const port = await reservePorts(1)
  const [address, bucket, data] = [`127.0.0.1:${port}`, join(root, 'bucket'), join(root, 'data')]
  mkdirSync(bucket)
  const backups = ['milena.backup.enable=true', `milena.remote.url=${pathToFileURL(bucket)}`]
  const often = ['milena.backup.interval.ms=1000', 'remote.log.manager.task.interval.ms=500']
  const settings = [...serviceDataProperties(root, address, port), ...backups, ...often]
  const newestPoint = () =>
    Math.max(0, ...globSync('v1/instances/*/v1/snapshots/[0-9]*', { cwd: bucket }).map(sequenceOf))
  const fill = async (_: Client, bootstrap: string) => {
    const written = await ServiceData.write(address, bootstrap)
    // The point that is under way may lack the last record.
    const begun = newestPoint() + 1
    await until("the instance's restore point", () => newestPoint() > begun + 1)
    await milena(release, 'backups', 'take', '-b', bootstrap)
    return written
  }
  const written = await withBroker(release, data, 'SIGTERM', fill, settings)
  assert.ok(existsSync(join(bucket, 'v1/packs')))
  rmSync(data, { recursive: true })
  const check = async (_: Client, bootstrap: string) => {
    await written.check(address, bootstrap)
    expect(await milena(CURRENT, 'backups', 'confirm', '--yes', '-b', bootstrap), /Confirmed the restore/)
  }
  await withBroker(CURRENT, data, 'SIGTERM', check, [...settings, 'milena.remote.restore=true'])
}

const sequenceOf = (path: string) => Number.parseInt(path.split('/').at(-1)!, 10)

/** `cluster.json` in format 3, and `rendered.json`, by which an edit is told from what was rendered. */
async function initDirectory(release: string, root: string): Promise<void> {
  const directory = join(root, 'prod')
  const propertiesOf = (id: number) => readFileSync(join(directory, `node-${id}/server.properties`), 'utf8')
  await milena(release, 'init', directory, 'a.test', 'b.test', 'c.test')
  const key = readFileSync(join(directory, 'node-1/master.key'))
  await milena(CURRENT, 'init', directory, '--add', 'd.test')
  expect(propertiesOf(4), /^advertised\.listeners=.*d\.test/m, /^milena\.etcd\.endpoints=.*a\.test/m)
  for (const id of [1, 4]) assert.deepEqual(readFileSync(join(directory, `node-${id}/master.key`)), key)
}

export const OPERATOR_DATA: Record<string, (release: string, root: string) => Promise<void>> = {
  'a recovery of the metadata that is not confirmed': recovery,
  'the same on etcd': recoveryOnEtcd,
  'a stray log': strayLog,
  "a backup of the service's data, with an instance": instanceBackup,
  'the directory of milena init': initDirectory,
}
