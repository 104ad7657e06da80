// Buckets: this checkout restores from that of a release, and goes on with it after an upgrade.

import assert from 'node:assert/strict'
import { cpSync, existsSync, globSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import { pathToFileURL } from 'node:url'
import { callBackups, restoreTopic } from '../../../client/admin/backups.ts'
import { groupOffsets, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { expect } from '../../clients/harness.ts'
import { type Side, sideAt } from '../../clients/mirror/clusters.ts'
import { eventually } from '../../harness/until.ts'
import { CURRENT } from '../builds.ts'
import type { Client } from '../client.ts'
import { takePoint } from '../mixed-backup.ts'
import { ServiceData } from '../service-data.ts'
import { valuesOf } from './node-data.ts'
import { type Case, milena, SERVICE, withBackups, withBroker, withService } from './turns.ts'

const READERS = { id: 'readers', type: 'classic' } as const
const GROUPS = [READERS, { id: 'workers', type: 'share' }] as const
const TIERED = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'milena.remote.max.delay.ms': '0' }
const RESTORE = 'milena.remote.restore=true'

const newestOf = (pattern: string) => Math.max(0, ...globSync(pattern).map((at) => Number.parseInt(basename(at), 10)))

/** The owner renews its marker in each round, and takes a point if anything has changed. One may be under way. */
async function untilSaved(prefix: string): Promise<void> {
  const marker = newestOf(`${prefix}/owner/[0-9]*`)
  await eventually('the next restore point', () => newestOf(`${prefix}/owner/[0-9]*`) > marker + 8)
}

function withKeyedNode<T>(checkout: string, data: string, settings: string[], use: (side: Side) => Promise<T>) {
  writeFileSync('key', Buffer.alloc(32, 1).toString('base64'), { mode: 0o600 })
  const common = ['milena.encryption.key.file=key', 'remote.log.manager.task.interval.ms=200']
  return withBroker(checkout, data, 'SIGTERM', (_, bootstrap) => use(sideAt(bootstrap)), [...common, ...settings])
}

const withTiering = (bucket: string) => [
  'remote.log.storage.system.enable=true',
  `milena.remote.url=${pathToFileURL(bucket)}`,
  'log.retention.check.interval.ms=200',
  'log.initial.task.delay.ms=0',
]

/** Resolves when the record is only in the bucket, and a snapshot has it. */
async function tier({ client }: Side, value: string): Promise<void> {
  const { offset } = (await produceRecords(client, 'events', [{ key: null, value: Buffer.from(value) }]))[0]!
  const isEvicted = (name: string) => !name.endsWith('.log') || Number.parseInt(name, 10) > offset
  await eventually('the eviction', async () => readdirSync('data/events-0').every(isEvicted))
  await untilSaved('bucket/v1')
}

async function assertTiered(side: Side, events: string[]): Promise<void> {
  assert.deepEqual(await valuesOf(side, 'events'), events)
  assert.equal((await valuesOf(side, '_schemas'))[0], 'schema')
  for (const group of GROUPS) assert.equal((await groupOffsets(side.client, group))[0]?.offset, 1n)
}

export const tiered: Case<void> = {
  since: 3,
  write({ checkout }) {
    mkdirSync('bucket')
    return withKeyedNode(checkout, 'data', withTiering('bucket'), async (side) => {
      const { client } = side
      const configs = { ...TIERED, 'milena.encryption.enable': 'true' }
      await createTopic(client, { name: 'events', partitions: 1, configs })
      await createTopic(client, { name: '_schemas', partitions: 1, configs: { 'cleanup.policy': 'compact' } })
      await produceRecords(client, '_schemas', [{ key: Buffer.from('key'), value: Buffer.from('schema') }])
      await tier(side, 'first')
      for (const group of GROUPS) await setGroupOffsets(client, group, [{ topic: 'events', partition: 0, offset: 1n }])
      await tier(side, 'second')
    })
  },
  async check() {
    const restore = (data: string, events: string[]) => {
      cpSync('bucket', `${data}-bucket`, { recursive: true })
      const settings = [...withTiering(`${data}-bucket`), RESTORE]
      return withKeyedNode(CURRENT, data, settings, (side) => assertTiered(side, events))
    }
    await restore('early', ['first', 'second'])
    await withKeyedNode(CURRENT, 'data', withTiering('bucket'), async (side) => {
      await tier(side, 'third')
      await assertTiered(side, ['first', 'second', 'third'])
    })
    await restore('late', ['first', 'second', 'third'])
  },
}

const ordersUpTo = (round: number) => Array.from({ length: 2 * round + 2 }, (_, number) => `order ${number}`)

/** Adds an order to each partition, and resolves to the id of a restore point. */
async function save({ client }: Side, round: number): Promise<string> {
  const values = ordersUpTo(round).slice(-2)
  const records = values.map((value, partition) => ({ partition, key: null, value: Buffer.from(value) }))
  await produceRecords(client, 'orders', records)
  await setGroupOffsets(client, READERS, [{ topic: 'orders', partition: 0, offset: BigInt(round + 1) }])
  return await takePoint(client)
}

const bringBack = ({ client }: Side, name: string) =>
  restoreTopic(client, { topic: 'orders', name, point: null, acceptsGaps: false, validateOnly: false })

/** Release 0.4 has no packs, and cannot restore a single topic. */
export const backup: Case<{ points: string[]; restoredTopics: string[] }> = {
  since: 4,
  write: ({ checkout, number }) =>
    withKeyedNode(checkout, 'data', withBackups(), async (side) => {
      await createTopic(side.client, { name: 'orders', partitions: 2 })
      const points = [await save(side, 0), await save(side, 1)]
      const restoredTopics = number < 5 ? [] : ['begun']
      for (const name of restoredTopics) await bringBack(side, name)
      assert.equal(existsSync('bucket/v1/packs'), number >= 5)
      return { points, restoredTopics }
    }),
  async check({ points, restoredTopics }) {
    const last = await withKeyedNode(CURRENT, 'data', withBackups(), async (side) => {
      await eventually('the backup is open', () => callBackups(side.client, 'describe', { point: points[1]! }))
      await bringBack(side, 'back')
      await eventually('the download', async () => (await callBackups(side.client, 'progress')).topics.length === 0)
      for (const name of [...restoredTopics, 'back'])
        assert.deepEqual((await valuesOf(side, name)).sort(), ordersUpTo(1))
      await callBackups(side.client, 'confirm')
      return await save(side, 2)
    })
    for (const [round, id] of [...points, last].entries()) {
      const rehearsal = [...withBackups(), 'milena.remote.read.only=true', `milena.remote.restore.point=${id}`]
      await withKeyedNode(CURRENT, mkdtempSync('rehearsal-'), rehearsal, async (side) => {
        assert.equal((await groupOffsets(side.client, READERS))[0]?.offset, BigInt(round + 1))
        assert.deepEqual((await valuesOf(side, 'orders')).sort(), ordersUpTo(round))
      })
    }
  },
}

const OFTEN = ['milena.backup.interval.ms=1000', 'remote.log.manager.task.interval.ms=500']

/** Packed restore points with the catalog's `instance-backup`, and the instance's own bucket. */
export const instanceBackup: Case<ServiceData['written']> = {
  since: 5,
  async write({ checkout }) {
    const use = async (_: Client, bootstrap: string) => {
      const { written } = await ServiceData.write(SERVICE, bootstrap)
      await untilSaved('bucket/v1/instances/*/v1')
      await milena(checkout, 'backups', 'take', '-b', bootstrap)
      return written
    }
    const written = await withBroker(checkout, 'data', 'SIGTERM', use, [...withService(), ...withBackups(), ...OFTEN])
    assert.ok(existsSync('bucket/v1/packs'))
    for (const folder of ['data', 'data-instances']) rmSync(folder, { recursive: true })
    return written
  },
  check(written) {
    const use = async (_: Client, bootstrap: string) => {
      await new ServiceData(written).check(SERVICE, bootstrap)
      expect(await milena(CURRENT, 'backups', 'confirm', '--yes', '-b', bootstrap), /Confirmed the restore/)
    }
    return withBroker(CURRENT, 'data', 'SIGTERM', use, [...withService(), ...withBackups(), ...OFTEN, RESTORE])
  },
}
