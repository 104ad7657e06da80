// A single node of the latest release is upgraded, and put back: after a start that has failed, after one that has
// served, and from its backup. rolling.ts does the same with three voters, and clients/swap.ts goes back to Kafka.
//
//   node --conditions=milena-source test/release/way-back.ts

import assert from 'node:assert/strict'
import { globSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { crc32 } from 'node:zlib'
import { callBackups } from '../../client/admin/backups.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { reservePorts } from '../clients/brokers.ts'
import { milenaCommand } from '../clients/built.ts'
import { serviceProperties } from '../clients/dms/session.ts'
import { runAndExit } from '../clients/mirror/case.ts'
import { sideAt } from '../clients/mirror/clusters.ts'
import { buildRelease, CURRENT, serve, stop } from './builds.ts'
import { takePoint } from './mixed-backup.ts'
import { assertRefused, assertReminders, createQueueOfFeatures, storeReminders } from './new-features.ts'

const released = await buildRelease('latest')
milenaCommand(CURRENT)

const checksumsIn = (directory: string) =>
  globSync([join(directory, '**'), join(directory, '**', '.*')])
    .filter((path) => statSync(path).isFile() && !path.endsWith('.lock'))
    .map((path) => [path, crc32(readFileSync(path))])

await runAndExit('way-back', async ({ root, step }) => {
  const port = await reservePorts(2)
  const [address, service] = [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`]
  const [data, bucket] = [join(root, 'data'), join(root, 'bucket')]
  mkdirSync(bucket)
  writeFileSync(join(root, 'key'), Buffer.alloc(32, 1).toString('base64'), { mode: 0o600 })
  const common = [
    ...serviceProperties(service),
    'milena.backup.enable=true',
    `milena.encryption.key.file=${join(root, 'key')}`,
    `milena.remote.url=${pathToFileURL(bucket)}`,
  ]
  const start = (checkout: string, directory: string, ...settings: string[]) =>
    serve(checkout, ['--listen', address, '--data', directory, ...common, ...settings], root)

  async function during<Result>(
    starting: ReturnType<typeof start>,
    use: (client: KafkaClient) => Promise<Result>,
    signal: NodeJS.Signals = 'SIGTERM',
  ): Promise<Result> {
    const node = await starting
    try {
      return await use(sideAt(address).client)
    } finally {
      await stop(node, signal)
    }
  }

  let ids: string[] = []
  let pointId = ''

  await step('the release serves again after an upgrade that has found its port in use', async () => {
    await during(start(released, data), () => createQueueOfFeatures(service))
    const occupant = createServer().listen(port, '127.0.0.1')
    await assert.rejects(start(CURRENT, data), new RegExp(`${port}`)).finally(() => occupant[Symbol.asyncDispose]())
    pointId = await during(start(released, data), async (client) => {
      await assertRefused(service, false)
      return await takePoint(client)
    })
  })

  await step('the release refuses the node once it has served, and changes no file', async () => {
    const store = async (client: KafkaClient) => {
      ids = await storeReminders(service)
      await takePoint(client)
    }
    await during(start(CURRENT, data), store, 'SIGKILL')
    const before = checksumsIn(root)
    await assert.rejects(start(released, data), /meta.properties.* is of version 01/)
    assert.deepEqual(checksumsIn(root), before)
    await during(start(CURRENT, data), () => assertReminders(service, ids))
  })

  await step('the release refuses a later restore point, and restores its own as the manual says', async () => {
    const restore = (directory: string) => start(released, directory, 'milena.remote.restore=true')
    await assert.rejects(restore('refused'), /the restore point has the format of a later release/)
    const points = globSync(join(bucket, '**', 'v1', 'snapshots', '*'))
    const later = points.filter((path) => Number.parseInt(path.split('/').at(-1)!, 10) > Number(pointId))
    for (const path of later) rmSync(path)
    await during(restore('restored'), async (client) => {
      await assertRefused(service, false)
      assert.notEqual(await callBackups(client, 'pending'), null)
      await callBackups(client, 'confirm')
    })
  })
})
