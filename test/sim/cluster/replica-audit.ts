// Reads each replica up to its own high watermark (KIP-392). A batch that any replica has ever served is committed: no
// replica may serve another batch at its offset, and in the end all replicas hold it. In a compacted log that is true
// of each record, unless a later one has replaced it (compacted-log.ts).

import { strict as assert } from 'node:assert'
import type { ResponseOf } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { viewOf } from '../../../protocol/records/batch.ts'
import { BatchCursor } from '../../../protocol/records/cursor.ts'
import { type FaultyCluster, MIXED_ACKS_TOPIC, type PartitionState } from '../faulty-cluster.ts'
import { fetchedRecords } from '../fetched.ts'
import { connectTo, type Requester } from '../routing-client.ts'
import { committedBatches, contentsOf, differenceOf, ServedRecords } from './compacted-log.ts'
import { TailSession } from './tail-session.ts'

/** The batches of each partition, by `topic-partition`. Of a compacted log, only the committed data batches. */
export type CommittedLogs = ReadonlyMap<string, Uint8Array>

type PartitionId = Pick<PartitionState, 'topic' | 'partition'>
type Fetched = ResponseOf<'Fetch'>['responses'][number]['partitions'][number]

/** What has been read of one replica. */
interface Reading extends PartitionId {
  offset: number
  readonly batches: Uint8Array[]
  readonly abortedTransactions: Set<string>
  last: Fetched | null
}

const READ_UNCOMMITTED = 0
const READ_COMMITTED = 1
const BUCKET_WAIT_MS = 200

export class ReplicaAudit {
  readonly #cluster: FaultyCluster
  readonly #keptOffset: (topic: string) => number
  /** By partition and base offset. */
  readonly #served = new Map<string, Map<number, { bytes: Uint8Array; lastOffset: number; nodeId: number }>>()
  /** By partition, for the compacted ones. */
  readonly #servedRecords = new Map<string, ServedRecords>()
  /** By node id. */
  readonly #samples = new Map<number, Reading[]>()
  readonly #tails = new Map<number, TailSession>()

  constructor(
    cluster: FaultyCluster,
    partitions: readonly PartitionId[],
    compacted: readonly PartitionId[],
    keptOffset: (topic: string) => number,
  ) {
    this.#cluster = cluster
    this.#keptOffset = keptOffset
    for (const partition of partitions) this.#served.set(nameOf(partition), new Map())
    for (const partition of compacted) this.#servedRecords.set(nameOf(partition), new ServedRecords())
    const lasting = partitions.filter(({ topic }) => topic !== MIXED_ACKS_TOPIC)
    for (const id of cluster.nodeIds) this.#samples.set(id, this.#readingsOf(lasting))
    for (const id of cluster.nodeIds) this.#tails.set(id, new TailSession())
  }

  /** Begins to read what a node has added since its last sample. The node may be in any state. */
  sample(nodeId: number): void {
    const readings = this.#samples.get(nodeId)!
    this.#cluster.watch(this.#read(nodeId, readings, READ_UNCOMMITTED))
  }

