// The configs that Kafka 4 has removed.

import t from 'tap'
import { retryWithoutRemovedConfigs } from '../../../broker/api/handlers/configs/removed-configs.ts'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { describeBroker } from '../../../broker/config/describe.ts'
import { checkProperties } from '../../../broker/config/properties.ts'
import { tokenSecretOf } from '../../../broker/metadata/delegation-tokens.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { SimulatedBroker } from '../../harness/broker.ts'

const FORMAT = 'message.format.version'
const DIFFERENCE = 'message.timestamp.difference.max.ms'
const BEFORE = 'message.timestamp.before.max.ms'
const AFTER = 'message.timestamp.after.max.ms'
const LONG_MAX = '9223372036854775807'
const [TOPIC, BROKER] = [2, 4]
const listOf = (configs: object) => Object.entries(configs).map(([name, value]) => ({ name, value }))

const world = await SimulatedBroker.start(t)
t.teardown(() => world.stop())

t.test('they are read back where they are set, and take effect', async (t) => {
  const client = await world.connect()
  const shown = async (resourceType: number, resourceName: string) => {
    const resources = [{ resourceType, resourceName, configurationKeys: null }]
    const { configs } = (await client.request('DescribeConfigs', 1, { resources })).results[0]!
    const removed = configs.filter(({ name }) => /format\.version|difference|downconversion/.test(name))
    return Object.fromEntries(removed.map(({ name, value }) => [name, value]))
  }
  const timestamp = Math.floor(world.node.host.clock.now()) - 60_000
  const produce = async (topic: string) =>
    (await client.produce(topic, buildBatch({ timestamp, records: [{ key: null, value: null }] }))).errorCode
  const configs = { [FORMAT]: '0.10.2-IV0', [DIFFERENCE]: '1000', 'message.downconversion.enable': 'false' }
  await client.createTopic('old', 1, configs)
  await client.createTopic('plain')
  await t.rejects(client.createTopic('bad', 1, { [FORMAT]: 'two' }), /Must be a version of Kafka/)
  t.strictSame([await shown(TOPIC, 'old'), await shown(TOPIC, 'plain'), await shown(BROKER, '1')], [configs, {}, {}])
  t.strictSame([await produce('old'), await produce('plain')], [ErrorCode.INVALID_TIMESTAMP, ErrorCode.NONE])

  const dynamic = { [`log.${DIFFERENCE}`]: '2000' }
  const resources = [{ resourceType: BROKER, resourceName: '1', configs: listOf(dynamic) }]
  await client.request('AlterConfigs', 0, { resources, validateOnly: false })
  t.strictSame([await shown(BROKER, '1'), await produce('plain')], [dynamic, ErrorCode.INVALID_TIMESTAMP])
})

t.test('the timestamp difference limits each direction that has no limit of its own', async (t) => {
  const limits = (topic: Record<string, string>, broker = {}) => {
    const values = new BrokerConfig(broker).topicValues(new Map(Object.entries(topic)))
    return [values[BEFORE], values[AFTER]]
  }
  t.strictSame(limits({}), [Infinity, 3_600_000])
  t.strictSame(limits({ [DIFFERENCE]: LONG_MAX }), [Infinity, Infinity])
  t.strictSame(limits({ [DIFFERENCE]: '5', [BEFORE]: LONG_MAX, [AFTER]: '7' }), [5, 7])
  t.strictSame(limits({ [DIFFERENCE]: '5' }, { [`log.${BEFORE}`]: '7' }), [7, 5])
  t.strictSame(limits({}, { [`log.${DIFFERENCE}`]: '5' }), [5, 5])
})

t.test('the former name of the token secret works, and stays secret', async (t) => {
  const former = { 'delegation.token.master.key': 'former-secret' }
  t.equal(tokenSecretOf(new BrokerConfig(former)), 'former-secret')
  t.equal(tokenSecretOf(new BrokerConfig({ ...former, 'delegation.token.secret.key': '' })), null)
  t.notMatch(JSON.stringify(describeBroker(new BrokerConfig(former))), /former-secret/)
})

t.test("ZooKeeper's properties get a note, and its authorizer stops the start", async (t) => {
  const warnings = ['Unknown configuration zookeeper.set.acl is ignored: Kafka 4 has removed it']
  t.strictSame(checkProperties({ 'zookeeper.set.acl': 'true' }), { errors: [], warnings })
  t.equal(checkProperties({ 'authorizer.class.name': 'kafka.security.authorizer.AclAuthorizer' }).errors.length, 1)
})

t.test('topics that a controller refuses for these names are sent again with the successors', async (t) => {
  const topics = [
    { name: 'typo', configs: listOf({ typo: '1' }) },
    { name: 'old', configs: listOf({ [FORMAT]: '2.3', [DIFFERENCE]: '5', [AFTER]: '7' }) },
  ]
  const refusals = topics.map(({ name, configs }) => ({
    name,
    errorCode: ErrorCode.INVALID_CONFIG,
    errorMessage: `Unknown topic config name: ${configs[0]!.name}`,
  }))
  const created = { name: 'old', errorCode: ErrorCode.NONE }
  const send = async (again: typeof topics) => {
    t.strictSame(again, [{ name: 'old', configs: listOf({ [BEFORE]: '5', [AFTER]: '7' }) }])
    return [created]
  }
  const results = await retryWithoutRemovedConfigs(world.node.host.logger, topics, refusals, ({ name }) => name, send)
  t.strictSame(results, [refusals[0], created])
  t.match(world.logLines(), /cannot store configs.*message\.format\.version/)
})
