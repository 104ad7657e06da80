// The metadata log in etcd, as transactions on the keys of layout.ts.
//
// Safety rests on one compare: a write succeeds only if `head` is what the writer last saw, and a take-over changes
// `head`. The lease on `leader` only says when to try. Each transaction may be executed twice (gateway.ts), so a failed
// compare that shows the writer's own result counts as success.

import { crc32c } from '../../../../protocol/records/crc32c.ts'
import type { LogPosition } from '../../../metadata/controller-channel.ts'
import { ABSENT, type Compare, type EtcdClient, type KeyValue, type Operation } from './client.ts'
import {
  type ClusterRecord,
  damaged,
  endOf,
  type Head,
  headText,
  Keys,
  type LeaderRecord,
  parseCluster,
  parseHead,
  parseLeader,
  parseSnapshot,
  type SnapshotRecord,
} from './layout.ts'
import { MemoryLog } from './memory-log.ts'

/** etcd takes 1.5 MiB per request by default. */
export const PART_SIZE = 512 * 1024
/** Most values of the log have a few hundred bytes; those of a snapshot are whole parts. */
export const LOG_PAGE = 256
export const SNAPSHOT_PAGE = 8

export interface ClusterState {
  /** null: etcd has no cluster of this name. */
  readonly cluster: ClusterRecord | null
  readonly head: Head | null
  readonly leader: LeaderRecord | null
  readonly leaderRevision: string
  readonly staleReport: string | null
}

export interface Snapshot extends LogPosition {
  readonly bytes: Uint8Array
}

export interface StoredLog {
  readonly head: Head
  readonly snapshot: Snapshot | null
  readonly snapshotRevision: string
  readonly log: MemoryLog
}

interface CreateOptions extends Pick<ClusterRecord, 'importedFrom'> {
  readonly onlyIf?: Compare
}

/** Every method rejects with EtcdError. A result of false means that another node has written first. */
export class LogStore {
  readonly keys: Keys
  readonly #client: EtcdClient

  constructor(client: EtcdClient, clusterName: string) {
    this.#client = client
    this.keys = new Keys(clusterName)
  }

  async readState(): Promise<ClusterState> {
    const { keys } = this
    const [cluster, head, leader, staleReport] = await this.#get(keys.cluster, keys.head, keys.leader, keys.staleReport)
    return {
      cluster: cluster === undefined ? null : parseCluster(cluster),
      head: head === undefined ? null : parseHead(head),
      leader: leader === undefined ? null : parseLeader(leader),
      leaderRevision: leader?.modRevision ?? ABSENT,
      staleReport: staleReport?.value.toString() ?? null,
    }
  }

