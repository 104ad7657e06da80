import t from 'tap'
import { STANDARD_AUTHORIZER } from '../../../../broker/config/authorizer-settings.ts'
import { ALTER } from '../../../../broker/controller/configs.ts'
import { RESOURCE } from '../../../../broker/metadata/image.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { readRecords } from '../../../../protocol/records/record.ts'
import { batchOf, type Client, SimulatedBroker } from '../../../harness/broker.ts'

const RATE = 100_000
const SECONDS = 5
const VALUE_SIZE = 2000
const PROPERTIES = { 'milena.limit.bytes.per.second': String(RATE) }

const produceRequest = (size: number) => ({
  acks: 1,
  timeoutMs: 10_000,
  topicData: [{ name: 'a', partitionData: [{ index: 0, records: batchOf(['x'.repeat(size)]) }] }],
})

const fetchRequest = (offset: number) => ({
  maxWaitMs: 100,
  minBytes: 1,
  maxBytes: 1 << 24,
  topics: [{ topic: 'a', partitions: [{ partition: 0, fetchOffset: BigInt(offset), partitionMaxBytes: 1 << 24 }] }],
  forgottenTopicsData: [],
  isolationLevel: 0,
  rackId: '',
  sessionId: 0,
  sessionEpoch: -1,
})

t.test('producers together, and consumers together, get the bandwidth within 10 %', async (t) => {
  const world = await SimulatedBroker.start(t, PROPERTIES)
  const { clock } = world.node.host
  const clients: Client[] = []
  for (let index = 0; index < 4; index++) clients.push(await world.connect(`client-${index}`))
  await clients[0]!.createTopic('a')
  /** `transfer` resolves to the records that one request has moved. */
  const shareOfLimit = async (transfer: (client: Client, count: number) => Promise<number>) => {
    const startedAtMs = clock.monotonic()
    const repeat = async (client: Client) => {
      let count = 0
      while (clock.monotonic() - startedAtMs < SECONDS * 1000) count += await transfer(client, count)
      return count
    }
    const counts = await world.simulation.complete(Promise.all(clients.map(repeat)))
    const size = counts.reduce((sum, count) => sum + count * VALUE_SIZE, 0)
    return size / ((clock.monotonic() - startedAtMs) / 1000) / RATE
  }
  const produced = await shareOfLimit(async (client) => {
    const response = await client.send('Produce', 9, produceRequest(VALUE_SIZE))
    return response?.responses[0]?.partitionResponses[0]?.errorCode === ErrorCode.NONE ? 1 : 0
  })
  t.ok(produced > 0.9 && produced < 1.1, `produced ${produced}`)
  const fetched = await shareOfLimit(async (client, count) => {
    const records = (await client.send('Fetch', 12, fetchRequest(count % 200)))?.responses[0]?.partitions[0]?.records
    return records ? [...readRecords(records)].length : 0
  })
  t.ok(fetched > 0.9 && fetched < 1.1, `fetched ${fetched}`)
  await world.stop()
})

t.test('a new connection for each request does not escape the limit', async (t) => {
  const world = await SimulatedBroker.start(t, PROPERTIES)
  await (await world.connect('admin')).createTopic('a')
  const produce = async () => {
    const response = await (await world.connect('p')).request('Produce', 9, produceRequest(9 * RATE))
    return response.responses[0]!.partitionResponses[0]!.errorCode
  }
  const errorCodes: number[] = []
  for (let count = 0; count < 6; count++) errorCodes.push(await produce())
  t.strictSame(errorCodes, [0, 0, 0, 0, ErrorCode.THROTTLING_QUOTA_EXCEEDED, ErrorCode.THROTTLING_QUOTA_EXCEEDED])
  await world.simulation.run(7000)
  t.equal(await produce(), ErrorCode.NONE, 'the refused requests were not charged')
  await world.stop()
})

async function setConfig(client: Client, type: number, resourceName: string, name: string, value: string | null) {
  const configs = [{ name, value, configOperation: value === null ? ALTER.delete : ALTER.set }]
  const request = { resources: [{ resourceType: type, resourceName, configs }], validateOnly: false }
  return (await client.request('IncrementalAlterConfigs', 1, request)).responses[0]!.errorCode
}

