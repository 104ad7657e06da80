// What is stored since release 0.6. This checkout must serve what the releases have stored. Release 0.5 must serve it
// too, and keep it for the next upgrade, as "Going back to 0.5" in docs/guides/upgrade-older.md promises.

import assert from 'node:assert/strict'
import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { RESOURCE } from '../../broker/metadata/image.ts'
import { authorizationOf, formatTime, sha256Hex } from '../../client/aws/signature-v4.ts'
import { reservePorts } from '../clients/brokers.ts'
import { logIn } from '../clients/dms/session.ts'
import { expect, run } from '../clients/harness.ts'
import { Api, type Json } from '../clients/instances/service.ts'
import { eventually } from '../harness/until.ts'
import { CURRENT, commandOf } from './builds.ts'
import type { Client } from './client.ts'
import { serviceDataProperties } from './service-data.ts'
import { withBroker } from './turns.ts'

const KEY = { access: 'test', secret: 'a chosen secret' }
const FAIR = 'milena.fair.enable'
const RESOURCES = `version: 1
topics:
  - { name: orders, partitions: 1, configs: { ${FAIR}: true } }
queues:
  - { name: tenants, fair: true, max_attempts: 3 }
  - { name: neglected }
  - { name: payments.fifo }
users:
  - { name: shop, role: full, access_keys: [{ access: ${KEY.access}, secret: { file: secret.txt } }] }
`

const milena = (checkout: string, ...words: string[]) => run(process.execPath, [commandOf(checkout), ...words])
const bodiesOf = (received: Json[]): string[] => received.map(({ message }) => message.body)

/** A declared queue, and its only group. */
export async function queueAt(address: string, name: string) {
  const { url, token, projectId } = await logIn(address)
  const api = new Api(url, token, projectId)
  const [{ id }] = (await api.ok('GET', `/queues?name=${name}`)).queues
  const path = `/queues/${id}`
  const group = async () => (await api.ok('GET', `${path}/groups?include_deadletter=true`)).groups[0]
  const groupPath = `${path}/groups/${(await group()).id}`
  return {
    api,
    path,
    group,
    groupPath,
    topic: `k-${projectId}-${id}`,
    send: (body: string) => api.ok('POST', `${path}/messages`, { messages: [{ body, key: 'tenant' }] }),
    receive: (what = 'messages'): Promise<Json[]> =>
      eventually(`${name} delivers`, async () => {
        const received = await api.ok('GET', `${groupPath}/${what}?max_msgs=10&time_wait=1`)
        return received.length > 0 && received
      }),
    settle: ({ handler }: Json, status: string) =>
      api.ok('POST', `${groupPath}/ack`, { message: [{ handler, status }] }),
  }
}

async function sendWithChosenKey(address: string): Promise<void> {
  const time = formatTime(Date.now())
  const headers = { host: address, 'x-amz-date': time, 'x-amz-target': 'AmazonSQS.SendMessage' }
  const QueueUrl = `http://${address}/default/payments.fifo`
  const body = JSON.stringify({ QueueUrl, MessageBody: 'paid', MessageGroupId: 'a', MessageDeduplicationId: 'a' })
  const parts = { method: 'POST', path: '/', query: [], headers: Object.entries(headers), bodyHash: sha256Hex(body) }
  const authorization = authorizationOf(KEY.access, KEY.secret, { time, region: 'eu-west-1', service: 'sqs' }, parts)
  const all = { ...headers, authorization, 'content-type': 'application/x-amz-json-1.0' }
  const response = await fetch(`http://${address}/`, { method: 'POST', headers: all, body })
  assert.equal(response.status, 200, await response.text())
}

/** Leaves a rejected and a released message in the fair queue, and a count of one expired message in another. */
async function useQueues(address: string, client: Client): Promise<void> {
  const tenants = await queueAt(address, 'tenants')
  for (const status of ['reject', 'release']) {
    await tenants.send(status)
    await tenants.settle((await tenants.receive())[0], status)
  }
  await eventually('the dead letter is stored', async () => (await tenants.group()).available_deadletters === 1)
  const neglected = await queueAt(address, 'neglected')
  await neglected.send('deleted')
  const partitions = [0, 1, 2].map((partitionIndex) => ({ partitionIndex, offset: -1n }))
  await client.ask('DeleteRecords', 2, { topics: [{ name: neglected.topic, partitions }], timeoutMs: 60_000 })
  await eventually('the loss is counted', async () => (await neglected.group()).expired_messages === 1)
}

