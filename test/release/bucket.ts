// A bucket that the latest release has written: this checkout restores from it, and goes on with it after an upgrade.
// With --third, the release is 0.3, whose snapshots have format 1. With --fourth it is 0.4, which has no packs.
// With --fifth it is 0.5, and with --sixth 0.6.
//
//   node --conditions=milena-source test/release/bucket.ts [--third | --fourth | --fifth | --sixth]

import assert from 'node:assert/strict'
import { cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { groupOffsets, setGroupOffsets } from '../../client/admin/group-offsets.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { produceRecords } from '../../client/records/producer.ts'
import { runAndExit } from '../clients/mirror/case.ts'
import { type Side, sideAt } from '../clients/mirror/clusters.ts'
import { recordsOf } from '../clients/mirror/contents.ts'
import { eventually } from '../harness/until.ts'
import { build, buildRelease, CURRENT, flaggedRelease, serve, stop } from './builds.ts'
import { checkMixedBackup } from './mixed-backup.ts'
import { checkMixedMirror } from './mixed-mirror.ts'

const GROUPS = [
  { id: 'readers', type: 'classic' },
  { id: 'workers', type: 'share' },
] as const
const TIERED = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'milena.remote.max.delay.ms': '0' }
const RESTORE = 'milena.remote.restore=true'

await runAndExit('released bucket', async ({ root, step }) => {
  const release = flaggedRelease()
  const [released] = await Promise.all([buildRelease(release), build(CURRENT)])
  mkdirSync(join(root, 'bucket'))
  writeFileSync(join(root, 'key'), Buffer.alloc(32, 1).toString('base64'), { mode: 0o600 })
  const start = async (checkout: string, data: string, bucket: string, ...more: string[]) => {
    const properties = [
      'remote.log.storage.system.enable=true',
      `milena.remote.url=${pathToFileURL(join(root, bucket))}`,
      `milena.encryption.key.file=${join(root, 'key')}`,
      'remote.log.manager.task.interval.ms=200',
      'log.retention.check.interval.ms=200',
      'log.initial.task.delay.ms=0',
    ]
    const running = await serve(checkout, ['--data', data, '--listen', '127.0.0.1:0', ...properties, ...more], root)
    return { ...running, ...sideAt(`127.0.0.1:${running.port}`) }
  }
  const written: string[] = []
  const newest = (folder: string) =>
    Math.max(...readdirSync(join(root, 'bucket/v1', folder)).map((name) => Number.parseInt(name, 10) || 0))
  const tier = async ({ client }: Side, value: string) => {
    await produceRecords(client, 'events', [{ key: null, value: Buffer.from(value) }])
    written.push(value)
    const isEvicted = (name: string) => !name.endsWith('.log') || Number.parseInt(name, 10) === written.length
    await eventually('the eviction', async () => readdirSync(join(root, 'data/events-0')).every(isEvicted))
    const marker = newest('owner')
    await eventually('the next snapshot', async () => newest('owner') > marker + 4)
  }
  const check = async (node: Side) => {
    const valuesOf = async (topic: string) => (await recordsOf(node, topic)).map(({ payload }) => payload)
    assert.deepEqual(await valuesOf('events'), written)
    assert.equal((await valuesOf('_schemas'))[0], 'schema')
    for (const group of GROUPS) assert.equal((await groupOffsets(node.client, group))[0]?.offset, 1n)
  }
  const restore = async (name: string) => {
    cpSync(join(root, 'bucket'), join(root, `${name}-bucket`), { recursive: true })
    const node = await start(CURRENT, name, `${name}-bucket`, RESTORE)
    await check(node)
    await stop(node)
  }

  await step('the release fills a bucket', async () => {
    const node = await start(released, 'data', 'bucket')
    const { client } = node
    await createTopic(client, {
      name: 'events',
      partitions: 1,
      configs: { ...TIERED, 'milena.encryption.enable': 'true' },
    })
    await createTopic(client, { name: '_schemas', partitions: 1, configs: { 'cleanup.policy': 'compact' } })
    await produceRecords(client, '_schemas', [{ key: Buffer.from('key'), value: Buffer.from('schema') }])
    await tier(node, 'first')
    for (const group of GROUPS) await setGroupOffsets(client, group, [{ topic: 'events', partition: 0, offset: 1n }])
    await tier(node, 'second')
    await stop(node)
  })
  await step('this checkout restores from it', () => restore('early'))
  const turns = {
    'the upgraded node': CURRENT,
    'the release, after a rollback': released,
    'the node, upgraded again': CURRENT,
  }
  for (const [name, checkout] of Object.entries(turns)) {
    await step(`${name} goes on with the bucket`, async () => {
      const node = await start(checkout, 'data', 'bucket')
      await tier(node, name)
      await check(node)
      await stop(node)
    })
  }
  await step('a restore has the records of both releases', () => restore('late'))
  if (release === 'third') return // It has neither backups nor mirrors.
  const isFourth = release === 'fourth'
  await step('a backup goes on in a mixed cluster', () => checkMixedBackup(root, released, isFourth))
  await step('so does a mirror', () => checkMixedMirror(root, released, isFourth))
})
