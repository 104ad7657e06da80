// What the brokers of instances get of the bucket, how a restore starts them, and when their prefixes are removed.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { callBackups } from '../../../client/admin/backups.ts'
import { listProblems } from '../../../client/admin/problems.ts'
import { describeTiers } from '../../../client/admin/tiers.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { BACKUP_CALLS } from '../../../protocol/messages/cluster/backup-calls.ts'
import { INSTANCES } from '../../../service/instances/definition.ts'
import { TIERING } from '../../broker/tiering/harness.ts'
import { KEY_PATH, masterKey, Nodes } from '../../harness/nodes.ts'
import { RestClient, SERVICE } from '../rest-client.ts'
import { FakeService } from './fake-brokers.ts'

await loadOperatorCalls()

const BACKUP = {
  ...TIERING,
  'milena.backup.enable': 'true',
  'milena.backup.retention.ms': '1000000',
  'milena.remote.access.key': 'OPERATOR',
  'milena.remote.secret.key': 'hush',
  'remote.log.manager.task.interval.ms': '5000',
}

async function start(properties: object, lost?: FakeService): Promise<FakeService> {
  const service = new FakeService()
  const { simulation } = service.nodes
  simulation.nowMs = lost?.nodes.simulation.nowMs ?? simulation.nowMs
  for (const [key, bytes] of lost?.nodes.simulation.bucket.objects ?? []) simulation.bucket.objects.set(key, bytes)
  service.nodes.writeFile(1, KEY_PATH, masterKey(1))
  await service.startNode(1, { ...SERVICE, ...BACKUP, ...properties })
  service.api = await RestClient.logIn(service.nodes)
  await service.run(1)
  return service
}

const live = await start({})
await live.order({ name: 'first' })
await live.order({ name: 'second' })
const taken = (await live.api.expect(201, 'POST', '/milena/v1/backups/points')).body
t.match(taken.omissions, [/records of 2 of the dedicated instances/], 'these scripted brokers take no points')
const [first, second] = live.brokers.map(({ properties }) => properties)
const id = first!['milena.remote.instance']!
const { objects } = live.nodes.simulation.bucket

await t.test('a broker writes only below its prefix, and its tenant learns nothing of the bucket', async (t) => {
  t.not(first!['milena.encryption.key'], second!['milena.encryption.key'])
  const nodes = new Nodes()
  const isOfBucket = /^(milena\.(remote|backup|encryption|operator)|remote|authorizer|super)/
  await nodes.start(1, Object.fromEntries(Object.entries(first!).filter(([name]) => isOfBucket.test(name))))
  const { simulation } = nodes
  await simulation.runUntil(() => nodes.services(1).tiering.backupCoordinator.points?.length > 0, 60_000)
  t.ok([...simulation.bucket.objects.keys()].every((key) => key.startsWith(`v1/instances/${id}/v1/`)))
  for (const [key, bytes] of simulation.bucket.objects) objects.set(key, bytes)
  const tenant = nodes.localClient(1).as({ ...BROKER, principal: 'User:ANONYMOUS' })
  for (const kind of Object.keys(BACKUP_CALLS).filter((one) => one !== 'status')) {
    await t.rejects(simulation.complete(callBackups(tenant, kind)), /not authorized/, kind)
  }
  for (const name of ['remote.storage.enable', 'milena.encryption.enable']) {
    const creation = createTopic(tenant, { name: 'events', partitions: 1, configs: { [name]: 'true' } })
    await t.rejects(simulation.complete(creation), /instance/)
  }
  simulation.bucket.faults.refused = 1
  await simulation.runUntil(() => nodes.services(1).tiering.bucketProblem !== null, 60_000)
  const resources = [{ resourceType: 4, resourceName: '1', configurationKeys: null }]
  const configs = tenant.toBroker(1, 'DescribeConfigs', {
    resources,
    includeSynonyms: true,
    includeDocumentation: false,
  })
  const seen = await simulation.complete(
    Promise.all([configs, describeTiers(tenant, 1, null), callBackups(tenant, 'status')]),
  )
  t.match(JSON.stringify(seen), /milena\.backup\.enable/)
  t.notMatch(JSON.stringify(seen), /OPERATOR|hush|store\/bucket|responds with/)

  await simulation.complete(createTopic(tenant, { name: 'events', partitions: 1 }))
  for (let count = 0; count < 4; count++) {
    nodes.services(1).host.failures.repeated('compacting', '/data/of/the/operator', 0, 'events')
    await simulation.run(8000)
  }
  const all = await simulation.complete(nodes.services(1).problems.ofCluster())
  t.match(JSON.stringify(all), /bucket_failing.*of\/the\/operator/)
  t.has(await simulation.complete(listProblems(tenant, [1])), {
    isClusterShown: false,
    kinds: [{ name: 'job_failing', findings: [{ subjectId: 'events', part: 'compacting', detail: '' }] }],
  })
})

