// The query protocol in the forms that no SDK sends. test/clients/sqs/awscli_checks.py has those that one does.

import t from 'tap'
import { ALGORITHM, formatTime, sha256Hex, signatureOf } from '../../../../client/aws/signature-v4.ts'
import { rootOf, textAt } from '../../../../client/aws/xml.ts'
import { QueueCluster } from '../../queues/queue-cluster.ts'
import { errorOf, REGION, SqsClient, signedFormHeaders } from './sqs-client.ts'

const cluster = await QueueCluster.start(1)
const { admin, nodes } = cluster
const { clock } = nodes.node(1).host
const sqs = await SqsClient.of(cluster)
const jobs = await sqs.createQueue('jobs')
const { pathname, host } = new URL(jobs.url)
const MISMATCH = '403 SignatureDoesNotMatch'

function begin(
  body: string,
  { method = 'POST', target = pathname, key = sqs.key, service = 'sqs', sent = body, added = {} } = {},
) {
  const headers = signedFormHeaders(key, method, new URL(target, jobs.url), body, clock.now(), service)
  return admin.send(method, target, sent, { headers: { accept: '*/*', ...headers, ...added } })
}
const call = (...request: Parameters<typeof begin>) => cluster.complete(begin(...request))
const get = (query: string) => call('', { method: 'GET', target: `${pathname}?${query}` })
const read = ({ text }: { text: string }, ...path: string[]) => textAt(rootOf(Buffer.from(text)), ...path)

await t.test("a GET at the queue's URL works, and a single item needs no number", async (t) => {
  const changed = await get('Action=SetQueueAttributes&Attribute.Name=VisibilityTimeout&Attribute.Value=9000')
  t.match(changed.text, /<SetQueueAttributesResponse xmlns="[^"]+"><ResponseMetadata><RequestId>/)
  const shown = await get('Action=GetQueueAttributes&AttributeName=VisibilityTimeout')
  t.match(shown.text, 'Result><Attribute><Name>VisibilityTimeout</Name><Value>9000</Value></Attribute></Get')
  t.equal(shown.headers['Cache-Control'], 'no-store')
})

await t.test("a GET of the queue's URL without an action gets AWS's error, signed or not", async (t) => {
  for (const response of [
    await get(''),
    await admin.call('GET', pathname, undefined, { headers: { accept: '*/*' } }),
  ]) {
    t.has(response, { status: 404, text: '<UnknownOperationException/>' })
  }
})

await t.test('entries are in the order of their numbers, wherever their parameters are', async (t) => {
  const entry = (at: number) => ['Id', 'MessageBody'].map((name) => `SendMessageBatchRequestEntry.${at}.${name}=${at}`)
  await call([...[10, 2, 1].flatMap(entry), 'Action=SendMessageBatch'].join('&'))
  t.strictSame(await jobs.bodies(), ['1', '2', '10'])
})

await t.test('a request that accepts JSON gets its result or its error in JSON', async (t) => {
  const targetOf = (body: string) => (body === 'Action=ListQueues' ? '/' : pathname)
  const json = async (body: string) =>
    JSON.parse((await call(body, { target: targetOf(body), added: { accept: 'application/json' } })).text)
  const result = async (action: string, more = '') =>
    (await json(`Action=${action}${more}`))[`${action}Response`][`${action}Result`]
  t.strictSame(await result('ReceiveMessage'), { messages: null })
  t.strictSame(await result('ListQueues'), { queueUrls: [jobs.url] })
  t.equal(await result('TagQueue', '&Tag.Key=a%22&Tag.Value=b'), undefined)
  t.strictSame(await result('ListQueueTags'), { Tags: [{ Key: 'a"', Value: 'b' }] })
  const [Body, Value] = ['"\\\n😀'.repeat(6000), { StringValue: 'red', DataType: 'String' }]
  await jobs.send(Body, { MessageAttributes: { colour: Value } })
  const { messages } = await result('ReceiveMessage', '&MessageAttributeName=All')
  t.has(messages, [{ Body, MessageAttributes: [{ Name: 'colour', Value }] }])
  t.has(await json('Action=SendMessage'), { Error: { Code: 'MissingParameter', Type: 'Sender' } })
})

await t.test('a long text comes back unchanged', async (t) => {
  const MessageBody = '\ufeff"\\u+ &<]]>\r\n😀é😀€'.repeat(20_000)
  await call(`${new URLSearchParams({ Action: 'SendMessage', MessageBody })}`)
  t.ok(read(await call('Action=ReceiveMessage'), 'ReceiveMessageResult', 'Message', 'Body') === MessageBody)
})

