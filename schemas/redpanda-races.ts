// Finds the records of Redpanda's registry that do not count. Each of its nodes puts the offset that it expects into a
// record's key, as `seq`. If another record has got there first, Redpanda ignores the later one, but never removes it.
//
// A copy of the topic can have other offsets, so `seq` is compared with the offset only where the log has evidently
// kept its offsets. Elsewhere the order of the records decides. Both can depend on records that come later.

import type { TopicRecord } from './topic-records.ts'

const SEQUENCE = /,\s*"seq":\s*(\d+),\s*"node":\s*(\d+)(?=\s*[,}])/
/** The memory of a Write beyond its texts. */
const WRITE_OVERHEAD = 128

interface Write {
  readonly key: string
  readonly seq: number
  readonly node: number
  readonly offset: number
}

export interface Outcome {
  /** The keys of the records that do not count, by offset. */
  readonly lost: ReadonlyMap<number, string>
  /** The offsets of records that count here, but not in Redpanda unless the log is a copy. */
  readonly doubtful: readonly number[]
}

/** The key as other registries spell it, which is the same for all records of one version or setting. */
export const plainKey = (key: string): string => key.replace(SEQUENCE, '')

export class RedpandaRaces {
  /** An estimate of the memory, in bytes. */
  size = 0
  /** Whether any record's `seq` differs from its offset. Otherwise every record counts. */
  hasMisplaced = false
  readonly #writes: Write[] = []

  /** Takes the log's records in order. Returns whether this one may change the outcome. A tombstone always counts. */
  add({ key, value }: TopicRecord, offset: number): boolean {
    const match = value ? SEQUENCE.exec(key) : null
    if (match === null) return false
    const seq = Number(match[1])
    this.#writes.push({ key, seq, node: Number(match[2]), offset })
    this.size += key.length + WRITE_OVERHEAD
    this.hasMisplaced ||= seq !== offset
    return this.hasMisplaced
  }

  outcome(): Outcome {
    const lost = new Map<number, string>()
    const doubtful: number[] = []
    if (!this.hasMisplaced) return { lost, doubtful }
    for (const { offset, key } of overtaken(this.#writes)) lost.set(offset, key)
    const others = this.#writes.filter(({ offset }) => !lost.has(offset))
    if (hasOtherOffsets(others)) return { lost, doubtful }
    const keptUpTo = others.findLast(({ seq, offset }) => seq === offset)?.offset ?? -1
    for (const { key, seq, offset } of others) {
      if (offset > keptUpTo) doubtful.push(offset)
      else if (seq !== offset) lost.set(offset, key)
    }
    return { lost, doubtful }
  }
}

/** Those that follow another write of the same seq, or a newer write of the same thing. Copies repeat records. */
function overtaken(writes: readonly Write[]): Write[] {
  const keyBySeq = new Map<number, string>()
  const seqByPlainKey = new Map<string, number>()
  return writes.filter(({ key, seq }) => {
    const plain = plainKey(key)
    if ((keyBySeq.get(seq) ?? key) !== key || seq < (seqByPlainKey.get(plain) ?? 0)) return true
    keyBySeq.set(seq, key)
    seqByPlainKey.set(plain, seq)
    return false
  })
}

/** In Redpanda, no record lands before its `seq`, and a node has read its last batch before it writes the next. */
function hasOtherOffsets(writes: readonly Write[]): boolean {
  const lastByNode = new Map<number, Write>()
  return writes.some((write) => {
    const last = lastByNode.get(write.node)
    // A context is written in one batch with its first schema.
    if (!/"keytype":\s*"CONTEXT"/.test(write.key)) lastByNode.set(write.node, write)
    return write.seq > write.offset || (last !== undefined && last.seq < write.seq && write.seq <= last.offset)
  })
}

/** Adds tombstones for the lost writes of what `records` delete. Once compaction has left one alone, it could count. */
export function withLostDeleted(records: readonly TopicRecord[], lost: Outcome['lost']): readonly TopicRecord[] {
  const deleted = new Set(records.filter(({ value }) => value === null).map(({ key }) => plainKey(key)))
  if (deleted.size === 0) return records
  const keys = [...lost.values()].filter((key) => deleted.has(plainKey(key)))
  return [...records, ...keys.map((key) => ({ key, value: null }))]
}
