// Mirrors and restores of a validated topic: they copy every record, and later writes are validated.

import t from 'tap'
import { CHANGE_DOWNLOAD } from '../../../broker/metadata/restore-progress.ts'
import { alterTopicConfigs } from '../../../client/admin/configs.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { messagesOf } from '../../broker/mirror/consumers.ts'
import { Mirrored, SOURCE } from '../../broker/mirror/mirrored.ts'
import { BACKUP, backedUp, RESTORE, restored } from '../../broker/tiering/backup-steps.ts'
import { TOPIC } from '../../broker/tiering/harness.ts'
import { ask, beginRestore, recordsOf, untilServed } from '../../broker/tiering/restore-steps.ts'
import { setConfig } from '../../harness/nodes.ts'
import { REGISTRY, RegistryClient, record } from './client.ts'
import { batch, CONTENT, framed, text } from './validated.ts'

const { NONE, INVALID_RECORD, INVALID_CONFIG, POLICY_VIOLATION } = ErrorCode

t.test('a mirror copies bad records too, and the configs that are set here act after the promotion', async (t) => {
  const world = await Mirrored.with({ properties: REGISTRY, sourceProperties: REGISTRY })
  const { source, target } = world
  const there = new RegistryClient({ simulation: world.simulation, node: () => world.sourceNode })
  const id = await there.register('orders-value', record('R', 'a'))
  const validate = (side) => side.run(alterTopicConfigs, new Map([['orders', CONTENT]]))
  await source.create('orders')
  await source.produce('orders', ['before'])
  t.strictSame(await validate(source), [])
  await source.produce('orders', [framed(id)])
  const check = await world.operate('check', { settings: { source: SOURCE } })
  t.match(messagesOf(check), /milena.value.content.validation=true is not copied/)
  await world.mirror()
  await world.caughtUp()
  t.strictSame(await validate(target), [])
  await source.run(alterTopicConfigs, new Map([['orders', { 'milena.value.content.validation': null }]]))
  await source.produce('orders', ['after'])
  // The mirror compares the configs again meanwhile.
  await world.simulation.run(120_000)
  await world.caughtUp()
  t.equal((await target.produce('orders', [framed(id)])).errorCode, POLICY_VIOLATION)
  t.strictSame(await target.records('orders'), await source.records('orders'))
  t.strictSame(await target.range('orders'), [0, 3])
  await world.promote()
  t.equal((await target.produce('orders', ['plain'])).errorCode, INVALID_RECORD)
  t.equal((await target.produce('orders', [framed(id)])).errorCode, NONE)
})

/** The topic has three records from before its validation, and a good one. */
async function validatedBackup() {
  const cluster = await backedUp(REGISTRY)
  const id = await new RegistryClient(cluster.nodes).register(`${TOPIC}-value`, record('R', 'a'))
  await cluster.configure(CONTENT)
  await send(cluster, TOPIC, framed(id))
  await ask(cluster, 'take')
  return { cluster, id }
}

async function send(cluster, topic: string, value: Uint8Array) {
  const records = batch([value], { timestamp: cluster.nodes.node(1).wallClockMs() })
  return await (await cluster.client(1)).produce(topic, records)
}

t.test('a restored cluster has all records, and validates with the restored schemas', async (t) => {
  const { cluster: lost, id } = await validatedBackup()
  const cluster = await restored(lost, RESTORE)
  t.equal((await recordsOf(cluster, TOPIC)).length, 4)
  t.equal((await send(cluster, TOPIC, text('plain'))).errorCode, INVALID_RECORD)
  t.equal((await send(cluster, TOPIC, framed(id))).errorCode, NONE)
})

t.test('a topic that is restored under another name has all records, and the subject of that name', async (t) => {
  const { cluster, id } = await validatedBackup()
  await beginRestore(cluster, 'copy')
  await untilServed(cluster)
  t.strictSame(await recordsOf(cluster, 'copy'), await recordsOf(cluster, TOPIC))
  t.match((await send(cluster, 'copy', framed(id))).errorMessage, /not in the subject copy-value/)
  await new RegistryClient(cluster.nodes).ok('PUT', '/config/copy-value', { alias: `${TOPIC}-value` })
  t.equal((await send(cluster, 'copy', framed(id))).errorCode, NONE)
})

t.test('a topic is restored without a registry, which no client can imitate', async (t) => {
  const { cluster, id } = await validatedBackup()
  await cluster.nodes.stop(1)
  await cluster.restart(1, BACKUP)
  await cluster.run(2000)
  const client = await cluster.client(1)
  await client.request('DeleteTopics', 5, { topicNames: [TOPIC, '_schemas'], timeoutMs: 5000 })
  await t.rejects(client.createTopic('new', 1, CONTENT), /needs the schema registry/)
  await t.rejects(client.createTopic('new', 1, { ...CONTENT, [CHANGE_DOWNLOAD]: '{}' }), /Unknown topic config/)
  await beginRestore(cluster, TOPIC)
  await untilServed(cluster)
  t.equal((await recordsOf(cluster, TOPIC)).length, 4)
  t.match((await send(cluster, TOPIC, framed(id))).errorMessage, /which the registry does not have/)
  t.equal(await setConfig(client, TOPIC, 'milena.key.content.validation', 'true'), INVALID_CONFIG)
  t.equal(await setConfig(client, TOPIC, 'milena.value.content.validation', null), NONE)
  t.equal((await send(cluster, TOPIC, text('plain'))).errorCode, NONE)
})