await t.test('a bad form gets an error in well-formed XML', async (t) => {
  const send = 'Action=SendMessage&MessageBody='
  const refusals = {
    MissingAction: ['', 'NoAction=ListQueues'],
    InvalidAction: [
      'Action=<\0>',
      'Action=constructor',
      'Action=GetCallerIdentity',
      'Action=ListQueues',
      'Action=CreateQueue',
    ],
    MalformedQueryString: [
      '%',
      '%4',
      '%zz',
      '%ff',
      'a&MessageBody=b',
      'a&Action=PurgeQueue',
      '&'.repeat(2001),
      `a&${'b'.repeat(129)}`,
    ].map((end) => send + end),
    InvalidParameterValue: [
      `${send}a&DelaySeconds=1.5`,
      `${send}a&MessageAttribute.1.Name=a`,
      'Action=ListQueueTags&a='.padEnd(65_537, 'a'),
    ],
    MissingParameter: [send, 'Action=TagQueue&Tag.1.Value=a'],
    InvalidAttributeName: ['Action=SetQueueAttributes&Attribute.1.Name=__proto__&Attribute.1.Value=a'],
  }
  for (const [code, forms] of Object.entries(refusals)) {
    for (const form of forms) t.equal(read(await call(form), 'Error', 'Code'), code, form.slice(0, 60))
  }
  t.equal(errorOf(await call(`${send}a`, { method: 'PUT' })), '400 InvalidAction')
})

await t.test('the signature covers the operation, whose role is needed, also after a wait', async (t) => {
  t.equal(errorOf(await call('Action=ListQueues', { sent: 'Action=PurgeQueue' })), MISMATCH)
  const added = { 'x-amz-target': 'AmazonSQS.ListQueues' }
  t.equal(errorOf(await call('', { added })), '403 IncompleteSignature')
  t.equal(errorOf(await call('Action=ListQueues', { service: 'sts' })), '400 InvalidAction')
  const headers = { 'content-type': 'application/x-www-form-urlencoded' }
  t.equal(errorOf(await admin.call('POST', '/', 'Action=ListQueues', { headers })), '403 MissingAuthenticationToken')
  const { key } = await SqsClient.of(cluster, await admin.addUser('worker', 'user'))
  t.equal(errorOf(await call('Action=CreateQueue&QueueName=new', { key, target: '/' })), '403 AccessDenied')
  const identity = await call('Action=GetCallerIdentity', { key, service: 'sts' })
  t.equal(read(identity, 'GetCallerIdentityResult', 'Arn'), `arn:aws:iam::${admin.projectId}:user/worker`)
  const poll = begin('Action=ReceiveMessage&WaitTimeSeconds=20', { key })
  await nodes.simulation.run(100)
  await admin.expect(204, 'DELETE', `/v3.0/OS-CREDENTIAL/credentials/${key.access}`)
  await jobs.send('secret')
  t.equal(errorOf(await cluster.complete(poll)), '403 InvalidClientTokenId')
})

function presigned(ageSeconds: number, lifetimeSeconds: number): string {
  const time = formatTime(clock.now() - ageSeconds * 1000)
  const query = new URLSearchParams({
    Action: 'ListQueueTags',
    'X-Amz-Algorithm': ALGORITHM,
    'X-Amz-Credential': `${sqs.key.access}/${time.slice(0, 8)}/${REGION}/sqs/aws4_request`,
    'X-Amz-Date': time,
    'X-Amz-Expires': `${lifetimeSeconds}`,
    'X-Amz-SignedHeaders': 'host',
  })
  const parts = { method: 'GET', path: pathname, query, headers: Object.entries({ host }), bodyHash: sha256Hex('') }
  const signature = signatureOf(sqs.key.secret, { time, region: REGION, service: 'sqs' }, parts)
  return `${pathname}?${query}&X-Amz-Signature=${signature}`
}

await t.test('a presigned URL works for its lifetime, and for nothing else', async (t) => {
  const url = presigned(3000, 3600)
  t.equal((await admin.call('GET', url)).status, 200)
  const changed = [url.replace('ListQueueTags', 'PurgeQueue'), url.replace('jobs', 'other'), `${url}&QueueUrl=other`]
  for (const target of [presigned(61, 60), presigned(-1000, 3600), ...changed]) {
    t.equal(errorOf(await admin.call('GET', target)), MISMATCH)
  }
  t.equal(errorOf(await admin.call('GET', url, 'QueueUrl=other')), MISMATCH)
  t.equal(errorOf(await admin.call('GET', presigned(0, 604_801))), '403 IncompleteSignature')
})
