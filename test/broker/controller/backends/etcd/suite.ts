// What Milena relies on in etcd. The same checks run on the model and on a real etcd.

import assert from 'node:assert/strict'
import { ABSENT, type EtcdClient } from '../../../../../broker/controller/backends/etcd/client.ts'
import type { Head, LeaderRecord } from '../../../../../broker/controller/backends/etcd/layout.ts'
import { LogStore, PART_SIZE, partsOf } from '../../../../../broker/controller/backends/etcd/store.ts'
import { buildBatch } from '../../../../../protocol/records/builder.ts'

export interface Subject {
  readonly client: EtcdClient
  readonly sleep: (ms: number) => Promise<void>
}

const read = async (client: EtcdClient, key: string) => (await client.txn([], [{ get: key }])).found.get(key)

function batchAt(baseOffset: number, leaderEpoch: number, size = 10): Uint8Array {
  const records = [{ key: null, value: new Uint8Array(size).fill(leaderEpoch) }]
  return buildBatch({ baseOffset, leaderEpoch, timestamp: 1, records })
}

/** Claims the cluster whoever holds it, and returns the new head. */
async function takeOver(client: EtcdClient, store: LogStore, writer: string): Promise<Head> {
  const claim: LeaderRecord = { nodeId: 1, directoryId: 'd', host: 'h', port: 1, writer, epoch: 0 }
  const lease = await client.grant(600)
  const { leaderRevision } = await store.readState()
  assert.equal(await store.claim(claim, lease, leaderRevision), true)
  assert.equal(await store.claim(claim, lease, leaderRevision), true, 'a claim that is sent twice')
  assert.equal(await store.claim({ ...claim, writer: 'late' }, lease, leaderRevision), false)
  const stored = (await store.load())!
  const head = { epoch: stored.head.epoch + 1, endOffset: stored.head.endOffset + 1, writer }
  assert.equal(await store.takeOver(stored, claim, lease, batchAt(stored.head.endOffset, head.epoch), head), true)
  return head
}

async function append(store: LogStore, head: Head, size: number): Promise<Head> {
  const next = { ...head, endOffset: head.endOffset + 1 }
  const parts = partsOf(batchAt(head.endOffset, head.epoch, size))
  for (const [part, value] of parts.entries()) {
    assert.equal(await store.appendPart(head, part, value, part === parts.length - 1 ? next : null), true)
  }
  return next
}

async function newCluster(client: EtcdClient, name: string): Promise<LogStore> {
  const store = new LogStore(client, name)
  await store.create('id', 'creator', null, null)
  return store
}

