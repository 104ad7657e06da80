// A backup of a release goes on while its two nodes are upgraded and rolled back, one at a time. Every combination
// takes a complete point, and this checkout rehearses each of those in the end. The release restores the last one, and
// one that this checkout has packed. Release 0.4 refuses the packed one, and cannot restore a single topic.

import assert from 'node:assert/strict'
import { existsSync, globSync, mkdirSync, mkdtempSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { callBackups, restoreTopic } from '../../client/admin/backups.ts'
import { groupOffsets, setGroupOffsets } from '../../client/admin/group-offsets.ts'
import { createTopic } from '../../client/admin/topics.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { produceRecords } from '../../client/records/producer.ts'
import { reservePorts } from '../clients/brokers.ts'
import { sideAt } from '../clients/mirror/clusters.ts'
import { recordsOf } from '../clients/mirror/contents.ts'
import { eventually } from '../harness/until.ts'
import { CURRENT, serve, stop } from './builds.ts'

const GROUP = { id: 'readers', type: 'classic' } as const

/** Resolves to the id of a complete restore point. */
export function takePoint(client: KafkaClient): Promise<string> {
  return eventually('a complete point', async () => {
    const { id, timeMs, completeMs } = await callBackups(client, 'take')
    return timeMs === completeMs && id
  })
}

/** `root` has the master key in its file `key`. */
export async function checkMixedBackup(root: string, released: string, isFourth: boolean): Promise<void> {
  const bucket = join(root, 'mixed-bucket')
  mkdirSync(bucket)
  const port = await reservePorts(3)
  const common = [
    'milena.backup.enable=true',
    `milena.remote.url=${pathToFileURL(bucket)}`,
    `milena.encryption.key.file=${join(root, 'key')}`,
    'remote.log.manager.task.interval.ms=500',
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
  const start = (index: number, checkout: string) =>
    serve(checkout, ['--data', `mixed-${index}`, `node.id=${index + 1}`, ...roles[index]!, ...common], root)
  const nodes = [await start(0, released), await start(1, released)]
  const side = sideAt(`127.0.0.1:${port}`)
  const { client } = side
  await createTopic(client, { name: 'orders', partitions: 2, replicationFactor: 1 })
  const written: string[] = []
  const points = new Map<string, string[]>()
  const save = async (): Promise<void> => {
    const values = [0, 1].map((partition) => `order ${points.size} of ${partition}`)
    await produceRecords(
      client,
      'orders',
      values.map((value, partition) => ({ partition, key: null, value: Buffer.from(value) })),
    )
    written.push(...values)
    await setGroupOffsets(client, GROUP, [{ topic: 'orders', partition: 0, offset: BigInt(written.length / 2) }])
    points.set(await takePoint(client), [...written])
  }
  const replace = async (index: number, checkout: string): Promise<void> => {
    await stop(nodes[index]!)
    nodes[index] = await start(index, checkout)
    await save()
  }
  const bringBack = (name: string) =>
    restoreTopic(client, { topic: 'orders', name, point: null, acceptsGaps: false, validateOnly: false })
  await save()
  if (!isFourth) await bringBack('begun')
  await replace(1, CURRENT)
  assert.equal(existsSync(join(bucket, 'v1/packs')), !isFourth, 'packs are written unless a node runs 0.4')
  await replace(0, CURRENT)
  assert.ok(existsSync(join(bucket, 'v1/packs')), 'the upgraded cluster packs')
  const packedId = [...points.keys()].at(-1)!
  await bringBack('back')
  await stop(nodes[1]!)
  if (isFourth) await assert.rejects(start(1, released), /milena\.unfinished\.restore/)
  nodes[1] = await start(1, isFourth ? CURRENT : released)
  await eventually('the download', async () => (await callBackups(client, 'progress')).topics.length === 0)
  const valuesOf = async (topic: string) => (await recordsOf(side, topic)).map(({ payload }) => payload).sort()
  assert.deepEqual(await valuesOf('back'), written)
  if (!isFourth) assert.deepEqual(await valuesOf('begun'), written.slice(0, 2))
  await callBackups(client, 'confirm')
  const hasSnapshot = async () => globSync(join(root, 'mixed-0/__cluster_metadata-0/*[1-9]*-*.checkpoint')).length > 0
  await eventually('a snapshot, from which Kafka could start', hasSnapshot)
  await replace(1, released)
  await replace(0, released)
  for (const node of nodes.toReversed()) await stop(node)
  const restore = (checkout: string, id: string, mode: string) => {
    const place = ['--data', mkdtempSync(join(root, 'restored-')), '--listen', '127.0.0.1:0']
    return serve(checkout, [...place, ...common, `${mode}=true`, `milena.remote.restore.point=${id}`], root)
  }
  const rehearse = async (checkout: string, [id, values]: [string, string[]]): Promise<void> => {
    const node = await restore(checkout, id, 'milena.remote.read.only')
    const restored = sideAt(`127.0.0.1:${node.port}`)
    assert.equal((await groupOffsets(restored.client, GROUP))[0]?.offset, BigInt(values.length / 2))
    const records = await recordsOf(restored, 'orders')
    assert.deepEqual(records.map(({ payload }) => payload).sort(), values, `point ${id}`)
    await stop(node)
  }
  for (const point of points) await rehearse(CURRENT, point)
  await rehearse(released, [...points].at(-1)!)
  if (!isFourth) return await rehearse(released, [packedId, points.get(packedId)!])
  const objects = () => readdirSync(bucket, { recursive: true }).sort()
  const before = objects()
  await assert.rejects(restore(released, packedId, 'milena.remote.restore'), /incorrect header check/)
  assert.deepEqual(objects(), before, 'a refused restore leaves the bucket alone')
}
