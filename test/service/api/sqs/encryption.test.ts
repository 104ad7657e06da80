// The encryption attributes show what is on the disk.

import t from 'tap'
import { KEY_PATH, masterKey, WITH_KEY } from '../../../harness/nodes.ts'
import { QueueCluster } from '../../queues/queue-cluster.ts'
import { SqsClient } from './sqs-client.ts'

const NAMES = ['SqsManagedSseEnabled', 'KmsMasterKeyId', 'KmsDataKeyReusePeriodSeconds']
const [ON, OFF] = [{ SqsManagedSseEnabled: 'true' }, { SqsManagedSseEnabled: 'false' }]
const KMS = { KmsMasterKeyId: 'alias/aws/sqs' }

const cluster = await QueueCluster.start(1)
cluster.nodes.writeFile(1, KEY_PATH, masterKey(1))
await cluster.startNode(1, WITH_KEY)
const sqs = await SqsClient.of(cluster)
const isReadable = (text: string) => cluster.nodes.filesWith(1, text).length > 0

await t.test('a queue that asks for encryption gets it, with its delayed messages and dead letters', async (t) => {
  const dead = await sqs.createQueue('dead')
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: dead.arn, maxReceiveCount: 1 })
  const queue = await sqs.createQueue('sealed', { ...ON, RedrivePolicy })
  t.strictSame(await queue.attributes(...NAMES), ON)
  t.equal((await sqs.createQueue('sealed', ON)).url, queue.url)
  await queue.send('first secret', { DelaySeconds: 1 })
  t.strictSame(await queue.bodies({ WaitTimeSeconds: 5, VisibilityTimeout: 1 }), ['first secret'])
  await queue.bodies({ WaitTimeSeconds: 3 })
  t.strictSame(await dead.bodies({ WaitTimeSeconds: 20 }), ['first secret'])
  t.notOk(isReadable('first secret'))
})

await t.test('an existing queue can be encrypted, and each setting is read back', async (t) => {
  const queue = await sqs.createQueue('later')
  await queue.send('public news')
  t.strictSame([await queue.attributes(...NAMES), isReadable('public news')], [OFF, true])
  t.equal(await sqs.error('CreateQueue', { QueueName: 'later', Attributes: ON }), '400 QueueAlreadyExists')
  for (const [Attributes, shown] of [
    [KMS, { ...OFF, ...KMS, KmsDataKeyReusePeriodSeconds: '300' }],
    [ON, ON],
    [OFF, OFF],
  ]) {
    await queue.ok('SetQueueAttributes', { Attributes })
    await queue.send('second secret')
    t.strictSame([await queue.attributes(...NAMES), isReadable('second secret')], [shown, false])
  }
  const refusal = (Attributes: object) => queue.error('SetQueueAttributes', { Attributes })
  t.equal(await refusal({ KmsMasterKeyId: 'alias/own' }), '400 UnsupportedOperation')
  t.equal(await refusal({ ...ON, ...KMS }), '400 InvalidAttributeName')
  t.equal(await refusal({ KmsDataKeyReusePeriodSeconds: '59' }), '400 InvalidAttributeValue')
})

await t.test("the broker's default is shown, and fits a request for no encryption", async (t) => {
  await cluster.startNode(1, { ...WITH_KEY, 'milena.encryption.enable': 'true' })
  const queue = await sqs.createQueue('default')
  t.strictSame(await queue.attributes(...NAMES), ON)
  t.equal((await sqs.createQueue('default', OFF)).url, queue.url)
})

await t.test('while a node has no master key, the error says what to set', async (t) => {
  await cluster.nodes.start(2, {})
  t.match((await sqs.call('CreateQueue', { QueueName: 'refused', Attributes: ON })).text, 'milena.encryption.key.file')
})
