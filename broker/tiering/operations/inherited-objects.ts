// What the bucket would lose if the operator confirmed a restore now.

import type { PendingDeletions } from '../../../protocol/backups.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import type { Manifest } from '../../../storage/remote/manifest.ts'
import type { Entry } from '../../coordinator/catalog/entries.ts'
import type { TopicImage } from '../../metadata/image.ts'
import { COPIES, MANIFESTS, type TieringContext } from '../context.ts'
import { keptPoints } from '../points/kept-points.ts'
import { keepingOf } from '../points/point-writer.ts'
import { scopeOf } from '../points/scope.ts'
import { savedPartitionsOf } from '../points/snapshot.ts'
import type { SnapshotStore } from '../points/snapshot-store.ts'
import { summaryOf } from './point-browser.ts'

export interface InheritedObjects extends Pick<PendingDeletions, 'points'> {
  /** The names of the topics that the last inherited point has and the metadata lacks, by their ids. */
  readonly absentTopics: ReadonlyMap<string, string>
  /** The topics that have objects according to the catalog. */
  readonly topicIds: ReadonlySet<string>
  /** Whether the topic has a tier or a copy that its settings give up. */
  dropsObjectsOf(topic: TopicImage): boolean
  /** The sizes of a topic's partitions in the newest point, by their indexes. */
  sizesOf(topicId: string): ReadonlyMap<number, number>
}

/** Rejects with StoreError or KeyUnavailable. */
export async function inheritedObjects(context: TieringContext, snapshots: SnapshotStore): Promise<InheritedObjects> {
  const { config, catalog, metadata } = context
  const points = await snapshots.points()
  const keeping = keepingOf(context)
  const kept = keptPoints(points, { ...keeping, inheritedKey: '' })
  const inherited = points.filter(({ key }) => key <= keeping.inheritedKey)
  const [last, newest] = await Promise.all(
    [inherited.at(-1), points.at(-1)].map((one) => one && snapshots.read(one, 'any-writer')),
  )
  const absent = last?.topics.filter(({ id, name }) => !isInternalTopic(name) && !metadata.image.topics.byId(id))
  const saved = new Map(newest?.topics.map((topic) => [topic.id, topic]))
  const scope = scopeOf(context)
  const inScope = new Set([...scope.copied, ...scope.tiered].map(({ id }) => id))
  const [withTier, withCopy] = [topicIdsOf(catalog.list(MANIFESTS)), topicIdsOf(catalog.list(COPIES))]
  return {
    points: inherited.filter((point) => !kept.includes(point)).map(summaryOf),
    absentTopics: new Map(absent?.map(({ id, name }) => [id, name])),
    topicIds: new Set([...withTier, ...withCopy]),
    dropsObjectsOf({ id, name }) {
      if (!withTier.has(id)) return withCopy.has(id) && !inScope.has(id)
      const values = config.topicValues(config.topicConfigs(name))
      return !config.logConfigFor(name).isTiered && values['remote.log.delete.on.disable']
    },
    sizesOf(topicId) {
      const topic = saved.get(topicId)
      return new Map(topic && savedPartitionsOf(newest!, topic).map(({ partition, size }) => [partition, size]))
    },
  }
}

const topicIdsOf = (entries: readonly Entry<Manifest>[]): Set<string> =>
  new Set(entries.flatMap(({ key, value }) => (value.isDisabled ? [] : key.split('/')[0]!)))
