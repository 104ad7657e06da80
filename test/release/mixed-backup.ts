// A backup of the latest release goes on while its two nodes are upgraded, one at a time. Every combination takes a
// complete point, and this checkout rehearses each of those in the end.

import assert from 'node:assert/strict'
import { globSync, mkdirSync, mkdtempSync } from 'node:fs'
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
export async function checkMixedBackup(root: string, released: string): Promise<void> {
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
  await bringBack('begun')
  await replace(1, CURRENT)
  await replace(0, CURRENT)
  await bringBack('back')
  await eventually('the download', async () => (await callBackups(client, 'progress')).topics.length === 0)
  const valuesOf = async (topic: string, at = side) => (await recordsOf(at, topic)).map(({ payload }) => payload).sort()
  assert.deepEqual(await valuesOf('back'), written)
  assert.deepEqual(await valuesOf('begun'), written.slice(0, 2))
  await callBackups(client, 'confirm')
  const hasSnapshot = async () => globSync(join(root, 'mixed-0/__cluster_metadata-0/*[1-9]*-*.checkpoint')).length > 0
  await eventually('a snapshot, from which Kafka could start', hasSnapshot)
  for (const node of nodes.toReversed()) await stop(node)
  for (const [id, values] of points) {
    const place = ['--data', mkdtempSync(join(root, 'restored-')), '--listen', '127.0.0.1:0']
    const rehearsal = ['milena.remote.read.only=true', `milena.remote.restore.point=${id}`]
    const node = await serve(CURRENT, [...place, ...common, ...rehearsal], root)
    const restored = sideAt(`127.0.0.1:${node.port}`)
    assert.equal((await groupOffsets(restored.client, GROUP))[0]?.offset, BigInt(values.length / 2))
    assert.deepEqual(await valuesOf('orders', restored), values, `point ${id}`)
    await stop(node)
  }
}
