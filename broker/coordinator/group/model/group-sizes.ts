// What the groups of one shard take in the heap, without their offsets and timers. State is a replay of records, so a
// group counts as its latest record of each key. What a group keeps beside its records is counted as further parts.

import { heapSizeOf, textSize } from '../../../../host/memory/heap-size.ts'
import type { Group } from './group.ts'
import type { GroupRecord, OffsetRecord } from './group-records.ts'

/** The objects of a group without members. */
const GROUP_SIZE = 2560
/** A topology is also kept in its configured form, and has indexes of its topics. */
const TOPOLOGY_COPIES = 2

type StateRecord = Exclude<GroupRecord, OffsetRecord>

interface Part {
  readonly key: string
  readonly size: number
  /** The part goes when the group's members do. */
  readonly isOfMembers: boolean
}

interface Sizes {
  /** In bytes, what stays when the members have left. */
  groupsSize: number
  membersSize: number
}

export class GroupSizes implements Sizes {
  groupsSize = 0
  membersSize = 0
  readonly #byGroup = new Map<Group, Sizes & { parts: Map<string, Part> | null }>()

  static ofNewGroup(groupId: string): number {
    return GROUP_SIZE + textSize(groupId)
  }

  of(group: Group): Readonly<Sizes> {
    return this.#byGroup.get(group) ?? { groupsSize: 0, membersSize: 0 }
  }

  /** `after` has taken the place of `before` under one id. */
  replace(before: Group | undefined, after: Group | undefined): void {
    if (before === after) return
    if (before !== undefined) {
      const { groupsSize, membersSize } = this.of(before)
      this.groupsSize -= groupsSize
      this.membersSize -= membersSize
      this.#byGroup.delete(before)
    }
    if (after === undefined) return
    const groupsSize = GroupSizes.ofNewGroup(after.groupId)
    this.#byGroup.set(after, { groupsSize, membersSize: 0, parts: null })
    this.groupsSize += groupsSize
  }

  onRecord(group: Group, record: StateRecord): void {
    this.#set(group, partOf(record))
  }

  /** Counts what the members keep outside the log. A size of 0 removes the part. */
  setUnlogged(group: Group, key: string, size: number): void {
    this.#set(group, { key, size: size && size + textSize(key), isOfMembers: true })
  }

  /** By how much the records would make the group grow. It is negative if the group would shrink. */
  growthBy(group: Group, records: readonly GroupRecord[]): number {
    const known = this.#byGroup.get(group)?.parts
    const parts = records.flatMap((record) => (record.kind === 'offset' ? [] : partOf(record)))
    let growth = 0
    for (const [key, size] of new Map(parts.map((part) => [part.key, part.size]))) {
      growth += size - (known?.get(key)?.size ?? 0)
    }
    return growth
  }

  #set(group: Group, part: Part): void {
    const sizes = this.#byGroup.get(group)
    if (sizes === undefined) return
    sizes.parts ??= new Map()
    const old = sizes.parts.get(part.key)
    if (old !== undefined) this.#add(sizes, old, -1)
    this.#add(sizes, part, 1)
    // The key of the Map must be the string of the part, or there would be two copies.
    sizes.parts.delete(part.key)
    if (part.size > 0) sizes.parts.set(part.key, part)
  }

  #add(sizes: Sizes, { size, isOfMembers }: Part, sign: 1 | -1): void {
    const field = isOfMembers ? 'membersSize' : 'groupsSize'
    sizes[field] += sign * size
    this[field] += sign * size
  }
}

function partOf(record: StateRecord): Part {
  const valueSize = heapSizeOf(record.value)
  if (record.kind === 'group') return { key: 'record', size: valueSize, isOfMembers: Boolean(record.value?.members[0]) }
  const { type, key: ids } = record
  const name = 'memberId' in ids ? ids.memberId : 'regularExpression' in ids ? ids.regularExpression : null
  const key = name === null ? type : `${type} ${name}`
  const copies = type === 'StreamsGroupTopology' ? TOPOLOGY_COPIES : 1
  // The group has the name as a key too.
  return { key, size: valueSize && copies * valueSize + 2 * textSize(key), isOfMembers: name !== null }
}