  /** Reads all replicas from their start. Returns a reason instead while they may still be converging. */
  async readAll(partitions: readonly PartitionState[]): Promise<CommittedLogs | string> {
    const cluster = this.#cluster
    const byNode = cluster.nodeIds.map((id) => {
      return { id, readings: this.#readingsOf(partitions.filter((one) => one.replicas.includes(id))) }
    })
    await cluster.runUntilSettled(
      Promise.all(byNode.map(({ id, readings }) => this.#read(id, readings, READ_COMMITTED))),
    )
    const firsts = new Map<string, Reading>()
    for (const { id, readings } of byNode) {
      for (const reading of readings) {
        const name = nameOf(reading)
        const first = firsts.get(name) ?? reading
        firsts.set(name, first)
        const problem = this.#problemOf(reading, first)
        if (problem !== null) return `${name} on node ${id} ${problem}`
        const aborted = [reading, first].map(({ abortedTransactions }) => [...abortedTransactions].sort())
        assert.deepEqual(aborted[0], aborted[1], `the replicas of ${name} list the same aborted transactions`)
      }
    }
    return new Map(Array.from(firsts, ([name, { batches }]) => [name, Buffer.concat(batches)]))
  }

  #readingsOf(partitions: readonly PartitionId[]): Reading[] {
    return partitions.filter((one) => isReadable(one) && Number.isFinite(this.#keptOffset(one.topic))).map(newReading)
  }

  #problemOf(reading: Reading, other: Reading): string | null {
    const { last, offset } = reading
    if (last === null) return 'gives no response'
    if (last.errorCode !== ErrorCode.NONE) return `fails with ${errorName(last.errorCode)}`
    if (last.lastStableOffset !== last.highWatermark) return `has an open transaction at ${last.lastStableOffset}`
    if (offset < last.highWatermark) return `is readable only up to ${offset} of ${last.highWatermark}`
    const servedRecords = this.#servedRecords.get(nameOf(reading))
    const servedEnd = Math.max(
      servedRecords?.endOffset ?? 0,
      ...Array.from(this.#served.get(nameOf(reading))!.values(), (one) => one.lastOffset + 1),
    )
    if (offset < servedEnd) return `ends at ${offset}, although offsets up to ${servedEnd} were served`
    if (offset !== other.offset) return `ends at ${offset}, and another replica at ${other.offset}`
    if (servedRecords === undefined) return null
    // A difference may also come from a compaction between two fetches, and is then gone in the next attempt.
    const contents = contentsOf(reading.batches)
    return servedRecords.outdatedIn(contents) ?? differenceOf(contents, contentsOf(other.batches))
  }

  async #read(nodeId: number, readings: readonly Reading[], isolationLevel: number): Promise<void> {
    if (readings.length === 0) return
    const client = await this.#connect(nodeId)
    for (let left = readings; client !== null && left.length > 0;) {
      for (const reading of left) reading.offset = Math.max(reading.offset, this.#keptOffset(reading.topic))
      const offsets = left.map(({ offset }) => offset)
      // Records that are only in the bucket come to a request that waits for them.
      const isBehind = isolationLevel === READ_COMMITTED && left !== readings
      const wait = isBehind ? { maxWaitMs: BUCKET_WAIT_MS, minBytes: 1 } : {}
      const response = await client.send('Fetch', 11, { ...fetchRequest(left, isolationLevel), ...wait })
      if (response === null) break
      const advanced = left.filter((reading, index) => {
        // Another sample of this node may have overtaken this one.
        if (reading.offset !== offsets[index]) return false
        const partitions = response.responses.flatMap((one) => (one.topic === reading.topic ? one.partitions : []))
        const fetched = partitions.find(({ partitionIndex }) => partitionIndex === reading.partition)!
        this.#take(nodeId, reading, fetched)
        return reading.offset > offsets[index]!
      })
      // The first partition with records ends that wait, so the others may not have had their turn.
      left = (isBehind && advanced.length > 0 ? left : advanced).filter(
        ({ offset, last }) => offset < last!.highWatermark,
      )
    }
    if (client !== null && isolationLevel === READ_UNCOMMITTED) await this.#tails.get(nodeId)!.poll(client, readings)
    client?.close()
  }

  #connect(nodeId: number): Promise<Requester | null> {
    const { clientHost, bootstrap, nodeIds } = this.#cluster
    return connectTo(clientHost, bootstrap[nodeIds.indexOf(nodeId)]!, 'audit').catch(() => null)
  }

  #take(nodeId: number, reading: Reading, fetched: Fetched): void {
    reading.last = fetched
    const name = nameOf(reading)
    const servedRecords = this.#servedRecords.get(name)
    if (servedRecords !== undefined) {
      servedRecords.add(name, nodeId, fetched.records ?? new Uint8Array())
      const { batches, nextOffset } = committedBatches(fetched)
      reading.batches.push(...batches)
      reading.offset = Math.max(reading.offset, nextOffset)
      return
    }
    for (const { producerId, firstOffset } of fetched.abortedTransactions ?? []) {
      reading.abortedTransactions.add(`${producerId}@${firstOffset}`)
    }
    const served = this.#served.get(name)!
    const records = fetched.records ?? new Uint8Array()
    const view = viewOf(records)
    const cursor = new BatchCursor()
    cursor.reset(records, view, 0, records.length)
    while (cursor.next()) {
      const { lastOffset, position } = cursor
      const bytes = records.subarray(position, position + cursor.size)
      // A compressed message of the old formats states only its last offset.
      const baseOffset = cursor.magic === 2 ? cursor.baseOffset : fetchedRecords(bytes)[0]!.offset
      assert.ok(baseOffset <= reading.offset, `${name} on node ${nodeId} has no gap at ${reading.offset}`)
      const first = served.get(baseOffset) ?? { bytes, lastOffset, nodeId }
      served.set(baseOffset, first)
      const what = `${name} on node ${nodeId} has the batch that node ${first.nodeId} served at ${baseOffset}`
      assert.ok(Buffer.compare(first.bytes, bytes) === 0, what)
      reading.batches.push(bytes)
      reading.offset = lastOffset + 1
    }
  }
}

/** Clients may not fetch Milena's own topics. */
const isReadable = ({ topic }: PartitionId): boolean => !topic.startsWith('__milena_')

function nameOf({ topic, partition }: PartitionId): string {
  return `${topic}-${partition}`
}

function newReading({ topic, partition }: PartitionId): Reading {
  return { topic, partition, offset: 0, batches: [], abortedTransactions: new Set(), last: null }
}

function fetchRequest(readings: readonly Reading[], isolationLevel: number) {
  const maxBytes = 1 << 20
  const topics = Array.from(
    Map.groupBy(readings, ({ topic }) => topic),
    ([topic, ofTopic]) => ({
      topic,
      partitions: ofTopic.map(({ partition, offset }) => {
        return { partition, fetchOffset: BigInt(offset), partitionMaxBytes: maxBytes }
      }),
    }),
  )
  return { maxWaitMs: 0, minBytes: 0, maxBytes, isolationLevel, topics, forgottenTopicsData: [], rackId: 'any' }
}
