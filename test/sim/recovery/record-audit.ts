// Follows the records of one partition over the disks of its replicas, and makes three of the campaign's checks:
//
//   A  a committed record stays on some disk
//   B  no replica destroys a committed record that it has fsynced
//   C  each committed record is served in the end

import { contentsOf } from '../cluster/compacted-log.ts'
import { JOURNAL, type Place, type StoredRecord, type StoredRecords } from './stored-records.ts'
import { describe, type Entry, entriesOf, type Topic } from './topics.ts'

export type Check = 'A' | 'B' | 'C' | 'D' | 'E' | 'F' | 'G'

export interface Reporter {
  readonly time: string
  report(check: Check, problem: string): void
}

interface Held {
  readonly entry: Entry
  places: readonly Place[]
  /** The replica has removed the record from a file, so it had to be durable in another by then. */
  hasMoved: boolean
}

class Replica {
  /** As last read. */
  stored = new Map<string, StoredRecord>()
  /** The records that the replica has fsynced, and must keep. */
  readonly held = new Map<string, Held>()
  /** Records behind a gap that a fault has made. They are no part of the log any more. */
  readonly detached = new Set<string>()
  /** How the replica has destroyed each committed record that it still lacks. */
  readonly destroyed = new Map<string, string>()
  lastChange = 'its start'
}

export class RecordAudit {
  readonly topic: Topic
  destroyedCopyCount = 0
  /** Records that were acknowledged under a fork of the metadata. They must be kept, but need not be served. */
  readonly forked = new Set<string>()
  readonly #disks: ReadonlyMap<number, StoredRecords>
  readonly #reporter: Reporter
  readonly #replicas: ReadonlyMap<number, Replica>
  /** The highest offset of each key on any disk. A write that was never acknowledged may be committed too. */
  readonly #lastOffsets = new Map<string, number>()
  readonly #deletedKeys = new Set<string>()
  /** The records of which a fault has destroyed a copy. */
  readonly #struck = new Set<string>()
  /** Those of them that had no other fsynced copy. */
  readonly #erased = new Set<string>()

  constructor(topic: Topic, disks: ReadonlyMap<number, StoredRecords>, reporter: Reporter) {
    this.topic = topic
    this.#disks = disks
    this.#reporter = reporter
    this.#replicas = new Map(topic.replicas.map((id) => [id, new Replica()]))
  }

  /** A process can end between any two disk operations, so B must hold before each that may remove records. */
  beforeChange(nodeId: number, change: string): void {
    this.#checkReplica(nodeId)
    this.#replicas.get(nodeId)!.lastChange = `${change} at ${this.#reporter.time}`
  }

