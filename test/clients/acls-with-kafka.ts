// ACLs beside a secured Apache Kafka: its controller decides on requests that Milena forwards, and Milena enforces the
// ACLs that Kafka stores.
//
//   node --conditions=milena-source test/clients/acls-with-kafka.ts

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Broker } from 'milena'
import type { ApiName, RequestInputOf, ResponseOf } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { ADMIN, ALL, acl, PREFIXED, securedSettings, TYPE } from '../conformance/acls/principals.ts'
import { Peer } from '../conformance/peer.ts'
import { startBroker } from './brokers.ts'
import { Report } from './harness.ts'

const { NONE, TOPIC_AUTHORIZATION_FAILED: DENIED } = ErrorCode
const report = new Report('acls-with-kafka')
const directory = mkdtempSync(join(tmpdir(), 'milena-acls-'))
const secured = Object.fromEntries(securedSettings.map((setting) => setting.split(/=(.*)/s, 2)))

async function ask<Name extends ApiName>(
  { bootstrap }: Broker,
  user: string,
  name: Name,
  version: number,
  body: RequestInputOf<Name>,
): Promise<ResponseOf<Name>> {
  const peer = new Peer(bootstrap, user)
  const response = await peer.request(name, version, body).finally(() => peer.close())
  if (response.kind !== 'body') throw new Error(`${name}: ${response.kind}`)
  return response.body
}

/** The error codes of alice's attempt to create a topic of her own and another one. */
async function createAsAlice(broker: Broker): Promise<(number | undefined)[]> {
  const names = ['alice-2', 'other-2']
  const topics = names.map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }))
  const response = await ask(broker, 'alice', 'CreateTopics', 7, { topics, validateOnly: true })
  return names.map((name) => response.topics.find((topic) => topic.name === name)?.errorCode)
}

const kafka = await startBroker('kafka', securedSettings)
const start = (name: string, properties: Record<string, string>) =>
  Broker.start({
    properties: { ...secured, listeners: 'PLAINTEXT://127.0.0.1:0', 'log.dirs': join(directory, name), ...properties },
  })
const joining = { 'process.roles': 'broker', 'controller.quorum.bootstrap.servers': kafka.controller! }
try {
  await report.check("Milena stores an ACL through Kafka's controller, and enforces it", async () => {
    await using broker = await start('checking', { ...joining, 'node.id': '2' })
    const creations = [acl('alice', ALL, TYPE.topic, 'alice-', { resourcePatternType: PREFIXED })]
    assert.equal((await ask(broker, ADMIN, 'CreateAcls', 3, { creations })).results[0]?.errorCode, NONE)
    const { topics } = await ask(broker, 'alice', 'Metadata', 4, {
      topics: [{ name: 'alice-1' }, { name: 'other-1' }],
      allowAutoTopicCreation: false,
    })
    assert.deepEqual(
      topics.map(({ errorCode }) => errorCode),
      [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, DENIED],
    )
  })
  await report.check("Kafka's controller gets the client's principal from a broker that checks nothing", async () => {
    await using broker = await start('trusting', { ...joining, 'node.id': '3', 'authorizer.class.name': '' })
    assert.deepEqual(await createAsAlice(broker), [NONE, DENIED])
  })
  await report.check("an old version and a removed config get through Kafka's controller", async () => {
    await using broker = await start('old', { ...joining, 'node.id': '4' })
    const configsOf = (value: string) => [
      { name: 'message.format.version', value: '2.3-IV1', configOperation: 0 },
      { name: 'message.timestamp.difference.max.ms', value, configOperation: 0 },
    ]
    const topic = { resourceType: 2, resourceName: 'alice-old' }
    const limit = async () => {
      const resources = [{ ...topic, configurationKeys: ['message.timestamp.before.max.ms'] }]
      return (await ask(broker, 'alice', 'DescribeConfigs', 0, { resources })).results[0]?.configs[0]?.value
    }
    const shape = { numPartitions: 1, replicationFactor: 1, assignments: [], configs: configsOf('1') }
    await ask(broker, 'alice', 'CreateTopics', 0, { topics: [{ name: topic.resourceName, ...shape }] })
    assert.equal(await limit(), '1')
    for (const [api, value] of [
      ['AlterConfigs', '2'],
      ['IncrementalAlterConfigs', '3'],
    ] as const) {
      await ask(broker, 'alice', api, 0, { resources: [{ ...topic, configs: configsOf(value) }], validateOnly: false })
      assert.equal(await limit(), value)
    }
  })
} finally {
  await kafka.dispose(false)
  rmSync(directory, { recursive: true, force: true })
}
process.stdout.write(`acls-with-kafka: ${report.passed} passed, ${report.failed} failed\n`)
process.exitCode = report.failed === 0 ? 0 : 1