export const etcdSuite: Readonly<Record<string, (subject: Subject) => Promise<void>>> = {
  async 'each kind of compare refuses what it should'({ client }) {
    const put = (value: string) => [{ put: '/a', value }]
    assert.equal(
      (await client.txn([{ key: '/a', value: '' }], put('0'))).succeeded,
      false,
      'a missing key has no value',
    )
    assert.equal((await client.txn([{ key: '/a', modRevision: ABSENT }], put('1'))).succeeded, true)
    assert.equal((await client.txn([{ key: '/a', modRevision: ABSENT }], put('2'))).succeeded, false)
    const { modRevision } = (await read(client, '/a'))!
    assert.equal((await client.txn([{ key: '/a', modRevision }], put('3'))).succeeded, true)
    assert.equal((await client.txn([{ key: '/a', modRevision }], put('4'))).succeeded, false)
    assert.equal((await client.txn([{ key: '/a', value: '3' }], put('5'))).succeeded, true)
    const oneWrong = [
      { key: '/a', value: '5' },
      { key: '/a', value: '3' },
    ]
    const { succeeded, found } = await client.txn(oneWrong, put('6'), [{ get: '/a' }])
    assert.deepEqual([succeeded, found.get('/a')?.value.toString()], [false, '5'])
  },

  async 'ranges are paged in order, and deletions end before their bound'({ client }) {
    const puts = ['/b/3', '/b/1', '/b0', '/b/2', '/b/4', '/b/5'].map((key) => ({ put: key, value: '' }))
    await client.txn([], puts)
    const keys = async () => (await client.range('/b/', '/b0', 2)).map(({ key }) => key)
    assert.deepEqual(await keys(), ['/b/1', '/b/2', '/b/3', '/b/4', '/b/5'])
    await client.txn([], [{ deleteFrom: '/b/2', to: '/b/5' }])
    assert.deepEqual(await keys(), ['/b/1', '/b/5'])
  },

  async 'requests beyond the limits are refused'({ client }) {
    const many = Array.from({ length: 129 }, (_, index) => ({ put: `/c/${index}`, value: '' }))
    const overlapping = [many[0]!, { deleteFrom: '/c/', to: '/c0' }]
    for (const operations of [many, overlapping, [{ put: '/c/', value: new Uint8Array(1_600_000) }]]) {
      await assert.rejects(client.txn([], operations), { reason: 'refused' })
    }
  },

  async 'a key ends with its lease, revoked or expired'({ client, sleep }) {
    const [revoked, expiring] = [await client.grant(600), await client.grant(2)]
    await client.txn([], [{ put: '/d/revoked', value: '', lease: revoked }])
    assert.equal(await client.keepAlive(revoked), true)
    await client.revoke(revoked)
    await client.revoke(revoked)
    assert.equal(await read(client, '/d/revoked'), undefined)
    for (let attempt = 0; attempt === 0 || (await read(client, '/d/expiring')) !== undefined; attempt++) {
      assert.ok(attempt < 600, 'the lease expires')
      // On a busy machine the lease may have expired already.
      if (attempt === 0)
        await Promise.allSettled([client.txn([], [{ put: '/d/expiring', value: '', lease: expiring }])])
      await sleep(100)
    }
    assert.deepEqual([await client.keepAlive(revoked), await client.keepAlive(expiring)], [false, false])
    await assert.rejects(client.txn([], [{ put: '/d/late', value: '', lease: revoked }]), { reason: 'missing' })
  },

  async "the controller's key outlives the lease that it was moved from, and only its holder moves it"({ client }) {
    const store = await newCluster(client, 'moved')
    await takeOver(client, store, 'one')
    const leader = (await store.readState()).leader!
    const [first, second] = [await client.grant(600), await client.grant(600)]
    assert.deepEqual([await store.rebind(leader, first), await store.rebind(leader, second)], [true, true])
    assert.equal(await store.rebind({ ...leader, writer: 'other' }, first), false)
    await client.revoke(first)
    assert.deepEqual((await store.readState()).leader, leader)
    await client.revoke(second)
    assert.equal((await store.readState()).leader, null)
  },

  async 'a cluster is created once'({ client }) {
    const store = await newCluster(client, 'once')
    await store.create('other', 'late', { endOffset: 5, epoch: 1, bytes: new Uint8Array(3) }, null)
    assert.deepEqual((await store.readState()).cluster, { layout: 1, clusterId: 'id' })
    assert.equal((await new LogStore(client, 'onc').readState()).cluster, null)
  },

  async 'a deposed controller writes nothing, and its unfinished append is not read'({ client }) {
    const store = await newCluster(client, 'fenced')
    const first = await takeOver(client, store, 'one')
    const head = await append(store, first, 10)
    assert.equal(await store.appendPart(first, 0, batchAt(1, 1), head), true, 'an append that is sent twice')
    assert.equal(await store.appendPart(head, 0, new Uint8Array(9), null), true)
    assert.equal(await store.appendPart(head, 1, new Uint8Array(9), null), true)
    await append(store, await takeOver(client, store, 'two'), PART_SIZE)
    const snapshot = { endOffset: 1, epoch: 1, bytes: new Uint8Array(1) }
    const attempts = [
      await store.appendPart(head, 2, new Uint8Array(9), { ...head, endOffset: 3 }),
      await store.appendPart(head, 2, new Uint8Array(9), null),
      await store.putSnapshotPart(head, 'id', 0, snapshot.bytes),
      await store.commitSnapshot(head, snapshot, 'id', 1),
      await store.confirm(head),
    ]
    assert.deepEqual(attempts, [false, false, false, false, false])
    const expected = [batchAt(0, 1), batchAt(1, 1), batchAt(2, 2), batchAt(3, 2, PART_SIZE)]
    assert.ok(Buffer.concat((await store.load())!.log.read(0, 4)).equals(Buffer.concat(expected)))
  },

  async 'a snapshot replaces all other parts and the old log, and damage is found'({ client }) {
    const store = await newCluster(client, 'trimmed')
    const head = await append(store, await append(store, await takeOver(client, store, 'one'), 10), 10)
    const snapshot = { endOffset: 3, epoch: 1, bytes: Buffer.from('snapshot') }
    for (const id of ['a', 'm', 'z']) await store.putSnapshotPart(head, id, 0, snapshot.bytes)
    assert.equal(await store.commitSnapshot(head, snapshot, 'm', 2), true)
    const keys = (await client.range('/milena/trimmed/log/', '/milena/trimmed0', 100)).map(({ key }) => key)
    assert.deepEqual(keys, [store.keys.logPart(2, 1, 0), store.keys.snapshot, store.keys.snapshotPart('m', 0)])
    const stored = (await store.load())!
    assert.deepEqual([stored.snapshot, stored.log.startOffset, stored.log.endOffset], [snapshot, 2, 3])
    for (const put of [keys[2]!, keys[0]!]) {
      await client.txn([], [{ put, value: 'snapshod' }])
      await assert.rejects(store.load(), { reason: 'damaged', message: put === keys[0] ? /log/ : /snapshot-parts/ })
    }
  },
}
