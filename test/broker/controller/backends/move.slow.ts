// The move from a KRaft quorum to etcd, on the simulated host. test/clients/cluster/kraft-to-voters.ts has real Kafka.

import assert from 'node:assert/strict'
import t from 'tap'
import { moveToEtcd } from '../../../../broker/assembly/move-to-etcd.ts'
import { STANDARD_AUTHORIZER } from '../../../../broker/config/authorizer-settings.ts'
import { chooseLog } from '../../../../broker/controller/backends/move/move-record.ts'
import { encodeSnapshot, snapshotFileName } from '../../../../broker/controller/log/snapshot-file.ts'
import { readStoredLog } from '../../../../broker/controller/log/stored-log.ts'
import { newRecord } from '../../../../broker/metadata/records.ts'
import type { Disk } from '../../../../host/disk.ts'
import { OPERATION, PATTERN_TYPE, PERMISSION, RESOURCE_TYPE } from '../../../../protocol/acl.ts'
import { EtcdCluster, WITHOUT_ETCD } from './etcd/etcd-cluster.ts'
import {
  AS_BROKER,
  CLUSTER_ID,
  filesOf,
  LOG,
  metadataBatch,
  recordDirectories,
  SEGMENT,
  writeFiles,
} from './kraft-directories.ts'

t.setTimeout(600_000)

const ALL = [1, 2, 3, 4]
const MOVE_MARKER = `${LOG}/milena-moved-to-etcd.log`
const recorded = await recordDirectories()