  /** Checks A and B. */
  checkDisks(): void {
    for (const nodeId of this.#replicas.keys()) this.#checkReplica(nodeId)
    const replicas = [...this.#replicas.values()]
    for (const entry of this.topic.committed.values()) {
      const { id } = entry
      if (replicas.some(({ stored }) => stored.has(id)) || this.#mayBeCompacted(entry)) continue
      const causes = replicas.flatMap(({ destroyed }) => destroyed.get(id) ?? [])
      if (causes.length === 0 && this.#struck.has(id)) continue
      this.#report('A', `${id} is on no disk: ${causes.join('; ') || 'no fault has destroyed a copy'}`)
    }
  }

  /** A power loss may take appends whose file or directory entry was not durable yet. `checkDisks` must precede it. */
  afterPowerLoss(nodeId: number): void {
    const replica = this.#replicas.get(nodeId)!
    const gapOffset = Math.min(...this.#read(nodeId).map(({ offset }) => offset))
    for (const { entry } of [...replica.held.values(), ...replica.stored.values()]) {
      if (entry.offset < gapOffset || replica.held.get(entry.id)?.hasMoved) continue
      replica.held.delete(entry.id)
      replica.detached.add(entry.id)
    }
    replica.lastChange = `the power loss at ${this.#reporter.time}`
    this.#checkReplica(nodeId)
  }

  /** The replica answers only for what the fault has left in its segments. `checkDisks` must precede the fault. */
  afterDestruction(nodeId: number): void {
    const replica = this.#replicas.get(nodeId)!
    const before = [...replica.stored.keys(), ...replica.destroyed.keys()]
    this.destroyedCopyCount++
    this.#disks.get(nodeId)!.markSynced(this.topic)
    this.#read(nodeId)
    replica.held.clear()
    replica.destroyed.clear()
    for (const [id, { places }] of replica.stored) if (places.every((one) => one === JOURNAL)) replica.detached.add(id)
    this.#checkReplica(nodeId)
    for (const id of before.filter((one) => !replica.held.has(one))) {
      this.#struck.add(id)
      if (![...this.#replicas.values()].some(({ held }) => held.has(id))) this.#erased.add(id)
    }
  }

  /** The disk of the only replica is back, so its absence excuses nothing. */
  afterReturn(nodeId: number): void {
    for (const id of this.#replicas.get(nodeId)!.stored.keys()) this.#erased.delete(id)
  }

  get hasErasedRecords(): boolean {
    return [...this.#erased].some((id) => this.topic.committed.has(id))
  }

  /** The nodes that stored the record at the last `checkDisks`. */
  holdersOf(id: string): number[] {
    return this.topic.replicas.filter((nodeId) => this.#replicas.get(nodeId)!.stored.has(id))
  }

  /** Checks C against the batches that all replicas serve. */
  checkServed(batches: Uint8Array): void {
    const { committed, isCompacted, minInsyncReplicas } = this.topic
    const served = new Set(entriesOf(batches).map(({ id }) => id))
    // With min.insync.replicas=1, one copy may be all that a committed record has.
    const mayBeErased = this.destroyedCopyCount >= minInsyncReplicas
    const contents = contentsOf([batches])
    for (const { id, key, offset, isTombstone } of committed.values()) {
      if (served.has(id) || this.forked.has(id) || (mayBeErased && this.#erased.has(id))) continue
      const last = contents.get(key)
      if (isCompacted && (last === undefined ? this.#deletedKeys.has(key) : last.offset > offset)) continue
      if (mayBeErased && this.#mayBeReplaced(key, offset)) continue
      const holders = this.holdersOf(id)
      // If every disk is lost after compaction has purged a tombstone, a snapshot brings its key back.
      if (isTombstone && holders.length === 0 && this.destroyedCopyCount >= this.topic.replicas.length) continue
      const facts = `destroyed copies: ${this.destroyedCopyCount}, nodes that store it: ${holders.join() || 'none'}`
      this.#report('C', `${id} is not served (${facts})`)
    }
  }

  #checkReplica(nodeId: number): void {
    this.#read(nodeId)
    const { stored, held, detached, destroyed, lastChange } = this.#replicas.get(nodeId)!
    for (const id of detached) if (!stored.has(id)) detached.delete(id)
    for (const [id, record] of held) {
      const places = stored.get(id)?.places
      if (places !== undefined) {
        record.hasMoved ||= record.places.some((place) => !places.includes(place))
        record.places = places
        continue
      }
      held.delete(id)
      if (!this.topic.committed.has(id) || this.#mayBeCompacted(record.entry)) continue
      destroyed.set(id, `node ${nodeId} has destroyed it, with or after ${lastChange}`)
      this.#report('B', `${id} was fsynced, and ${destroyed.get(id)}`)
    }
    for (const [id, { entry, places }] of stored) {
      if (places.length === 0 || held.has(id) || detached.has(id)) continue
      held.set(id, { entry, places, hasMoved: false })
      destroyed.delete(id)
    }
  }

  /** Returns the records that have gone since the last call. */
  #read(nodeId: number): Entry[] {
    const replica = this.#replicas.get(nodeId)!
    const before = replica.stored
    replica.stored = this.#disks.get(nodeId)!.read(this.topic)
    for (const [id, { entry }] of replica.stored) {
      if (before.delete(id)) continue
      this.#lastOffsets.set(entry.key, Math.max(entry.offset, this.#lastOffsets.get(entry.key) ?? 0))
      if (entry.isTombstone) this.#deletedKeys.add(entry.key)
    }
    return Array.from(before.values(), ({ entry }) => entry)
  }

  #mayBeReplaced(key: string, offset: number): boolean {
    return this.topic.isCompacted && (this.#lastOffsets.get(key) ?? 0) > offset
  }

  #mayBeCompacted({ key, offset, isTombstone }: Entry): boolean {
    return isTombstone || this.#mayBeReplaced(key, offset)
  }

  #report(check: Check, problem: string): void {
    this.#reporter.report(check, `${describe(this.topic)}: ${problem}`)
  }
}
