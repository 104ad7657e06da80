// The move from a KRaft quorum to voters, on the simulated host. test/clients/cluster/kraft-to-voters.ts has real
// Kafka.

import assert from 'node:assert/strict'
import t from 'tap'
import { moveFromKraft } from '../../../../broker/assembly/move-from-kraft.ts'
import { STANDARD_AUTHORIZER } from '../../../../broker/config/authorizer-settings.ts'
import { BrokerConfig } from '../../../../broker/config/broker-config.ts'
import { MoveMarker } from '../../../../broker/controller/backends/move/move-marker.ts'
import { chooseLog } from '../../../../broker/controller/backends/move/move-record.ts'
import { encodeSnapshot, snapshotFileName } from '../../../../broker/controller/log/snapshot-file.ts'
import { readStoredLog } from '../../../../broker/controller/log/stored-log.ts'
import { newRecord } from '../../../../broker/metadata/records.ts'
import type { Disk } from '../../../../host/disk.ts'
import { OPERATION, PATTERN_TYPE, PERMISSION, RESOURCE_TYPE } from '../../../../protocol/acl.ts'
import { EtcdCluster } from './etcd/etcd-cluster.ts'
import { CLUSTER_ID, filesOf, LOG, metadataBatch, recordDirectories, SEGMENT, writeFiles } from './kraft-directories.ts'

t.setTimeout(600_000)

const ALL = [1, 2, 3, 4]
const MOVE_MARKER = `${LOG}/milena-moved-to-etcd.log`
const recorded = await recordDirectories()

const settingsOf = (id: number) => ({
  'node.id': String(id),
  'log.dirs': '/data',
  'process.roles': id < 4 ? 'broker,controller' : 'broker',
  listeners: `PLAINTEXT://node${id}:9092${id < 4 ? `,CONTROLLER://node${id}:9093` : ''}`,
  'controller.listener.names': 'CONTROLLER',
  'controller.quorum.bootstrap.servers': 'node1:9093,node2:9093,node3:9093',
})

type Action = Parameters<typeof moveFromKraft>[2]

/** The command gets the settings of voters. At the starts, one model of etcd stands for the voters' members. */
class Stopped extends EtcdCluster {
  constructor() {
    super({ 'milena.journal.size': '0' })
    for (const [id, files] of recorded) writeFiles(this.diskOf(id), files)
  }

  diskOf(id: number): Disk {
    return this.node(id).host.disk
  }

  begin(
    id: number,
    action: Action,
    { without = [] as number[], more = {}, previous = undefined, disk = this.diskOf(id) } = {},
  ) {
    const openLocalEtcd = async () => ({ findProgram: async () => ({ path: 'etcd', version: '3.7.5' }) })
    const host = { ...this.node(id).host, disk, openLocalEtcd }
    return moveFromKraft(host, { ...settingsOf(id), ...more }, action, without, previous)
  }

  move(id: number, action: Action = 'run', options = {}) {
    return this.simulation.complete(this.begin(id, action, options))
  }

  /** The power fails at a step: a change of a directory. False if there are fewer steps. */
  async interrupt(id: number, action: Action, stepCount: number): Promise<boolean> {
    let left = stepCount
    let hasEnded = false
    const step = () => left-- === 0 && this.node(id).crash()
    const disk = new Proxy(this.diskOf(id), {
      get:
        (target, name: 'remove') =>
        (...args: [string]) => {
          if (/^(rename|remove|syncDirectory)$/.test(name)) step()
          assert.ok(left >= 0, 'the power has failed')
          return target[name](...args)
        },
    })
    this.begin(id, action, { disk }).then(
      () => {
        hasEnded = true
      },
      (error) => assert.ok(left < 0, error),
    )
    await this.simulation.runUntil(() => hasEnded || left < 0)
    if (left >= 0) this.node(id).crash()
    this.node(id).restart()
    return left < 0
  }

  async markAll(): Promise<void> {
    for (const id of ALL) await this.move(id)
  }

  async assertServes(ids = ALL): Promise<void> {
    await this.startAll(ids)
    await this.simulation.run(1000)
    assert.equal(this.brokers.get(1)!.clusterId, CLUSTER_ID)
    assert.deepEqual((await this.describe()).topics, ['late', 't'])
    assert.deepEqual(await this.read(), ['first', 'second'])
  }