await t.test('the list of problems names an instance only to administrators', async (t) => {
  const service = await start({})
  await service.order()
  const instanceId = service.brokers[0]!.properties['milena.remote.instance']!
  const reader = await service.api.addUser('ada', 'read-only')
  await service.api.expect(204, 'PUT', `/v3/domains/default/users/${reader.userId}/roles/read-only`)
  for (let count = 0; count < 10; count++) {
    service.brokers.at(-1)!.kill()
    await service.run(10)
  }
  const listOf = async (api) => (await api.expect(200, 'GET', '/milena/v1/problems')).body.problems
  t.has(
    (await listOf(service.api)).find(({ name }) => name === 'job_failing'),
    { findings: [{ subject: { type: 'instance', id: instanceId }, detail: 'it has ended' }] },
  )
  t.has(await listOf(reader), [{ name: 'bucket_failing', findings: [{ detail: 'the backup of an instance fails' }] }])

  const { tiering } = service.nodes.services(1)
  tiering.backupCoordinator.failure = `DELETE v1/instances/${instanceId}/v1/owner: refused`
  t.equal(tiering.bucketProblem, 'DELETE v1/instances/ID/v1/owner: refused')
})

await t.test('a restore starts the instance that has a point, and never starts one empty', async (t) => {
  const next = await start({ 'milena.remote.restore': 'true' }, live)
  await next.nodes.simulation.runUntil(() => next.brokers.length > 0, 60_000)
  await next.run(1)
  const { listeners, 'milena.encryption.key': key } = first!
  t.has(
    next.brokers.map(({ properties }) => properties),
    [{ 'milena.remote.restore': 'true', 'milena.remote.instance': id, 'milena.encryption.key': key, listeners }],
  )
  const { instances } = (await next.api.expect(200, 'GET', `/v2/${next.api.projectId}/instances`)).body
  t.match(
    instances.find(({ name }) => name === 'second'),
    { status: 'ERROR', status_reason: /no restore point/ },
  )
})

await t.test('a rehearsal starts no instance', async (t) => {
  const trial = await start({ 'milena.remote.read.only': 'true' }, live)
  t.strictSame(trial.brokers, [])
  t.match(trial.nodes.services(1).catalog.get(INSTANCES, id)?.value.failure, /rehearsal/)
})

await t.test("a deleted instance's prefix is removed after the retention, and no other", async (t) => {
  const other = `v1/instances/${second!['milena.remote.instance']}/v1/owner/1`
  objects.set(other, Buffer.from('{}'))
  await live.api.call('DELETE', `/v2/${live.api.projectId}/instances/${id}`)
  const properties = { 'remote.log.manager.task.interval.ms': '100', 'milena.backup.retention.ms': '5000' }
  await live.nodes.stop(1)
  await live.startNode(1, { ...SERVICE, ...BACKUP, ...properties, 'milena.backup.interval.ms': '5000' })
  const isLeft = () => [...objects.keys()].some((key) => key.includes(id))
  await live.run(4)
  t.ok(isLeft())
  await live.nodes.simulation.runUntil(() => !isLeft(), 60_000)
  t.ok(objects.has(other))
})
