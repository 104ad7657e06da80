// Pins the last restore point before a topic loses most of a partition, as by a purge or a lowered retention.
//
// Queues and repartition topics do that all day, and must not push out the point before another topic's mistake. So
// each topic has its own few pins: before its latest loss, and before those at which it held the most. That also keeps
// the first point of a purge that reaches the brokers one after the other.

import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import { partitionKey } from '../../../storage/remote/manifest.ts'
import { MAX_PINNED } from './kept-points.ts'
import type { SavedPartition, Snapshot } from './snapshot.ts'
import type { Purge, RestorePoint } from './snapshot-store.ts'

const LARGEST_PER_TOPIC = 4
/** Every point lists all kept ones, so each names only a few of the topics for which it stays. */
const MAX_TOPICS_PER_POINT = 4

type Contents = Pick<Snapshot, 'topics' | 'partitions'>

/** `points` are oldest first. The last has the contents `before`, and is about to be replaced by `after`. */
export function withPurges(
  points: readonly RestorePoint[],
  before: Contents | null,
  after: Contents,
): readonly RestorePoint[] {
  const latest = before === null ? [] : purgesBetween(before, after)
  if (latest.length === 0) return points
  const all = points.flatMap((point, at) =>
    (at === points.length - 1 ? latest : (point.purges ?? [])).map((purge) => ({ at, purge })),
  )
  const bySize = (a: (typeof all)[number], b: (typeof all)[number]) => b.purge[1] - a.purge[1] || b.at - a.at
  const ranked = [...Map.groupBy(all, ({ purge }) => purge[0]).values()].flatMap((ofTopic) =>
    ofTopic
      .toSorted(bySize)
      .flatMap((one, rank) => (rank < LARGEST_PER_TOPIC || one === ofTopic.at(-1) ? { ...one, rank } : [])),
  )
  ranked.sort((a, b) => a.rank - b.rank || bySize(a, b))
  const chosen = new Map([...Map.groupBy(ranked, ({ at }) => at)].slice(0, MAX_PINNED))
  return points.map(({ purges: _, ...point }, at) => {
    const own = chosen.get(at)?.slice(0, MAX_TOPICS_PER_POINT)
    if (own === undefined) return { ...point, pin: point.pin === 'purge' ? null : point.pin }
    return { ...point, pin: point.pin ?? 'purge', purges: own.map(({ purge }) => purge) }
  })
}

function purgesBetween(before: Contents, after: Contents): Purge[] {
  return after.topics.flatMap(({ id, name, partitionCount }) => {
    let [offsetCount, isPurged] = [0, false]
    for (let index = 0; index < partitionCount; index++) {
      const key = partitionKey(id, index)
      const [start, end] = rangeOf(before.partitions[key])
      const [laterStart, laterEnd] = rangeOf(after.partitions[key])
      const leftCount = Math.max(0, Math.min(end, laterEnd) - Math.max(start, laterStart))
      offsetCount += end - start
      isPurged ||= 2 * leftCount < end - start
    }
    return isPurged && !isInternalTopic(name) ? [[id, offsetCount] as const] : []
  })
}

const rangeOf = (saved: SavedPartition | undefined): [start: number, end: number] =>
  saved === undefined ? [0, 0] : [(saved.tier ?? saved).startOffset, saved.endOffset]