type Action = Parameters<typeof moveToEtcd>[2]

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
    const own = { 'node.id': String(id), 'log.dirs': '/data', listeners: `PLAINTEXT://node${id}:9092` }
    const properties = { ...own, 'milena.etcd.endpoints': this.etcd.endpoints, ...more }
    return moveToEtcd({ ...this.node(id).host, disk }, properties, action, without, previous)
  }

  move(id: number, action: Action = 'run', options = {}) {
    return this.simulation.complete(this.begin(id, action, options))
  }

  /** The power fails at a step: a change of a directory, or a request to etcd. False if there are fewer steps. */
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
    this.etcd.onRequest = step
    this.begin(id, action, { disk }).then(
      () => {
        hasEnded = true
      },
      (error) => assert.ok(left < 0, error),
    )
    await this.simulation.runUntil(() => hasEnded || left < 0)
    this.etcd.onRequest = () => {}
    if (left >= 0) this.node(id).crash()
    this.node(id).restart()
    this.assertReportedAreMarked()
    return left < 0
  }

  assertReportedAreMarked(): void {
    const { reports = [] } = JSON.parse(this.etcd.store.get('/milena/default/move') ?? '{}')
    for (const { nodeId } of reports) {
      for (const path of [MOVE_MARKER, '/data/milena-etcd'])
        assert.ok(this.diskOf(nodeId).exists(path), `${nodeId}: ${path}`)
    }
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

t.test('the newest log moves whichever node is first or last, and the old logs are kept', async (t) => {
  for (const first of ALL) {
    const cluster = new Stopped()
    const order = ALL.map((_, index) => ((first + index - 1) % 4) + 1)
    const states: string[] = []
    for (const id of order) states.push((await cluster.move(id)).state)
    t.strictSame(states, ['sealed', 'sealed', 'sealed', 'moved'])
    await cluster.assertServes()
    t.equal((await cluster.move(first)).state, 'moved', 'the command can be repeated beside the running broker')
    const kept = filesOf(cluster.diskOf(first), `${LOG}.imported`).get(SEGMENT.replace(LOG, `${LOG}.imported`))
    t.ok(kept?.equals(recorded.get(first)!.get(SEGMENT)!))
    await cluster.stopAll()
    await cluster.start(5, { ...WITHOUT_ETCD, listeners: 'PLAINTEXT://node5:9092,CONTROLLER://node5:9093' })
    await t.rejects(cluster.start(4, { ...AS_BROKER, 'controller.quorum.voters': '5@node5:9093' }), /kept in etcd/)
    await cluster.stop(5)
    await cluster.assertServes()
  }
})

t.test('brokers that start early wait for the move, and an empty one creates no cluster', async (t) => {
  const cluster = new Stopped()
  t.match(await cluster.move(3), { missingIds: [1, 2, 4] })
  const early = Promise.all([cluster.launch(3), cluster.launch(5)])
  await cluster.simulation.run(5000)
  for (const id of [3, 5]) t.ok(cluster.logged(id, /run milena cluster move-from-kraft on nodes 1, 2, 4/))
  await cluster.simulation.complete(Promise.all([1, 2, 4].map((id) => cluster.begin(id, 'run'))))
  t.match(await cluster.simulation.complete(early), [{ clusterId: CLUSTER_ID }, { clusterId: CLUSTER_ID }])
  await cluster.assertServes([1, 2, 4])
})

t.test('a node that is down can be left out and follow later, but a majority cannot', async (t) => {
  const cluster = new Stopped()
  t.match(await cluster.move(3, 'run', { without: [1, 2, 4] }), { state: 'sealed', missingIds: [1, 2] })
  t.match(await cluster.move(2, 'run', { without: [1, 4] }), { state: 'moved' })
  for (const id of [1, 2]) await t.rejects(cluster.move(id, 'undo'), /cannot go back/)
  await cluster.startAll([2, 3])
  await t.rejects(cluster.start(1), /run milena cluster move-from-kraft/)
  for (const id of [1, 4]) await cluster.move(id)
  await cluster.assertServes([1, 4])
})

t.test('the command can be repeated after a power failure at any step, on the first node and the last', async (t) => {
  let step = 0
  for (let isInterrupted = true; isInterrupted; step++) {
    const cluster = new Stopped()
    await cluster.interrupt(1, 'run', step)
    for (const id of [2, 4, 1]) await cluster.move(id)
    isInterrupted = await cluster.interrupt(3, 'run', step)
    assert.equal((await cluster.move(3)).state, 'moved')
    await cluster.assertServes()
  }
  t.ok(step > 12, `${step} steps`)
})

t.test('a start finishes setting the old log aside, which may then be deleted', async (t) => {
  const cluster = new Stopped()
  for (const id of ALL) await cluster.move(id)
  cluster.diskOf(2).makeDirectory(`${LOG}.imported`)
  cluster.diskOf(2).rename(`${LOG}/quorum-state`, `${LOG}.imported/quorum-state`)
  await cluster.assertServes()
  t.strictSame(cluster.node(2).disk.names(`${LOG}.imported`).sort(), ['00000000000000000000.log', 'quorum-state'])
  await cluster.stopAll()
  cluster.diskOf(2).removeDirectory(`${LOG}.imported`)
  await cluster.assertServes()
})

t.test('an undo restores the directory, also after a power failure at any step', async (t) => {
  let step = 0
  for (let isInterrupted = true; isInterrupted; step++) {
    const cluster = new Stopped()
    for (const id of [1, 2, 4]) await cluster.move(id)
    isInterrupted = await cluster.interrupt(1, 'undo', step)
    await cluster.move(1, 'undo')
    cluster.assertUnchanged(1)
    assert.deepEqual((await cluster.move(3)).missingIds, [1])
  }
  t.ok(step > 6, `${step} steps`)
})

t.test('of an undo and the import exactly one succeeds, also if etcd applies requests late or twice', async (t) => {
  const outcomes = new Set<string>()
  for (let delayMs = 0; delayMs < 150; delayMs += 5) {
    const cluster = new Stopped()
    for (const id of [1, 2, 4]) await cluster.move(id)
    cluster.etcd.delayMs = [3, 5]
    cluster.etcd.unknownOutcomeChance = delayMs % 10 === 0 ? 0 : 0.1
    const last = Promise.allSettled([cluster.begin(3, 'run')])
    await cluster.simulation.run(delayMs)
    await cluster.simulation.complete(Promise.allSettled([last, cluster.begin(2, 'undo')]))
    cluster.etcd.unknownOutcomeChance = 0
    await cluster.simulation.run(3000)
    cluster.assertReportedAreMarked()
    const undone = await cluster.move(2, 'undo').then(({ state }) => state, String)
    outcomes.add(`${(await cluster.move(3)).state}, ${cluster.diskOf(2).exists(MOVE_MARKER)}, ${undone}`)
  }
  t.match([...outcomes].sort(), [/^moved, true, .*cannot go back/, 'sealed, false, unchanged'])
})

t.test('a check, and a command that is refused, change nothing', async (t) => {
  const cluster = new Stopped()
  const run = (more = {}) => cluster.move(1, 'run', { more })
  const lock = cluster.diskOf(1).lock('/data/.lock')
  t.match(await cluster.move(1, 'check'), { state: 'unchanged', missingIds: ALL })
  await t.rejects(run(), /\.lock/)
  lock.release()
  await cluster.simulation.complete(cluster.node(1).host.network.listen({ host: 'node1', port: 9093 }, () => {}))
  await t.rejects(run({ listeners: 'PLAINTEXT://node1:9092,CONTROLLER://node1:9093' }), /after its process has ended/)
  await t.rejects(run({ 'node.id': '2' }), /belongs to node 1 of cluster/)
  await t.rejects(run({ 'metadata.log.dir': '/other' }), /\/other is not formatted/)
  await t.rejects(run({ listeners: 'SSL://node1:9092' }), /ssl\.keystore/)
  await t.rejects(run({ 'milena.etcd.endpoints': '' }), /name no etcd/)
  await t.rejects(cluster.start(4), /run milena cluster move-from-kraft on every node first/)
  t.strictSame(cluster.etcd.store.keys, [])
  await cluster.start(5)
  await t.rejects(run(), /which has cluster \S+: choose an unused milena\.cluster\.name/)
  cluster.etcd.kill()
  await t.rejects(run(), /the command can be repeated/)
  cluster.assertUnchanged(1)
})

t.test('neither a rehearsal on copies nor another name in etcd passes for the move', async (t) => {
  const [rehearsal, cluster] = [new Stopped(), new Stopped()]
  for (const id of ALL) await rehearsal.move(id)
  cluster.etcd.store.restore(rehearsal.etcd.store.backup())
  await t.rejects(cluster.move(1), /has a move from another directory of node 1/)
  await t.rejects(cluster.start(4), /run milena cluster move-from-kraft/)
  await cluster.move(2, 'run', { more: { 'milena.cluster.name': 'real' } })
  const message = /is marked for a move that \/milena\/default\/ in etcd does not have/
  await t.rejects(cluster.move(2, 'undo'), message)
  await t.rejects(cluster.start(2), message)
})

t.test('a node may have several log directories, and another one for its metadata log', async (t) => {
  const cluster = new Stopped()
  const disk = cluster.diskOf(1)
  const more = { 'log.dirs': '/second,/data', 'metadata.log.dir': '/meta' }
  const identity = `version=1\nnode.id=1\ncluster.id=${CLUSTER_ID}\n`
  for (const path of ['/second', '/meta']) writeFiles(disk, [[`${path}/meta.properties`, identity]])
  disk.rename(LOG, LOG.replace('/data', '/meta'))
  const files = () => ['/second', '/data', '/meta'].map((path) => filesOf(disk, path))
  const before = files()
  await t.rejects(cluster.move(1), /holds no metadata/)
  await cluster.move(1, 'run', { more })
  await cluster.move(1, 'undo', { more })
  assert.deepEqual(files(), before)
  for (const id of ALL) await cluster.move(id, 'run', id === 1 ? { more } : {})
  await cluster.start(1, more)
  await cluster.assertServes([2, 3, 4])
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
  const abort = new AbortController()
  const waiting = t.rejects(cluster.launch(3, { 'milena.journal.size': undefined }, abort.signal), /enough/)
  await cluster.simulation.run(5000)
  abort.abort(new Error('enough'))
  await cluster.simulation.complete(waiting)
  await cluster.move(3, 'undo')
  for (const path of [MOVE_MARKER, '/data/.kafka_cleanshutdown', '/data/milena-must-start-first'])
    t.notOk(disk.exists(path))
})

t.test('a node that is only a controller names the settings that the brokers have to take over', async (t) => {
  const cluster = new Stopped()
  const more = { 'delete.topic.enable': 'false' }
  t.strictSame((await cluster.move(1, 'check', { more })).endingSettings, [])
  const { endingSettings } = await cluster.move(1, 'check', { more: { ...more, listeners: 'CONTROLLER://node1:9093' } })
  t.strictSame(endingSettings, ['delete.topic.enable=false'])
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

t.test('a node that has not served since the move can join an etcd that was restored meanwhile', async (t) => {
  const cluster = new Stopped()
  const empty = cluster.etcd.store.backup()
  for (const id of [1, 2, 4]) await cluster.move(id, 'run', { without: [3] })
  await cluster.assertServes([1, 2])
  await cluster.stopAll()
  cluster.etcd.store.restore(empty)
  await t.rejects(cluster.start(2), /etcd has no cluster/)
  const offset = /ends at offset (\d+)/.exec(await cluster.start(1).then(String, String))![1]!
  await cluster.start(1, { 'milena.etcd.restore.offset': offset })
  for (const id of [3, 4]) {
    await t.rejects(cluster.start(id))
    await t.rejects(cluster.move(id))
    for (const path of [MOVE_MARKER, `${LOG}/milena-started`]) writeFiles(cluster.diskOf(id), [[path, '']])
  }
  // After a restore, a partition waits until its replicas have compared their logs.
  await cluster.assertServes([3, 4, 2])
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
