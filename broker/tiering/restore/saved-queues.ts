// The queues of a restore point, as far as the broker has to understand their entries (service/queues/definition.ts).

import type { PointQueue, QueueDownload } from '../../../protocol/backups.ts'
import { sum } from '../../../protocol/sum.ts'
import { catalogKind } from '../../coordinator/catalog/entries.ts'
import { inletName, resultsName } from '../../metadata/derived-topics.ts'
import { type SavedTopic, type Snapshot, savedPartitionsOf } from '../points/snapshot.ts'

export interface QueueEntry {
  readonly id: string
  readonly projectId: string
  readonly name: string
  readonly mode: string
  readonly groups: readonly {
    readonly id: string
    readonly isBroadcast: boolean
    readonly deadLetters: string | null
    readonly hasResults?: true
  }[]
  readonly download?: QueueDownload
}

export const QUEUE_ENTRIES = catalogKind<QueueEntry>('queue')

export interface SavedQueue {
  readonly entry: QueueEntry
  readonly project: string
  /** Its own topic, its inlet, its dead letters and its results, in this order. */
  readonly topics: readonly SavedTopic[]
}

/** By their keys. The caller says what the values of the kind are. */
export const savedEntries = <Value>({ entries }: Snapshot, kind: string): Map<string, Value> =>
  new Map(entries.flatMap(([name, key, value]) => (name === kind ? [[key, value as Value]] : [])))

/** A queue that was itself being restored is left out, because the point may lack some of its topics. */
export function savedQueuesOf(snapshot: Snapshot): SavedQueue[] {
  const byName = new Map(snapshot.topics.map((topic) => [topic.name, topic]))
  const projects = savedEntries<{ readonly name: string }>(snapshot, 'project')
  return [...savedEntries<QueueEntry>(snapshot, QUEUE_ENTRIES.name).values()].flatMap((entry) => {
    const topic = `k-${entry.projectId}-${entry.id}`
    if (entry.download !== undefined || !byName.has(topic)) return []
    const names = [topic, inletName(topic), ...entry.groups.flatMap(({ deadLetters }) => deadLetters ?? [])]
    names.push(...entry.groups.flatMap(({ id, hasResults }) => (hasResults ? resultsName(id) : [])))
    const project = projects.get(entry.projectId)?.name ?? entry.projectId
    return { entry, project, topics: names.flatMap((name) => byName.get(name) ?? []) }
  })
}

/** Those with this name or id whose records the point has. */
export function savedQueuesNamed(snapshot: Snapshot, name: string): SavedQueue[] {
  return savedQueuesOf(snapshot).filter(
    ({ entry, topics }) => [entry.name, entry.id].includes(name) && savedPartitionsOf(snapshot, topics[0]!).length > 0,
  )
}

export function describeQueue(snapshot: Snapshot, { entry, project, topics }: SavedQueue): PointQueue {
  const saved = topics.flatMap((topic) => savedPartitionsOf(snapshot, topic))
  return {
    id: entry.id,
    name: entry.name,
    project,
    groupIds: entry.groups.map(({ id }) => id),
    topics: topics.map(({ name }) => name),
    partitionCount: sum(topics.map(({ partitionCount }) => partitionCount)),
    savedPartitionCount: saved.length,
    size: sum(saved.map(({ size }) => size)),
  }
}