  assertUnchanged(id: number): void {
    assert.deepEqual(filesOf(this.diskOf(id)), recorded.get(id))
  }
}

t.test('the newest log moves whichever node starts last, and the old logs are kept', async (t) => {
  for (const last of ALL) {
    const cluster = new Stopped()
    await cluster.markAll()
    const others = ALL.filter((id) => id !== last)
    const early = others.map(async (id) => cluster.brokers.set(id, await cluster.launch(id)))
    await cluster.simulation.run(10_000)
    t.equal(cluster.brokers.size, 0, `nobody serves without node ${last}`)
    await cluster.assertServes([last])
    await cluster.simulation.complete(Promise.all(early))
    t.equal((await cluster.move(last)).state, 'moved', 'the command can be repeated beside the running broker')
    const kept = filesOf(cluster.diskOf(last), `${LOG}.imported`).get(SEGMENT.replace(LOG, `${LOG}.imported`))
    t.ok(kept?.equals(recorded.get(last)!.get(SEGMENT)!))
    await cluster.stopAll()
    await t.rejects(cluster.move(last, 'undo'), /cannot go back/)
    await cluster.assertServes()
  }
})

t.test('a node that is down can be left out, and follow later', async (t) => {
  const cluster = new Stopped()
  for (const id of [1, 2, 3]) await cluster.move(id, 'run', { without: [4] })
  await cluster.assertServes([1, 2, 3])
  await t.rejects(cluster.start(4), /run milena cluster move-from-kraft/)
  await cluster.move(4)
  await cluster.assertServes([4])
})

t.test('the command can be repeated after a power failure at any step', async (t) => {
  let step = 0
  for (let isInterrupted = true; isInterrupted; step++) {
    const cluster = new Stopped()
    isInterrupted = await cluster.interrupt(1, 'run', step)
    await cluster.markAll()
    await cluster.assertServes()
  }
  t.ok(step > 6, `${step} steps`)
})

t.test('the next start finishes a move during which the power of all nodes has failed', async (t) => {
  const [move, head] = ['/milena/default/move', '/milena/default/head']
  const reportCount = (store) => JSON.parse(store.get(move) ?? '{}').reports?.length ?? -1
  const moments = [0, 1, 2, 3].map((count) => (store) => reportCount(store) >= count)
  for (const hasCome of [...moments, (store) => store.get(head) !== undefined]) {
    const cluster = new Stopped()
    await cluster.markAll()
    for (const id of ALL) void cluster.launch(id)
    await cluster.simulation.runUntil(() => hasCome(cluster.etcd.store))
    for (const id of ALL) cluster.node(id).crash()
    await t.resolves(cluster.assertServes())
  }
})

t.test('a node that release 0.8 has marked for a separate etcd is left as it is', async (t) => {
  const cluster = new Stopped()
  new MoveMarker(cluster.diskOf(1), new BrokerConfig(settingsOf(1))).write(CLUSTER_ID)
  for (const action of ['run', 'undo'] as const) await t.rejects(cluster.move(1, action), /that move with release 0\.8/)
})

t.test('a start finishes setting the old log aside, which may then be deleted', async (t) => {
  const cluster = new Stopped()
  for (const id of ALL) await cluster.move(id)
  cluster.diskOf(2).makeDirectory(`${LOG}.imported`)
  cluster.diskOf(2).rename(`${LOG}/quorum-state`, `${LOG}.imported/quorum-state`)
  await cluster.assertServes()
  t.strictSame(cluster.node(2).disk.names(`${LOG}.imported`).sort(), [
    '00000000000000000000.log',
    'milena-reported',
    'milena-without',
    'quorum-state',
  ])
  await cluster.stopAll()
  cluster.diskOf(2).removeDirectory(`${LOG}.imported`)
  await cluster.assertServes()
})

