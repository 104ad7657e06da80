// The move marker on a cluster's keys in a separate etcd, after which no node of any release can lead or recover that
// cluster.
//
//   /milena/<name>/cluster    JSON: a layout that every release refuses, a marker version, the voters, the old value
//                 /head       the old value, followed by :moved
//
// Both keys are needed. A takeover that has begun reads only `head`, and `milena metadata recover` would replace a log
// whose `head` alone is unreadable. Every write to the log compares `head`, so the other keys never change again.

import { ABSENT, type EtcdClient } from '../etcd/client.ts'
import { damaged, type Keys, MOVED_LAYOUT } from '../etcd/layout.ts'
import { parseObject } from '../etcd/response.ts'

const VERSION = 1
const HEAD_SUFFIX = ':moved'

/** The two keys as they were before any move marker. */
export interface MarkableKeys {
  readonly cluster: string
  readonly head: string
  readonly headRevision: string
  /** The id of the voters' quorum for which the keys are marked; null if they are not marked. */
  readonly quorumId: string | null
  readonly hasController: boolean
}

/** null if etcd has no such cluster. Rejects with EtcdError. */
export async function readMarkableKeys(client: EtcdClient, keys: Keys): Promise<MarkableKeys | null> {
  const { found } = await client.txn([], [{ get: keys.cluster }, { get: keys.head }, { get: keys.leader }])
  const [clusterEntry, headEntry] = [found.get(keys.cluster), found.get(keys.head)]
  if (clusterEntry === undefined || headEntry === undefined) return null
  const [stored, head] = [clusterEntry.value.toString(), headEntry.value.toString()]
  const common = { headRevision: headEntry.modRevision, hasController: found.has(keys.leader) }
  const { layout, version, foundingId: quorumId, cluster } = parseObject(stored) ?? {}
  if (layout !== MOVED_LAYOUT) return { ...common, cluster: stored, head, quorumId: null }
  const isWhole = typeof quorumId === 'string' && typeof cluster === 'string' && head.endsWith(HEAD_SUFFIX)
  if (version !== VERSION || !isWhole)
    throw damaged(keys.cluster, 'has a move marker that is damaged, or of a later release')
  return { ...common, cluster, head: head.slice(0, -HEAD_SUFFIX.length), quorumId }
}

/** Has no effect if a node has written since `read`, or is the controller. The caller reads the keys again. */
export async function writeMoveMarker(
  client: EtcdClient,
  keys: Keys,
  read: MarkableKeys,
  quorumId: string,
): Promise<void> {
  const moveMarker = { layout: MOVED_LAYOUT, version: VERSION, foundingId: quorumId, cluster: read.cluster }
  await client.txn(
    [
      { key: keys.head, modRevision: read.headRevision },
      { key: keys.leader, modRevision: ABSENT },
    ],
    [
      { put: keys.cluster, value: JSON.stringify(moveMarker) },
      { put: keys.head, value: read.head + HEAD_SUFFIX },
    ],
  )
}