t.test('a topic with large segments keeps its newest records when the oldest are deleted', async (t) => {
  const [limit, size] = [8 << 20, 256 << 10]
  const world = await SimulatedBroker.start(t, {
    'milena.limit.storage.bytes': String(limit),
    'milena.limit.storage.policy': 'delete',
  })
  const client = await world.connect()
  await client.createTopic('a', 1, { 'segment.bytes': String(1 << 30) })
  for (let sent = size; sent < limit; sent += size) await client.produce('a', batchOf(['x'.repeat(size)]))
  await world.simulation.run(2000)
  const { logStartOffset, highWatermark } = await client.fetch('a', limit / size - 1)
  t.strictSame([logStartOffset, highWatermark], [6n, 31n], 'two segments of three batches are deleted')
  await world.stop()
})

t.test('the inlet that a change of configs creates counts towards the partition limit', async (t) => {
  const world = await SimulatedBroker.start(t, { 'milena.limit.partitions': '4' })
  const client = await world.connect()
  await client.createTopic('a', 2)
  await client.createTopic('b', 1)
  t.equal(await setConfig(client, RESOURCE.topic, 'a', 'milena.delay.enable', 'true'), ErrorCode.POLICY_VIOLATION)
  t.equal(await setConfig(client, RESOURCE.topic, 'b', 'milena.delay.enable', 'true'), ErrorCode.NONE)
  await world.stop()
})

t.test('configs, ACLs, quotas and users share the metadata limit, and removing one makes room', async (t) => {
  const world = await SimulatedBroker.start(t, {
    'milena.limit.metadata.bytes': '3000',
    'authorizer.class.name': STANDARD_AUTHORIZER,
    'super.users': 'User:ANONYMOUS',
  })
  const client = await world.connect()
  const text = 'x'.repeat(2000)
  const annotate = (group: string, value: string | null) =>
    setConfig(client, RESOURCE.group, group, 'milena.annotations', value)
  const acl = { resourceType: 2, resourceName: text, resourcePatternType: 3, operation: 3, permissionType: 3 }
  const createAcl = async () =>
    (await client.request('CreateAcls', 3, { creations: [{ ...acl, principal: 'User:a', host: '*' }] })).results[0]!
  t.equal(await annotate('first', text), ErrorCode.NONE)

  const quota = {
    entity: [{ entityType: 'user', entityName: text }],
    ops: [{ key: 'producer_byte_rate', value: 1, remove: false }],
  }
  const user = { name: text, mechanism: 2, iterations: 4096, salt: Buffer.alloc(16), saltedPassword: Buffer.alloc(64) }
  const refused = [
    { errorCode: await annotate('second', text) },
    await createAcl(),
    (await client.request('AlterClientQuotas', 1, { entries: [quota], validateOnly: false })).entries[0]!,
    (await client.request('AlterUserScramCredentials', 0, { deletions: [], upsertions: [user] })).results[0]!,
  ]
  t.strictSame(
    refused.map(({ errorCode }) => errorCode),
    new Array(4).fill(ErrorCode.POLICY_VIOLATION),
  )
  await t.rejects(client.createTopic('a', 1, { 'milena.annotations': text }), /may take 3000 bytes/)

  t.equal(await annotate('first', 'y'.repeat(2000)), ErrorCode.NONE, 'a replacement adds nothing')
  t.equal(await annotate('first', null), ErrorCode.NONE)
  t.equal((await createAcl()).errorCode, ErrorCode.NONE)
  t.equal(await annotate('first', text), ErrorCode.POLICY_VIOLATION)
  await world.stop()
})

await t.test('producers with one batch each take little of the storage limit', async (t) => {
  const limitSize = 16 * 1024 * 1024
  const world = await SimulatedBroker.start(t, { 'milena.limit.storage.bytes': String(limitSize) })
  const client = await world.connect()
  await client.createTopic('t')
  const values = ['x'.repeat(3000)]
  let storedSize = 0
  for (let producerId = 1n; storedSize < limitSize; producerId++) {
    const batch = batchOf(values, {
      timestamp: world.node.host.clock.now(),
      producerId,
      producerEpoch: 0,
      baseSequence: 0,
    })
    if ((await client.produce('t', batch, { acks: 1 })).errorCode !== ErrorCode.NONE) break
    storedSize += batch.length
  }
  t.ok(storedSize > 0.75 * limitSize && storedSize < limitSize, `${storedSize} bytes`)
})