t.test('an undo restores the directory, also after a power failure at any step', async (t) => {
  let step = 0
  for (let isInterrupted = true; isInterrupted; step++) {
    const cluster = new Stopped()
    await cluster.move(1)
    isInterrupted = await cluster.interrupt(1, 'undo', step)
    await cluster.move(1, 'undo')
    cluster.assertUnchanged(1)
  }
  t.ok(step > 6, `${step} steps`)
})

t.test('a check, and a command that is refused, change nothing', async (t) => {
  const cluster = new Stopped()
  const run = (more = {}) => cluster.move(1, 'run', { more })
  const lock = cluster.diskOf(1).lock('/data/.lock')
  t.match(await cluster.move(1, 'check'), { state: 'unchanged', missingIds: ALL })
  await t.rejects(run(), /\.lock/)
  lock.release()
  await t.rejects(run({ 'node.id': '2' }), /belongs to node 1 of cluster/)
  await t.rejects(run({ 'metadata.log.dir': '/other' }), /\/other is not formatted/)
  await t.rejects(run({ 'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SSL' }), /ssl\.keystore/)
  await t.rejects(run({ 'controller.quorum.bootstrap.servers': '' }), /name no voters/)
  await cluster.simulation.complete(cluster.node(1).host.network.listen({ host: 'node1', port: 9093 }, () => {}))
  await t.rejects(run(), /after its process has ended/)
  cluster.assertUnchanged(1)
})

t.test('a node may have several log directories, and another one for its metadata log', async (t) => {
  const cluster = new Stopped()
  const disk = cluster.diskOf(1)
  const more = { 'log.dirs': '/second,/data', 'metadata.log.dir': '/meta' }
  // A generated id would equal that of /data, which a simulation with the same seed has made.
  for (const [index, path] of ['/second', '/meta'].entries()) {
    const identity = `version=1\nnode.id=1\ncluster.id=${CLUSTER_ID}\ndirectory.id=MilenaPeerDirectory0${index}A\n`
    writeFiles(disk, [[`${path}/meta.properties`, identity]])
  }
  disk.rename(LOG, LOG.replace('/data', '/meta'))
  const files = () => ['/second', '/data', '/meta'].map((path) => filesOf(disk, path))
  const before = files()
  await t.rejects(cluster.move(1), /holds no metadata/)
  await cluster.move(1, 'run', { more })
  await cluster.move(1, 'undo', { more })
  assert.deepEqual(files(), before)
  for (const id of ALL) await cluster.move(id, 'run', id === 1 ? { more } : {})
  const first = cluster.launch(1, more).then((broker) => cluster.brokers.set(1, broker))
  await cluster.startAll([2, 3, 4])
  await cluster.simulation.complete(first)
  await cluster.assertServes([])
})

t.test('a broker does not drop the authorizer unless its settings say so', async (t) => {
  const cluster = new Stopped()
  const { offset, epoch } = readStoredLog(cluster.diskOf(1), LOG)!.image
  const pattern = { resourceType: RESOURCE_TYPE.topic, resourceName: 't', patternType: PATTERN_TYPE.literal }
  const entry = { principal: 'User:eve', host: '*', operation: OPERATION.all, permissionType: PERMISSION.deny }
  const acl = newRecord('AccessControlEntryRecord', 33, { id: CLUSTER_ID, ...pattern, ...entry })
  const segment = Buffer.concat([recorded.get(1)!.get(SEGMENT)!, metadataBatch([acl], offset + 1, epoch)])
  writeFiles(cluster.diskOf(1), [[SEGMENT, segment]])
  for (const name of [STANDARD_AUTHORIZER, '']) {
    t.match(await cluster.move(1, 'check', { more: { 'authorizer.class.name': name } }), { state: 'unchanged' })
  }
  for (const action of ['check', 'run'] as const) await t.rejects(cluster.move(1, action), /has ACLs/)
})

t.test('an undo can follow a broker that has waited, whose logs still count as not recovered', async (t) => {
  const cluster = new Stopped()
  const disk = cluster.diskOf(3)
  disk.remove('/data/.kafka_cleanshutdown')
  await cluster.move(3)
  cluster.etcd.kill()
  const abort = new AbortController()
  const waiting = t.rejects(cluster.launch(3, { 'milena.journal.size': undefined }, abort.signal), /enough/)
  await cluster.simulation.run(5000)
  abort.abort(new Error('enough'))
  await cluster.simulation.complete(waiting)
  await cluster.move(3, 'undo')
  for (const path of [MOVE_MARKER, '/data/.kafka_cleanshutdown', '/data/milena-must-start-first'])
    t.notOk(disk.exists(path))
})

