// Moves the metadata from a separate etcd to voters that have formed their quorum and wait for it.
//
//   mark the cluster ──▶ mark and copy each dedicated instance ──▶ copy the cluster ──▶ the nodes go on
//
// The cluster's move marker is the commit point. Each step follows from the two stores alone, so a move that was
// interrupted is repeated. Every write to the voters compares that they have no cluster yet, so a late one changes
// nothing.
//
// The voters do not join the members of that etcd: they would get the keys of its other applications, and its members
// could neither reach their sockets nor, if they are older, survive their version.

import { INSTANCE_ID, instanceClusterName } from '../../../config/instance-dirs.ts'
import { ABSENT, type Compare, type EtcdClient, type KeyValue, type Operation } from '../etcd/client.ts'
import { EtcdError } from '../etcd/etcd-error.ts'
import { endOf, Keys } from '../etcd/layout.ts'
import { LOG_PAGE, PART_SIZE, SNAPSHOT_PAGE } from '../etcd/store.ts'
import { RECOVER } from '../seen-metadata.ts'
import { type MarkableKeys, readMarkableKeys, writeMoveMarker } from './etcd-move-marker.ts'

/** etcd takes 128 operations in a transaction by default. */
const MAX_PUTS = 100

export interface Store {
  readonly client: EtcdClient
  /** milena.cluster.name */
  readonly name: string
}

export interface Voters extends Store {
  readonly quorumId: string
}

/** Every function rejects with EtcdError. */
export async function instanceIdsIn({ client, name }: Store): Promise<string[]> {
  const start = new Keys(instanceClusterName(name, '')).prefix.slice(0, -1)
  const end = `${start.slice(0, -1)}/`
  const ids: string[] = []
  for (let key = await client.firstKey(start, end); key !== null;) {
    const [id = ''] = key.slice(start.length).split('/')
    // Another cluster may have a name such as default.test.
    const isInstance = INSTANCE_ID.test(id)
    if (isInstance) ids.push(id)
    key = await client.firstKey(key.startsWith(`${start}${id}/`) ? endOf(`${start}${id}/`) : `${key}\0`, end)
  }
  return ids
}

/** Changes nothing. Resolves to whether the move has ended. Rejects if these voters cannot take the metadata. */
export async function hasMoved(etcd: Store, voters: Voters): Promise<boolean> {
  const markedFor = (await readMarkableKeys(etcd.client, new Keys(etcd.name)))?.quorumId ?? null
  refuseOtherVoters(markedFor, voters)
  const { head } = new Keys(voters.name)
  if ((await voters.client.txn([], [{ get: head }])).found.size === 0) return false
  if (markedFor !== null) return true
  const advice = 'check their addresses; new voters begin a cluster unless one of them has the directories of a node'
  throw new EtcdError('refused', `the voters have metadata already: ${advice}`)
}

/** `listInstances` is called again once the cluster is marked, when no further instance can be created. */
export async function moveToVoters(etcd: Store, voters: Voters, listInstances: () => Promise<string[]>): Promise<void> {
  const keysOf = (id: string) => [etcd, voters].map(({ name }) => new Keys(instanceClusterName(name, id)))
  for (const id of await listInstances())
    refuseRunning(await readMarkableKeys(etcd.client, keysOf(id)[0]!), `instance ${id}`)
  const [from, to] = [new Keys(etcd.name), new Keys(voters.name)]
  const marked = await mark(etcd, from, voters, 'the cluster')
  if (marked === null) throw new EtcdError('refused', `etcd has no cluster at ${from.prefix}`)
  for (const id of await listInstances()) {
    const [instanceFrom, instanceTo] = keysOf(id)
    const instance = await mark(etcd, instanceFrom!, voters, `instance ${id}`)
    if (instance !== null) await copy(etcd, instanceFrom!, instance, voters, instanceTo!)
  }
  await copy(etcd, from, marked, voters, to)
}

/** A round of the loop is repeated only after some write has succeeded. */
async function mark({ client }: Store, keys: Keys, voters: Voters, subject: string): Promise<MarkableKeys | null> {
  for (;;) {
    const found = await readMarkableKeys(client, keys)
    refuseOtherVoters(found?.quorumId ?? null, voters)
    if (found === null || found.quorumId !== null) return found
    refuseRunning(found, subject)
    await writeMoveMarker(client, keys, found, voters.quorumId)
  }
}

/** `cluster` and `head` come last, and make the log visible. Keys with a lease and the nodes' copies stay behind. */
async function copy({ client }: Store, from: Keys, marked: MarkableKeys, voters: Voters, to: Keys): Promise<void> {
  const clusterHead = new Keys(voters.name).head
  for (;;) {
    const { found } = await voters.client.txn([], [{ get: clusterHead }, { get: to.head }])
    const head = found.get(to.head)
    if (found.has(clusterHead) || head?.value.toString() === marked.head) return
    // An instance may have a log from a recovery that was interrupted.
    const unchanged: Compare[] = [
      { key: clusterHead, modRevision: ABSENT },
      { key: to.head, modRevision: head?.modRevision ?? ABSENT },
    ]
    const putOf = ({ key, value }: KeyValue): Operation => ({ put: to.prefix + key.slice(from.prefix.length), value })
    const entries = [
      ...(await client.range(from.log, endOf(from.log), LOG_PAGE)),
      ...(await client.range(from.snapshotParts, endOf(from.snapshotParts), SNAPSHOT_PAGE)),
    ]
    for (const batch of batchesOf(entries)) await voters.client.txn(unchanged, batch.map(putOf))
    const records = (await client.txn([], [{ get: from.snapshot }, { get: from.move }])).found
    await voters.client.txn(unchanged, [
      ...(records.has(from.snapshot) ? [] : [{ deleteFrom: to.snapshot, to: `${to.snapshot}\0` }]),
      ...Array.from(records.values(), putOf),
      { put: to.cluster, value: marked.cluster },
      { put: to.head, value: marked.head },
    ])
  }
}

function* batchesOf(entries: readonly KeyValue[]): Generator<KeyValue[]> {
  let batch: KeyValue[] = []
  let size = 0
  for (const entry of entries) {
    if (batch.length === MAX_PUTS || (batch.length > 0 && size + entry.value.length > PART_SIZE)) {
      yield batch
      batch = []
      size = 0
    }
    batch.push(entry)
    size += entry.value.length
  }
  if (batch.length > 0) yield batch
}

/** The first voters may have served since, and a second copy would begin a second history. */
function refuseOtherVoters(markedFor: string | null, { quorumId }: Voters): void {
  if (markedFor === null || markedFor === quorumId) return
  const advice = `check the voters' addresses; if those voters have lost their disks, ${RECOVER}`
  throw new EtcdError('refused', `etcd is marked for a move to other voters: ${advice}`)
}

function refuseRunning(found: MarkableKeys | null, subject: string): void {
  if (found === null || !found.hasController || found.quorumId !== null) return
  const advice = 'stop every node that uses this etcd, and allow a node that was killed 20 s to lose its lease'
  throw new EtcdError('unavailable', `${subject} still has a controller in etcd: ${advice}`)
}