  /**
   * Creates the cluster, empty or from a snapshot, in place of the log whose head has `replacedRevision`. Only
   * the last transaction makes anything visible. The caller reads the state again to learn who won.
   */
  async create(
    clusterId: string,
    writer: string,
    snapshot: Snapshot | null,
    replacedRevision: string | null,
    { importedFrom, onlyIf }: CreateOptions = {},
  ): Promise<void> {
    const { keys } = this
    const unchanged = { key: keys.head, modRevision: replacedRevision ?? ABSENT }
    const endOffset = snapshot?.endOffset ?? 0
    const epoch = snapshot?.epoch ?? 0
    const head = { epoch, endOffset, writer }
    const cluster: ClusterRecord = { layout: 1, clusterId, importedFrom }
    const operations: Operation[] = [
      { put: keys.cluster, value: JSON.stringify(cluster) },
      { put: keys.head, value: headText(head) },
      { deleteFrom: keys.leader, to: `${keys.leader}\0` },
      { deleteFrom: keys.staleReport, to: `${keys.staleReport}\0` },
      { deleteFrom: keys.log, to: endOf(keys.log) },
    ]
    if (snapshot === null) operations.push({ deleteFrom: keys.snapshot, to: endOf(keys.snapshotParts) })
    else {
      for (const [part, value] of partsOf(snapshot.bytes).entries()) {
        if (!(await this.#client.txn([unchanged], [{ put: keys.snapshotPart(writer, part), value }])).succeeded) return
      }
      operations.push(...this.#snapshotSwitch(snapshot, writer, endOffset))
    }
    await this.#client.txn(onlyIf === undefined ? [unchanged] : [unchanged, onlyIf], operations)
  }

  /** Announces that a node is about to take over, so that the others do not read the log in vain. */
  claim(claim: LeaderRecord, lease: string, leaderRevision: string): Promise<boolean> {
    const { leader } = this.keys
    const put = { put: leader, value: JSON.stringify(claim), lease }
    return this.#write([{ key: leader, modRevision: leaderRevision }], [], put)
  }

  /** null: the previous controller has written meanwhile. With `mayGrow`, appends do not count as such a write. */
  async load({ mayGrow = false } = {}): Promise<StoredLog | null> {
    const { keys } = this
    const [headEntry, snapshotEntry] = await this.#get(keys.head, keys.snapshot)
    if (headEntry === undefined) throw damaged(keys.head, 'is missing')
    const head = parseHead(headEntry)
    const record = snapshotEntry === undefined ? null : parseSnapshot(snapshotEntry)
    const snapshotRevision = snapshotEntry?.modRevision ?? ABSENT
    const logStartOffset = record?.logStartOffset ?? 0
    const folder = record === null ? null : keys.snapshotPartsOf(record.partsId)
    const parts = folder === null ? [] : await this.#client.range(folder, endOf(folder), SNAPSHOT_PAGE)
    const entries = await this.#client.range(keys.logFrom(logStartOffset), keys.logFrom(head.endOffset), LOG_PAGE)
    const unchanged = [...(mayGrow ? [] : [this.#headIs(head)]), { key: keys.snapshot, modRevision: snapshotRevision }]
    if (!(await this.#client.txn(unchanged, [])).succeeded) return null
    const log = this.#logOf(entries, logStartOffset, head)
    if (record === null) return { head, snapshot: null, snapshotRevision, log }
    const bytes = Buffer.concat(parts.map(({ value }) => value))
    if (bytes.length !== record.size || crc32c(bytes) !== record.crc) throw damaged(folder!, 'fails its checksum')
    return { head, snapshot: { endOffset: record.endOffset, epoch: record.epoch, bytes }, snapshotRevision, log }
  }

  /** Begins the epoch of `next` with its first batch, which deposes the previous controller. */
  takeOver(stored: StoredLog, claim: LeaderRecord, lease: string, batch: Uint8Array, next: Head): Promise<boolean> {
    const { keys } = this
    const unchanged = [
      this.#headIs(stored.head),
      { key: keys.snapshot, modRevision: stored.snapshotRevision },
      { key: keys.leader, value: JSON.stringify(claim) },
    ]
    const operations = [
      { put: keys.leader, value: JSON.stringify({ ...claim, epoch: next.epoch }), lease },
      { put: keys.logPart(stored.head.endOffset, next.epoch, 0), value: batch },
    ]
    return this.#write(unchanged, operations, { put: keys.head, value: headText(next) })
  }

  /** Binds the key of the controller to another lease, if it still has that key. */
  async rebind(leader: LeaderRecord, lease: string): Promise<boolean> {
    const [key, value] = [this.keys.leader, JSON.stringify(leader)]
    return (await this.#client.txn([{ key, value }], [{ put: key, value, lease }])).succeeded
  }

  /** Writes one part of an append at `head`. The last part, which has `next`, commits the append. */
  async appendPart(head: Head, part: number, value: Uint8Array, next: Head | null): Promise<boolean> {
    const put = { put: this.keys.logPart(head.endOffset, head.epoch, part), value }
    if (next === null) return this.#ifHeadIs(head, [put])
    return this.#write([this.#headIs(head)], [put], { put: this.keys.head, value: headText(next) })
  }

  /** Whether nobody has taken over. */
  confirm(head: Head): Promise<boolean> {
    return this.#ifHeadIs(head, [])
  }

  putSnapshotPart(head: Head, partsId: string, part: number, value: Uint8Array): Promise<boolean> {
    return this.#ifHeadIs(head, [{ put: this.keys.snapshotPart(partsId, part), value }])
  }

  /** Makes the written parts the newest snapshot, and deletes all other parts and the log below `logStartOffset`. */
  commitSnapshot(head: Head, snapshot: Snapshot, partsId: string, logStartOffset: number): Promise<boolean> {
    const trim = { deleteFrom: this.keys.log, to: this.keys.logFrom(logStartOffset) }
    return this.#ifHeadIs(head, [...this.#snapshotSwitch(snapshot, partsId, logStartOffset), trim])
  }

  #snapshotSwitch({ endOffset, epoch, bytes }: Snapshot, partsId: string, logStartOffset: number): Operation[] {
    const { keys } = this
    const record: SnapshotRecord = { endOffset, epoch, partsId, size: bytes.length, crc: crc32c(bytes), logStartOffset }
    const kept = keys.snapshotPartsOf(partsId)
    return [
      { put: keys.snapshot, value: JSON.stringify(record) },
      { deleteFrom: keys.snapshotParts, to: kept },
      { deleteFrom: endOf(kept), to: endOf(keys.snapshotParts) },
    ]
  }

  /** A deposed controller may have left parts of an append behind. Its successor's have a higher epoch. */
  #logOf(entries: readonly KeyValue[], logStartOffset: number, head: Head): MemoryLog {
    const appends = new Map<number, { epoch: number; parts: Uint8Array[] }>()
    for (const { key, value } of entries) {
      const { offset, epoch } = this.keys.parseLogPart(key)
      const append = appends.get(offset)
      if (append?.epoch === epoch) append.parts.push(value)
      else appends.set(offset, { epoch, parts: [value] })
    }
    const log = new MemoryLog(logStartOffset)
    while (log.endOffset !== head.endOffset) {
      const offset = log.endOffset
      if (!log.addStored(Buffer.concat(appends.get(offset)?.parts ?? []))) {
        throw damaged(this.keys.logFrom(offset), 'is missing or fails its checksum')
      }
    }
    return log
  }

  #headIs(head: Head): Compare {
    return { key: this.keys.head, value: headText(head) }
  }

  async #ifHeadIs(head: Head, operations: readonly Operation[]): Promise<boolean> {
    return (await this.#client.txn([this.#headIs(head)], operations)).succeeded
  }

  /** The value of `proof` is unique to this transaction. */
  async #write(
    compares: readonly Compare[],
    operations: readonly Operation[],
    proof: { readonly put: string; readonly value: string },
  ): Promise<boolean> {
    const { succeeded, found } = await this.#client.txn(compares, [...operations, proof], [{ get: proof.put }])
    return succeeded || found.get(proof.put)?.value.toString() === proof.value
  }

  async #get(...keys: string[]): Promise<(KeyValue | undefined)[]> {
    const reads = keys.map((get) => ({ get }))
    const { found } = await this.#client.txn([], reads)
    return keys.map((key) => found.get(key))
  }
}

export function partsOf(bytes: Uint8Array): Uint8Array[] {
  const count = Math.ceil(bytes.length / PART_SIZE)
  return Array.from({ length: count }, (_, part) => bytes.subarray(part * PART_SIZE, (part + 1) * PART_SIZE))
}
