// A setting takes effect, or the start says that it does not.

import t from 'tap'
import { checkProperties } from '../../../broker/config/properties.ts'
import { ALTER } from '../../../broker/controller/configs.ts'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { SimulatedBroker } from '../../harness/broker.ts'

const warningsIn = (log: string) => log.split('\n').filter((line) => /WARN.*without effect/i.test(line))

async function restartWith(world: SimulatedBroker, properties = {}) {
  await world.stop()
  const { length } = world.logLines()
  Object.assign(world.properties, properties)
  await world.restart()
  return warningsIn(world.logLines().slice(length))
}

async function store(t, world: SimulatedBroker, resourceName: string, name: string, value: string | null) {
  const configs = [{ name, value, configOperation: value === null ? ALTER.delete : ALTER.set }]
  const resources = [{ resourceType: RESOURCE.broker, resourceName, configs }]
  const client = await world.connect()
  const { responses } = await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  t.equal(responses[0].errorCode, 0, responses[0].errorMessage ?? name)
}

t.test('an edit of min.insync.replicas is reported until its remedy is followed', async (t) => {
  const world = await SimulatedBroker.start(t, { 'min.insync.replicas': '1' })
  t.strictSame(warningsIn(world.logLines()), [])
  t.match(await restartWith(world, { 'min.insync.replicas': '2' }), [
    /stored min\.insync\.replicas=1.*run: milena configs set --cluster min\.insync\.replicas=2$/,
  ])
  await store(t, world, '', 'min.insync.replicas', '2')
  t.strictSame(await restartWith(world), [])
})

t.test('a stored value is compared across units, and is named for each place that has it', async (t) => {
  const world = await SimulatedBroker.start(t, { 'log.retention.hours': '1' })
  await store(t, world, '', 'log.retention.ms', '3600000')
  t.strictSame(await restartWith(world), [])
  await store(t, world, '1', 'log.retention.ms', '-1')
  t.match(await restartWith(world), [/hours=1 .*ms=-1.*can delete records.*unset --broker 1 .*unset --cluster /])
})

t.test("a listener's stored secret is reported without its value", async (t) => {
  const world = await SimulatedBroker.start(t, { 'ssl.key.password': 'old-secret' })
  await store(t, world, '1', 'listener.name.plaintext.ssl.key.password', 'new-secret')
  t.match(await restartWith(world), [/ssl\.key\.password=\[hidden\] is without effect/])
  t.notMatch(world.logLines(), /-secret/)
})

t.test('a policy that cannot be enforced stops the start', async (t) => {
  for (const name of ['create.topic.policy.class.name', 'alter.config.policy.class.name']) {
    t.match(checkProperties({ [name]: 'a.Policy' }).errors, [`${name} cannot be enforced`])
    t.strictSame(checkProperties({ [name]: '' }).errors, [])
  }
})

t.test('the safeguards in a file of release 0.8 give a warning, and do not stop the start', async (t) => {
  const { errors, warnings } = checkProperties({
    'milena.instances.login.required': 'true',
    'milena.lone.start.wait': 'true',
    'milena.replica.recovery.wait.ms': '-1',
  })
  t.strictSame([errors, warnings.filter((line) => line.includes('always takes the safe choice')).length], [[], 3])
})

t.test('a property that lacks its feature, names a plug-in or yields to another name is reported', async (t) => {
  for (const [properties, warning] of [
    [{ 'super.users': 'User:a' }, /ACLs restrict nobody.*: super\.users/],
    [{ 'ssl.client.auth': 'required' }, /no listener uses TLS/],
    [{ 'sasl.enabled.mechanisms': 'PLAIN' }, /no listener uses SASL/],
    [{ 'milena.remote.url': 'file:///bucket' }, /milena\.backup\.enable/],
    [{ 'client.quota.callback.class': 'a.Quotas' }, /quotas are NOT enforced/],
    [{ 'log.retention.hours': '9', 'log.retention.minutes': '5' }, /hours=9 .* log\.retention\.minutes=5 wins/],
  ]) {
    t.match(warningsIn((await SimulatedBroker.start(t, properties)).logLines()), [warning])
  }
})
