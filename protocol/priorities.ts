// The priorities of a queue's messages. Each has partitions of its own, so a message passes a backlog of any size
// without a search, and a group's state stays as small as in any queue. The console bundles this file.
//
//   partition   0 … n-1    n … 2n-1    2n … 3n-1
//   priority    normal     high        low
//
// The partitions that a queue had before keep their messages and their keys.

/** The most urgent first. */
export const PRIORITIES = ['high', 'normal', 'low'] as const
export type Priority = (typeof PRIORITIES)[number]

const IN_PARTITION_ORDER: readonly Priority[] = ['normal', 'high', 'low']

export const isPriority = (value: unknown): value is Priority => PRIORITIES.some((one) => one === value)

/** The part of a topic's config that this file explains. */
export interface PriorityLayout {
  readonly hasPriorities: boolean
  /** The n above, or 0 if the topic has never had priorities. It stays when they are turned off. */
  readonly partitionsPerPriority: number
}

export function priorityOfPartition({ hasPriorities, partitionsPerPriority }: PriorityLayout, index: number): Priority {
  return (hasPriorities ? IN_PARTITION_ORDER[Math.floor(index / partitionsPerPriority)] : undefined) ?? 'normal'
}

/** The partition of a priority that corresponds to the normal partition `index`. */
export function partitionFor(layout: PriorityLayout, priority: Priority, index: number): number {
  return layout.hasPriorities ? index + IN_PARTITION_ORDER.indexOf(priority) * layout.partitionsPerPriority : index
}

/** The reverse of `partitionFor`, which also holds for the messages of a topic that has had priorities. */
export function normalPartitionOf({ partitionsPerPriority }: PriorityLayout, index: number): number {
  return index < PRIORITIES.length * partitionsPerPriority ? index % partitionsPerPriority : index
}