t.test('a check names the settings that change for clients, also by the defaults of Kafka 4', async (t) => {
  const cluster = new Stopped()
  const changed = async (options = {}) =>
    (await cluster.move(1, 'check', options)).changedSettings.map(({ name, before }) => `${name}=${before}`)
  const append = (record) => {
    const { offset, epoch } = readStoredLog(cluster.diskOf(1), LOG)!.image
    const batches = [filesOf(cluster.diskOf(1)).get(SEGMENT)!, metadataBatch([record], offset + 1, epoch)]
    writeFiles(cluster.diskOf(1), [[SEGMENT, Buffer.concat(batches)]])
  }
  t.strictSame(await changed(), [])
  t.strictSame(await changed({ previous: { 'log.retention.hours': '1000' } }), ['log.retention.ms=3600000000'])
  const features = [{ name: 'metadata.version', minSupportedVersion: 1, maxSupportedVersion: 21 }]
  const registration = { brokerId: 1, incarnationId: CLUSTER_ID, brokerEpoch: 9000n, endPoints: [], rack: null }
  append(newRecord('RegisterBrokerRecord', 33, { ...registration, features }))
  const name = 'log.message.timestamp.after.max.ms'
  t.strictSame(await changed(), [`${name}=9223372036854775807`])
  t.strictSame(await changed({ more: { [name]: '9223372036854775807' }, previous: {} }), [])
  t.strictSame(await changed({ more: { 'log.message.timestamp.difference.max.ms': '86400000' } }), [])
  append(newRecord('ConfigRecord', 33, { resourceType: 4, resourceName: '', name, value: '60000' }))
  t.strictSame(await changed(), [], 'a dynamic value moves with the metadata')
})

t.test('a stored log may have a snapshot and a torn tail, but no damage', async (t) => {
  const cluster = new Stopped()
  const disk = cluster.diskOf(1)
  const whole = recorded.get(1)!.get(SEGMENT)!
  const imageOf = (segment: Buffer) => {
    writeFiles(disk, [[SEGMENT, segment]])
    return readStoredLog(disk, LOG)!.image
  }
  const { offset } = imageOf(whole)
  t.throws(() => imageOf(Buffer.from(whole).fill(1, 300, 310)), /is damaged/)
  const torn = imageOf(whole.subarray(0, -10))
  t.ok(torn.offset < offset)
  const name = snapshotFileName({ endOffset: torn.offset + 1, epoch: torn.epoch })
  const snapshot = await cluster.simulation.complete(encodeSnapshot(cluster.node(1).host, torn, null))
  writeFiles(disk, [[`${LOG}/${name}`, Buffer.concat(snapshot)]])
  t.equal(imageOf(whole).offset, offset)
  t.equal(imageOf(recorded.get(3)!.get(SEGMENT)!).offset, torn.offset, 'a log that the snapshot replaces is ignored')
})

t.test("the majority is that of the newest log's voters, each with its own disk", async (t) => {
  const report = (nodeId: number, endOffset: number, nodeIds: number[], directoryId = `disk${nodeId}`) => {
    const voters = nodeIds.map((id) => ({ nodeId: id, directoryId: `disk${id}` }))
    return { nodeId, directoryId, log: { epoch: 1, endOffset, voters, nodeIds, partsId: '', crc: 0 } }
  }
  const chosen = (...reports: ReturnType<typeof report>[]) =>
    chooseLog({ version: 1, id: '', clusterId: '', reports }, ALL).log?.endOffset
  t.equal(chosen(report(1, 10, [1, 2, 3]), report(2, 11, [1, 2, 3])), 11)
  t.equal(chosen(report(1, 10, [1, 2, 3]), report(2, 11, ALL)), undefined)
  t.equal(chosen(report(1, 10, [1, 2, 3], 'new'), report(2, 11, [1, 2, 3])), undefined)
})