async function resumeQueues(address: string): Promise<void> {
  const tenants = await queueAt(address, 'tenants')
  assert.deepEqual(bodiesOf(await tenants.receive('deadletters')), ['reject'])
  const received = await tenants.receive()
  assert.deepEqual(bodiesOf(received), ['release'])
  await tenants.settle(received[0], 'success')
  await tenants.api.ok('PATCH', tenants.path, { ack_wait: 90 })
  const neglected = await queueAt(address, 'neglected')
  await neglected.send('done')
  await neglected.settle((await neglected.receive())[0], 'success')
  await sendWithChosenKey(address)
}

async function assertOrders(bootstrap: string, topic: string): Promise<void> {
  expect(await milena(CURRENT, 'consume', topic, '--until', 'end', '-b', bootstrap), /^teapot$/m)
}

async function assertKept(address: string): Promise<void> {
  const { api, path } = await queueAt(address, 'tenants')
  const { fair, ack_wait } = await api.ok('GET', path)
  assert.deepEqual({ fair, ack_wait }, { fair: true, ack_wait: 90 })
  const { group } = await queueAt(address, 'neglected')
  await eventually('the count is still there', async () => (await group()).expired_messages === 1)
}

async function store(writer: string, root: string) {
  const port = await reservePorts(1)
  const address = `127.0.0.1:${port}`
  const [data, bucket, copy] = [join(root, 'data'), join(root, 'bucket'), join(root, 'copy-of-bucket')]
  const settingsWith = (folder: string) => [
    ...serviceDataProperties(root, address, port),
    'milena.backup.enable=true',
    `milena.remote.url=${pathToFileURL(folder)}`,
  ]
  const settings = settingsWith(bucket)
  const declared = [...settings, `milena.resources.file=${join(root, 'resources.yaml')}`]
  mkdirSync(bucket)
  writeFileSync(join(root, 'resources.yaml'), RESOURCES)
  writeFileSync(join(root, 'secret.txt'), KEY.secret)

  await withBroker(writer, data, 'SIGKILL', (client) => client.produce('orders', ['teapot']), declared)
  const use = async (client: Client, bootstrap: string) => {
    await useQueues(address, client)
    await milena(writer, 'backups', 'take', '-b', bootstrap)
    await milena(writer, 'backups', 'restore', 'orders', '--as', 'unconfirmed', '-b', bootstrap)
    await eventually('the crash is remembered', async () => existsSync(join(data, 'milena-events')))
  }
  await withBroker(writer, data, 'SIGKILL', use, declared)
  assert.ok(existsSync(join(data, 'milena-running')))
  cpSync(bucket, copy, { recursive: true })
  return { address, data, settings, declared, restoring: [...settingsWith(copy), 'milena.remote.restore=true'] }
}

export async function upgradeWithNewerData(release: string, root: string): Promise<void> {
  const { address, data, declared } = await store(release, root)
  const resume = async (_: Client, bootstrap: string) => {
    await assertOrders(bootstrap, 'unconfirmed')
    expect(await milena(CURRENT, 'backups', 'confirm', '--yes', '-b', bootstrap), /Confirmed/)
    await resumeQueues(address)
    await assertKept(address)
  }
  await withBroker(CURRENT, data, 'SIGTERM', resume, declared)
}

export async function goBackWithNewerData(release: string, root: string): Promise<void> {
  const { address, data, settings, declared, restoring } = await store(CURRENT, root)
  const fail = async () => assert.fail('the release has started')
  await assert.rejects(withBroker(release, data, 'SIGKILL', fail, declared), /configuration milena\.resources\.file/)
  const resume = async (client: Client, bootstrap: string) => {
    await assertOrders(bootstrap, 'unconfirmed')
    expect(await milena(release, 'backups', 'confirm', '--yes', '-b', bootstrap), /Confirmed/)
    await resumeQueues(address)
    await client.setConfig(RESOURCE.topic, 'orders', 'retention.ms', '-1')
    await assert.rejects(client.setConfig(RESOURCE.topic, 'orders', FAIR, 'false'), /Unknown topic config name/)
    await milena(release, 'backups', 'restore', 'orders', '--as', 'restored', '-b', bootstrap)
    await assertOrders(bootstrap, 'restored')
  }
  await withBroker(release, data, 'SIGTERM', resume, settings)
  await withBroker(CURRENT, data, 'SIGTERM', () => assertKept(address), settings)

  const checkRestored = async (_: Client, bootstrap: string) => {
    await assertOrders(bootstrap, 'orders')
    await resumeQueues(address)
  }
  await withBroker(release, join(root, 'restored'), 'SIGTERM', checkRestored, restoring)
}
