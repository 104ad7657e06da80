// Which restore point a restore takes, and which of its records.

import type { Annotations } from '../../../protocol/controller-annotations.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { RestoreError } from '../../metadata/restore-progress.ts'
import { type SavedPartition, type SavedTopic, type Snapshot, tierAlone } from '../points/snapshot.ts'
import type { RestorePoint } from '../points/snapshot-store.ts'

/** `name` is an id, or a time for the last point that is not later. null means the newest. */
export function findPoint(points: readonly RestorePoint[], name: string | null): RestorePoint | undefined {
  if (name === null) return points.at(-1)
  return points.findLast(({ id, timeMs }) => (/^\d+$/.test(name) ? id === name : timeMs <= Date.parse(name)))
}

export function chosenPoint(points: readonly RestorePoint[], config: BrokerConfig): RestorePoint {
  const name = config.get('milena.remote.restore.point')
  const point = findPoint(points, name)
  if (point !== undefined) return point
  const url = config.get('milena.remote.url')
  if (points.length === 0) throw new RestoreError(`${url} has no usable snapshot of a cluster`)
  const [oldest, newest] = [points[0]!, points.at(-1)!].map(
    (one) => `${one.id} (${new Date(one.timeMs).toISOString()})`,
  )
  throw new RestoreError(`${url} has no restore point ${name}; the oldest is ${oldest}, and the newest ${newest}`)
}

/** null if the operator has named no point. The newest may be days old in an idle cluster whose instances are busy. */
export function chosenTime({ id, timeMs }: RestorePoint, config: BrokerConfig): string | null {
  const name = config.get('milena.remote.restore.point')
  return name === id ? new Date(timeMs).toISOString() : name
}

/** Nothing of it is downloaded, and its log goes on at its old end. */
export function withoutDownload({ tier, endOffset, moves }: SavedPartition): SavedPartition {
  return { ...(tier === undefined ? { startOffset: endOffset, endOffset } : tierAlone(tier)), moves }
}

/** The snapshot without the downloads that the operator has left out. */
export function selected(snapshot: Snapshot, config: BrokerConfig): Snapshot {
  const [only, skipped] = [config.get('milena.remote.restore.topics'), config.get('milena.remote.restore.skip')]
  const unknown = [...only, ...skipped].find((name) => !snapshot.topics.some((topic) => topic.name === name))
  if (unknown !== undefined) throw new RestoreError(`the restore point has no topic ${unknown}`)
  const isLeftOut = ({ name }: { name: string }) =>
    skipped.includes(name) || (only.length > 0 && !only.includes(name) && name !== snapshot.schemaTopic)
  const ids = new Set(snapshot.topics.filter(isLeftOut).map(({ id }) => id))
  const partitions = Object.entries(snapshot.partitions).map(([key, saved]) => [
    key,
    ids.has(key.split('/')[0]!) ? withoutDownload(saved) : saved,
  ])
  return { ...snapshot, partitions: Object.fromEntries(partitions) }
}

export type DownloadAnnotations = Pick<Annotations, 'fill' | 'refill'>

/**
 * By topic id. A topic with `fill` is downloaded once the other nodes have joined. The first node needs the state
 * itself. With etcd, it expects a second node even if it downloads everything, unless it is set up to be alone.
 */
export function downloadAnnotations(
  point: RestorePoint,
  snapshot: Snapshot,
  config: BrokerConfig,
): Map<string, DownloadAnnotations> {
  if (config.get('milena.remote.read.only')) return new Map()
  const nodeCount = config.get('milena.remote.restore.nodes')
  const expectsNodes = nodeCount > 1 || (config.role.isOnEtcd && asksForReplicas(config))
  const acceptsGaps = config.get('milena.remote.restore.accept.gaps')
  const source = { point: point.id, ...(acceptsGaps && { acceptsGaps }) }
  const download = nodeCount > 1 ? { ...source, nodeCount } : undefined
  const repeated = expectsNodes ? { ...source, nodeCount: Math.max(2, nodeCount) } : undefined
  const annotationsOf = ({ name, replicationFactor }: SavedTopic): DownloadAnnotations => {
    const again = replicationFactor > 1 ? repeated : undefined
    const isState = isInternalTopic(name) || name === snapshot.schemaTopic || name === snapshot.schemas?.topic
    if (isState) return { refill: again && { ...again, isState } }
    const isSkipped = config.get('milena.remote.restore.skip').includes(name)
    return isSkipped ? { refill: again && { ...again, isSkipped } } : { fill: download, refill: again }
  }
  return new Map(snapshot.topics.map((topic) => [topic.id, annotationsOf(topic)]))
}

/** The factors for transactions and share groups do not count, because a single node that uses neither leaves them. */
const asksForReplicas = (config: BrokerConfig): boolean =>
  config.role.home === 'voters' ||
  config.get('offsets.topic.replication.factor') > 1 ||
  config.get('default.replication.factor') > 1
