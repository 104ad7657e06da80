// A restore point is called complete only if a restore of it lacks nothing.

import t from 'tap'
import { checkProperties } from '../../../broker/config/properties.ts'
import { recordMaker } from '../../../broker/controller/decision.ts'
import { ABSENT, catalogKind, put } from '../../../broker/coordinator/catalog/entries.ts'
import { tokensOf } from '../../../broker/metadata/keyed-records.ts'
import { isComplete } from '../../../protocol/backups.ts'
import { WITH_KEY } from '../../harness/nodes.ts'
import { BACKUP, backedUp, RESTORE, restored } from './backup-steps.ts'
import { TieredCluster } from './harness.ts'

const take = ({ nodes }: TieredCluster) => nodes.simulation.complete(nodes.services(1).tiering.backups.take())

t.test('backups need a master key, except on a node that restores a backup without one', async (t) => {
  const needsKey = (more: object) =>
    checkProperties({ ...BACKUP, 'milena.remote.url': 'file:///bucket', ...more }).errors.some((error) =>
      /needs a master key/.test(error),
    )
  t.ok(needsKey({}))
  t.notOk(needsKey(WITH_KEY))
  t.notOk(needsKey({ 'milena.encryption.transit.url': 'https://vault/v1/transit' }))
  t.notOk(needsKey(RESTORE))
  t.notOk(needsKey({ 'milena.remote.read.only': 'true' }))
  t.notOk(needsKey({ 'milena.backup.enable': 'false', 'remote.log.storage.system.enable': 'true' }))
})

t.test('a point of tiered storage alone is partial while a topic is not tiered', async (t) => {
  const cluster = await TieredCluster.start({}, [1])
  t.ok(isComplete(await take(cluster)))
  await (await cluster.client(1)).createTopic('local')
  const point = await take(cluster)
  t.notOk(isComplete(point))
  t.match(point.omissions, [/records of 1 of the topics/])
})

t.test('a point without a master key is partial once the catalog has a secret', async (t) => {
  const cluster = await backedUp({ 'milena.encryption.key.file': undefined })
  const { catalog } = cluster.nodes.services(1)
  t.ok(isComplete(await take(cluster)))
  await cluster.nodes.simulation.complete(catalog.write([put(catalogKind('access-key'), 'id', 'secret', ABSENT)]))
  t.match((await take(cluster)).omissions, [/only under a master key \(access-key\)/])
})

t.test('delegation tokens are restored', async (t) => {
  const lost = await backedUp()
  const { activeController, metadata, host } = lost.nodes.services(1)
  const [issueTimestamp, maxTimestamp] = [BigInt(host.clock.now()), BigInt(host.clock.now() + 86_400_000)]
  const parties = { owner: 'User:ada', requester: 'User:ada', renewers: [] }
  const token = { ...parties, tokenId: 'id', issueTimestamp, maxTimestamp, expirationTimestamp: maxTimestamp }
  const record = recordMaker(metadata.image)('DelegationTokenRecord', token)
  await lost.nodes.simulation.complete(activeController()!.appendRestored([record]))
  t.ok(isComplete(await take(lost)))
  t.has(tokensOf((await restored(lost, RESTORE)).nodes.services(1).metadata.image), [token])
})
