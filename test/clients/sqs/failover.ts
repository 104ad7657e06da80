// The AWS SDK for JavaScript on three nodes of its own: a quiet message group passes a noisy one, before and after a
// kill -9 of the queue's leader.

import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { Admin } from '../../../bench/load/admin.ts'
import { retried } from '../../harness/until.ts'
import { reservePorts } from '../brokers.ts'
import { milenaCommand } from '../built.ts'
import { loopback } from '../cluster/network.ts'
import { loopbackVoters, MilenaNode, untilInSync } from '../cluster/servers.ts'
import { logIn, serviceProperties } from '../dms/session.ts'
import type { Report } from '../harness.ts'
import { sqsModules } from './install.ts'

const NOISY_COUNT = 1000

export async function failover(report: Report, root: string): Promise<void> {
  const milena = milenaCommand(join(import.meta.dirname, '..', '..', '..'))
  const [voters, port] = [await loopbackVoters(), await reservePorts(9)]
  const addresses = [0, 1, 2].map((index) => `127.0.0.1:${port + 6 + index}`)
  const nodes = addresses.map((address, index) => {
    const properties = serviceProperties(address)
    const ports = { port: port + index, httpPort: port + 3 + index }
    return new MilenaNode({ milena, root, id: index + 1, machine: loopback, ...ports, voters, properties })
  })
  await report.check('a quiet message group passes a noisy one, also after a change of leader', async () => {
    await Promise.all(nodes.map((node) => node.start()))
    await untilInSync(nodes)
    await checkFairness(nodes, addresses)
  })
  await Promise.all(nodes.map((node) => node.kill()))
}

async function checkFairness(nodes: readonly MilenaNode[], addresses: readonly string[]): Promise<void> {
  const { SQS } = createRequire(join(await sqsModules(), 'index.js'))('@aws-sdk/client-sqs')
  const session = await logIn(addresses[0]!)
  const { access: accessKeyId, secret: secretAccessKey } = await session.createAccessKey()
  const clientAt = (address: string) =>
    new SQS({ endpoint: `http://${address}`, credentials: { accessKeyId, secretAccessKey } })
  const { QueueUrl } = await clientAt(addresses[0]!).createQueue({ QueueName: 'tenants' })
  const leaderId = await leaderOf(nodes[0]!, (await session.call('GET', '/queues')).queues[0].kafka_topic)
  const sqs = clientAt(addresses[leaderId % nodes.length]!)
  const send = async (MessageGroupId: string, bodies: readonly string[]) => {
    const Entries = bodies.map((MessageBody, index) => ({ Id: `m${index}`, MessageBody, MessageGroupId }))
    assert.equal((await sqs.sendMessageBatch({ QueueUrl, Entries })).Successful.length, bodies.length)
  }
  const done: string[] = []
  const workOnce = async () => {
    const asked = { QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 20 }
    const Messages = await retried(async () => (await sqs.receiveMessage(asked)).Messages ?? assert.fail('no message'))
    const Entries = Messages.map(({ ReceiptHandle }, index) => ({ Id: `m${index}`, ReceiptHandle }))
    await retried(async () => assert.deepEqual((await sqs.deleteMessageBatch({ QueueUrl, Entries })).Failed ?? [], []))
    done.push(...Messages.map(({ Body }) => Body))
  }
  const noisy = Array.from({ length: NOISY_COUNT }, (_, index) => `noisy ${index}`)
  for (let first = 0; first < NOISY_COUNT; first += 10) await send('noisy', noisy.slice(first, first + 10))
  await send('quiet', ['before'])
  await workOnce()
  assert.ok(done.includes('before'), `the first response has only ${done}`)
  await send('quiet', ['after'])
  await nodes[leaderId - 1]!.kill()
  await workOnce()
  assert.ok(done.includes('after'), `the first two responses have only ${done}`)
  while (done.length < NOISY_COUNT + 2) await workOnce()
  assert.deepEqual(done.sort(), [...noisy, 'before', 'after'].sort(), 'each message is processed once')
}

async function leaderOf({ address }: MilenaNode, name: string): Promise<number> {
  const admin = new Admin(address)
  const { topics } = await admin.ask('Metadata', 12, { topics: [{ name }], allowAutoTopicCreation: false })
  admin.close()
  return topics[0]!.partitions[0]!.leaderId
}
