// The log of a topic that older metadata lacks can be exported, and is served again under the newer metadata.

import t from 'tap'
import { CONTROLLER_COPY, METADATA_POSITION } from '../../../../broker/controller/backends/metadata-copy.ts'
import { createAcls } from '../../../../client/admin/acls.ts'
import { deleteSetAside, listSetAside, readSetAside } from '../../../../client/admin/set-aside.ts'
import { readRecords } from '../../../../protocol/records/record.ts'
import { StoppedDisk } from '../../../sim/stopped-disk.ts'
import { RECORD_COUNT } from '../../controller/balance/balanced.ts'
import { Disks } from './disks.ts'

const METADATA = '/data/__cluster_metadata-0'
const ENCRYPTED = { 'milena.encryption.enable': 'true' }

/** The node's copy of the metadata goes too, or the node would recover the metadata from it. */
async function swapMetadata(cluster: Disks): Promise<void> {
  await cluster.down(1)
  cluster.swap(1, METADATA)
  for (const name of [CONTROLLER_COPY, METADATA_POSITION]) new StoppedDisk(cluster.node(1)).remove(`/data/${name}`)
  await cluster.up(1)
}

/** A single node runs on metadata from before the topic `t`. The next swap brings the newer metadata back. */
async function withStray(configs = {}) {
  const cluster = new Disks({
    'milena.encryption.key.file': '/data/key',
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': true,
  })
  new StoppedDisk(cluster.node(1)).write('/data/key', Buffer.alloc(32, 1).toString('base64'))
  await cluster.up(1)
  await cluster.create('earlier', [[1]], configs)
  await cluster.fill('earlier')
  await cluster.down(1)
  const disk = new StoppedDisk(cluster.node(1))
  for (const path of disk.files(METADATA)) disk.write(path.replace(METADATA, '/away'), disk.read(path))
  await cluster.up(1)
  await cluster.create('t', [[1]], configs)
  await cluster.fill('t')
  await swapMetadata(cluster)
  const list = async () => (await cluster.runUntilSettled(listSetAside(cluster.client, [1]))).entries
  const [entry] = await list()
  const read = () => cluster.runUntilSettled(Array.fromAsync(readSetAside(cluster.client, entry!)))
  const remove = () => cluster.runUntilSettled(deleteSetAside(cluster.client, entry!.id))
  return { cluster, list, read, remove }
}

await t.test('an encrypted stray log is listed, exported in the clear and deleted', async (t) => {
  const { list, read, remove } = await withStray(ENCRYPTED)
  t.has(await list(), [{ topic: 't', reason: 'stray', endOffset: RECORD_COUNT, committed: RECORD_COUNT }])
  const values = (await read()).flatMap(({ batches }) => readRecords(batches).map(({ value }) => value![0]))
  t.strictSame(values, [...Array(RECORD_COUNT).keys()])
  await remove()
  t.strictSame(await list(), [])
})

await t.test('the rights to a new topic of the same name do not open a stray log', async (t) => {
  const { cluster, read, remove } = await withStray()
  await cluster.create('t', [[1]])
  const resource = { resourceType: 'cluster', resourceName: 'kafka-cluster', patternType: 'literal' } as const
  const acl = { ...resource, principal: 'User:*', host: '*', operation: 'describe', permission: 'allow' } as const
  await cluster.runUntilSettled(createAcls(cluster.client, [acl]))
  for (const call of [read, remove]) await t.rejects(call(), /not authorized to alter the cluster/)
})

await t.test('a stray log is served again once the metadata has its topic', async (t) => {
  const { cluster, list } = await withStray()
  await swapMetadata(cluster)
  t.strictSame([await cluster.count(), await list()], [RECORD_COUNT, []])
})
