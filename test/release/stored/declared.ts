// What is stored since release 0.6: declared resources, fair queues, counts of expired messages, and remembered events.

import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import { authorizationOf, formatTime, sha256Hex } from '../../../client/aws/signature-v4.ts'
import { logIn } from '../../clients/dms/session.ts'
import { expect } from '../../clients/harness.ts'
import { Api, type Json } from '../../clients/instances/service.ts'
import { eventually } from '../../harness/until.ts'
import { CURRENT } from '../builds.ts'
import type { Client } from '../client.ts'
import { type Case, milena, SERVICE, withBackups, withBroker, withService } from './turns.ts'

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

const settings = () => [...withService(), ...withBackups(), 'milena.resources.file=resources.yaml']

export const declared: Case<void> = {
  since: 6,
  async write({ checkout }) {
    writeFileSync('resources.yaml', RESOURCES)
    writeFileSync('secret.txt', KEY.secret)
    await withBroker(checkout, 'data', 'SIGKILL', (client) => client.produce('orders', ['teapot']), settings())
    const use = async (client: Client, bootstrap: string) => {
      await useQueues(SERVICE, client)
      await milena(checkout, 'backups', 'take', '-b', bootstrap)
      await milena(checkout, 'backups', 'restore', 'orders', '--as', 'unconfirmed', '-b', bootstrap)
      await eventually('the crash is remembered', async () => existsSync('data/milena-events'))
    }
    await withBroker(checkout, 'data', 'SIGKILL', use, settings())
    assert.ok(existsSync('data/milena-running'))
  },
  async check() {
    const resume = async (_: Client, bootstrap: string) => {
      await assertOrders(bootstrap, 'unconfirmed')
      expect(await milena(CURRENT, 'backups', 'confirm', '--yes', '-b', bootstrap), /Confirmed/)
      await resumeQueues(SERVICE)
      await assertKept(SERVICE)
    }
    await withBroker(CURRENT, 'data', 'SIGTERM', resume, settings())
  },
}
