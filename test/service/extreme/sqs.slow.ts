// Extreme input to every operation of SQS, and extreme records through its receive, at a real node with a small heap.
//
//   SEED=7 ROUNDS=50 npm test -- test/service/extreme/sqs.slow.ts

import t from 'tap'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { sqsRoutes } from '../../../service/api/sqs/table.ts'
import { MAX_SHOWN_SIZE } from '../../../service/http/record-text.ts'
import { DEFAULT_MAX_BODY_SIZE } from '../../../service/http/route.ts'
import type { QueueContext } from '../../../service/queues/context.ts'
import { eventually } from '../../harness/until.ts'
import { REGION, signedFormHeaders, signedHeaders } from '../api/sqs/sqs-client.ts'
import type { Schema } from '../generated-requests.ts'
import { batchOf, EXTREMES, produceBatch } from './batches.ts'
import { CappedNode } from './node.ts'
import { ExtremeRequests } from './requests.ts'

const seed = Number(process.env['SEED'] ?? Math.floor(Math.random() * 2 ** 31))
/** The places in the body that are tried for each operation. */
const ROUNDS = Number(process.env['ROUNDS'] ?? 12)
const random = new SeededRandom(seed)
process.stderr.write(`extreme SQS requests: SEED=${seed}\n`)

const node = await CappedNode.start()
t.teardown(async () => {
  process.stderr.write(node.slowest())
  await node.stop()
})
const { api } = node.service
const { credential } = await api.ok('POST', '/v3.0/OS-CREDENTIAL/credentials', { credential: {} })

function call(name: string, input: string | object) {
  const body = typeof input === 'string' ? input : JSON.stringify(input)
  return node.timed(`${name} ${body.slice(0, 200)}`, async () => {
    const headers = signedHeaders(credential, new URL(api.url).host, name, body, Date.now(), {})
    const response = await fetch(api.url, { method: 'POST', headers, body })
    return { status: response.status, body: JSON.parse(await response.text()) }
  })
}

function callWithForm(body: string) {
  return node.timed(body.slice(0, 200), async () => {
    const headers = signedFormHeaders(credential, 'POST', new URL(api.url), body, Date.now())
    const response = await fetch(api.url, { method: 'POST', headers, body })
    return { status: response.status, text: await response.text() }
  })
}

/** The members that an ordinary request has. */
const KNOWN: Readonly<Record<string, string | undefined>> = {
  QueueUrl: (await call('CreateQueue', { QueueName: 'known' })).body.QueueUrl,
  QueueName: 'known',
  SourceArn: `arn:aws:sqs:${REGION}:${api.projectId}:known`,
  Entries: undefined,
  Id: undefined,
  MessageBody: undefined,
  ReceiptHandle: undefined,
  DataType: 'String',
  StringValue: undefined,
}
const MAP_KEYS = ['RedrivePolicy', 'RedriveAllowPolicy', 'DelaySeconds', 'AWSTraceHeader']

/** The generator knows neither maps, nor members that only the handlers require. */
function forGenerator(schema: Schema & { patternProperties?: Record<string, Schema> }): Schema {
  const [ofMap] = Object.values(schema.patternProperties ?? {})
  const members = ofMap ? MAP_KEYS.map((key) => [key, ofMap] as const) : Object.entries(schema.properties ?? {})
  if (members.length === 0) return schema.items ? { ...schema, items: forGenerator(schema.items) } : schema
  const properties = Object.fromEntries(members.map(([name, member]) => [name, forGenerator(member)]))
  return { type: 'object', properties, required: Object.keys(properties).filter((name) => name in KNOWN) }
}

await t.test('no extreme record blocks a queue', async (t) => {
  const [{ kafka_topic: topic }] = (await api.ok('GET', '/queues')).queues
  const kafka = node.kafka(node.kafkaPort)
  const { QueueUrl } = KNOWN
  const asked = { QueueUrl, WaitTimeSeconds: 5, AttributeNames: ['All'], MessageAttributeNames: ['All'] }
  for (const [name, recordsOf] of Object.entries(EXTREMES)) {
    const batch = batchOf(recordsOf(MAX_SHOWN_SIZE - 64 * 1024, []), 'zstd')
    t.equal((await produceBatch(kafka, topic, batch)).errorCode, ErrorCode.NONE)
    const form = 'Action=ReceiveMessage&QueueUrl=known&WaitTimeSeconds=5&VisibilityTimeout=0&MessageAttributeName=All'
    await eventually(`${name} in XML`, async () => (await callWithForm(form)).text.includes('</Message></Receive'))
    const { ReceiptHandle } = await eventually(
      name,
      async () => (await call('ReceiveMessage', asked)).body.Messages?.[0],
    )
    t.equal((await call('DeleteMessage', { QueueUrl, ReceiptHandle })).status, 200, name)
    t.equal((await call('PurgeQueue', { QueueUrl })).status, 200)
  }
})

await t.test('extreme forms are refused', async (t) => {
  for (const piece of ['&', '&a=', '%41', '+', '%', '.a', '=']) {
    for (const start of ['MessageBody=', 'DelaySeconds=', '']) {
      const { status } = await callWithForm(`Action=SendMessage&QueueUrl=known&${start}`.padEnd(6_000_000, piece))
      t.ok(status === 400 || status === 404, `${start}${piece}: ${status}`)
    }
  }
})

await t.test('every operation responds to extreme bodies', async (t) => {
  // Only handlers use the context.
  const routes = sqsRoutes({} as QueueContext).sort(
    (a, b) => +(a.summary === 'DeleteQueue') - +(b.summary === 'DeleteQueue'),
  )
  let successCount = 0
  for (const { summary: name, body, maxBodySize = DEFAULT_MAX_BODY_SIZE } of routes) {
    const requestBody = { content: { 'application/json': { schema: forGenerator(body as Schema) } } }
    const requests = new ExtremeRequests(random, (member) => KNOWN[member], '/', { parameters: [], requestBody })
    const bodies = [...requests.bodies(maxBodySize).slice(0, ROUNDS), () => requests.ordinaryBody()!]
    for (const next of bodies) if ((await call(name, next())).status === 200) successCount++
  }
  t.equal(routes.length, 23)
  t.ok(successCount >= 10, `${successCount} requests succeed, so they reach the handlers`)
})
