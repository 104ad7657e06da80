// The validation of an order for an instance. The codes are written out, because clients depend on them.

import t from 'tap'
import { protectionOf } from '../../../broker/assembly/protection.ts'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { missingProtection } from '../../../service/instances/protection.ts'
import { SERVICE } from '../rest-client.ts'
import { FakeService } from './fake-brokers.ts'

const service = await FakeService.start({ 'milena.instances.max.per.project': '2' })
const { api, nodes } = service
const instances = `/v2/${api.projectId}/instances`
const kms = (action: string, body: object) => api.expect(200, 'POST', `/v1.0/${api.projectId}/kms/${action}`, body)
const listed = async () => (await api.expect(200, 'GET', instances)).body.instances

async function refusalOf(order: object): Promise<[number, number]> {
  const { status, body } = await nodes.simulation.complete(
    api.send('POST', instances, { name: 'orders', ssl_enable: false, ...order }),
  )
  return [status, body.code]
}

const login = { ssl_enable: true, access_user: 'alice', password: 'Secret-123456' }

await t.test('a wrong order gets the code of its mistake, and creates nothing', async (t) => {
  const { key_id } = (await kms('create-key', { key_alias: 'disabled' })).body.key_info
  await kms('disable-key', { key_id })
  const mistakes: [string, object, number][] = [
    ['another engine', { engine: 'rabbitmq' }, 400007],
    ['an unknown engine version', { engine_version: '0.1' }, 400008],
    ['an unknown product', { product_id: 'huge' }, 400009],
    ['a name with a space', { name: 'my orders' }, 400010],
    ['a weak password', { ...login, password: 'aaaaaaaaaaaa' }, 400012],
    ['SASL without a password', { ...login, password: undefined }, 400012],
    ['SASL without a user', { ...login, access_user: undefined }, 400015],
    ['a user without SASL', { ...login, ssl_enable: false }, 400971],
    ['an unknown zone', { available_zones: ['nowhere'] }, 400042],
    ['no brokers', { broker_num: 0 }, 400062],
    ['more partitions than the product has', { partition_num: 999_999 }, 400102],
    ['more bandwidth than any product has', { specification: '999999MB' }, 400125],
    ['an unknown retention policy', { retention_policy: 'never' }, 400127],
    ['a disk key without encryption', { disk_encrypted_key: key_id }, 400135],
    ['an unknown disk key', { disk_encrypted_enable: true, disk_encrypted_key: 'unknown' }, 400136],
    ['a disabled disk key', { disk_encrypted_enable: true, disk_encrypted_key: key_id }, 400137],
    ['no storage', { storage_space: 0 }, 400500],
    ['a public address', { enable_publicip: true }, 400800],
  ]
  for (const [name, order, code] of mistakes) t.strictSame(await refusalOf(order), [400, code], name)
  t.strictSame([await listed(), service.brokers], [[], []])
})

await t.test('an order with a user gets SASL even if it does not ask for it', async (t) => {
  await service.order({ ...login, ssl_enable: undefined })
  t.match(await listed(), [{ name: 'orders', ssl_enable: true, access_user: 'alice' }])
})

await t.test('a name is used once, and a project has a quota of instances', async (t) => {
  t.strictSame(await refusalOf({}), [400, 400060])
  await service.order({ name: 'second' })
  t.strictSame(await refusalOf({ name: 'third' }), [400, 400035])
})

const AUTHORIZER = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }

const refusalAt = async ({ api, nodes }: FakeService, order: object) => {
  const sent = api.send('POST', `/v2/${api.projectId}/instances`, { name: 'open', ...order })
  const { status, body } = await nodes.simulation.complete(sent)
  return `${status} ${body.code} ${body.error_msg}`
}

await t.test('an instance is open only on request, and is a problem once its node is secured', async (t) => {
  const own = await FakeService.start()
  const problems = async () => {
    const found = await own.nodes.simulation.complete(own.nodes.services(1).problems.ofCluster())
    return found.filter(({ name }) => name === 'instance_unprotected').map(({ detail }) => detail)
  }
  t.match(await refusalAt(own, {}), /^400 400015 .*or ssl_enable: false/)
  await own.order({ name: 'public', ssl_enable: false })
  await own.order({ ...login, name: 'private' })
  t.strictSame(await problems(), [])
  await own.nodes.stop(1)
  await own.startNode(1, { ...SERVICE, ...AUTHORIZER, 'super.users': 'User:ANONYMOUS' })
  await own.run(15)
  t.strictSame(await problems(), ['public has no logins'])
})

await t.test('a node with an authorizer takes only orders with a user', async (t) => {
  const own = await FakeService.start(AUTHORIZER)
  t.match(await refusalAt(own, {}), /^400 400015 .*and a password\.$/)
  t.match(await refusalAt(own, { ssl_enable: false }), /^400 400971 This service requires logins/)
  await own.order({ ...login, name: 'unencrypted', kafka_security_protocol: 'SASL_PLAINTEXT' })
})

await t.test("a node's listeners decide which protocols its instances may have", async (t) => {
  const allowed = (protocols: string[], asksForCertificates = false) => {
    const clients = protocols.map((protocol, at) => ({ protocol, listen: { name: `L${at}` } }))
    const node = {
      config: new BrokerConfig({}),
      listeners: { clients, interBroker: 'L0' },
      tls: { asksForCertificates: () => asksForCertificates },
    }
    const services = { protection: () => protectionOf(node) }
    return ['PLAINTEXT', 'SASL_PLAINTEXT', 'SASL_SSL'].filter((one) => missingProtection(services, one) === null).length
  }
  t.equal(allowed(['PLAINTEXT']), 3)
  t.equal(allowed(['SSL', 'PLAINTEXT']), 3)
  t.equal(allowed(['SSL', 'PLAINTEXT'], true), 2)
  t.equal(allowed(['PLAINTEXT', 'SASL_PLAINTEXT']), 2)
  t.equal(allowed(['SSL']), 1)
  t.equal(allowed(['PLAINTEXT', 'SASL_SSL']), 1)
})
