// What a run with backups needs of a workload, and how its clients read a partition.

import { strict as assert } from 'node:assert'
import type { RestorePoint } from '../../../broker/tiering/points/snapshot-store.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { ApiName, RequestInputOf, ResponseOf } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { committedBatches } from '../cluster/compacted-log.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import { fetchedRecords } from '../fetched.ts'
import { Setback } from '../lasting-client.ts'
import { connectTo, type Requester } from '../routing-client.ts'
import type { TieredStage } from '../tiered/topics.ts'

export interface BackupStage extends TieredStage {
  /** Without backups, the cluster only tiers. */
  readonly isBackup: boolean
}

export interface Restored {
  /** It serves the point, as a rehearsal or after a restore. */
  readonly cluster: FaultyCluster
  readonly point: RestorePoint
  /** Until this time on the wall clock, a disaster would have led to this point. */
  readonly newestUntilMs: number
}

export interface BackupWorkload {
  /** Throws what a client has found wrong so far. */
  check(): void
  stop(): void
  /** After `stop`: starts the consumers again, without the producers. */
  consume?(): void | Promise<void>
  /** No client has used the restored cluster yet. */
  verify(restored: Restored): Promise<void>
  /** Goes on in the restored cluster, which has all its nodes again, and checks the result. */
  resume?(): Promise<void>
}

export interface ReadRecord {
  readonly offset: number
  readonly key: string | null
  readonly value: string | null
}

export const TIMESTAMP = { latest: -1n, earliest: -2n, earliestLocal: -4n }
const RETRY_MS = 100
/** Faults explain any other error. */
const LOSSES: readonly number[] = [ErrorCode.CORRUPT_MESSAGE, ErrorCode.UNKNOWN_SERVER_ERROR]

const textOf = (bytes: Uint8Array | null) => bytes && Buffer.from(bytes).toString()

/** Rejects with Setback unless the response is free of errors. */
export async function call<Name extends ApiName>(
  client: Requester,
  name: Name,
  version: number,
  request: RequestInputOf<Name>,
): Promise<ResponseOf<Name>> {
  const response = await client.send(name, version, request)
  if (response === null) throw new Setback('the connection is lost')
  const errorCode = errorIn(response)
  assert.ok(!LOSSES.includes(errorCode), `${name} fails with ${errorName(errorCode)}`)
  if (errorCode !== ErrorCode.NONE) throw new Setback(`${name} fails with ${errorName(errorCode)}`)
  return response
}

function errorIn(value: unknown): number {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return ErrorCode.NONE
  const codes = Object.entries(value).map(([name, field]) => (/errorCode$/i.test(name) ? field : errorIn(field)))
  return codes.find((code) => code !== ErrorCode.NONE) ?? ErrorCode.NONE
}

/** Runs the simulation until `read` succeeds on a healthy cluster. */
export function inspect<Result>(cluster: FaultyCluster, read: (client: Requester) => Promise<Result>): Promise<Result> {
  const { clientHost } = cluster
  const attempt = async (): Promise<Result> => {
    for (let left = 200; ; left--) {
      const client = await connectTo(clientHost, [{ host: cluster.machine(1), port: 9092 }], 'inspector')
      try {
        return await read(client)
      } catch (error) {
        if (!(error instanceof Setback) || left === 0) throw error
      } finally {
        client.close()
      }
      await sleep(clientHost.timers, RETRY_MS)
    }
  }
  return cluster.runUntilSettled(attempt())
}

export async function offsetOf(client: Requester, name: string, timestamp: bigint): Promise<number> {
  const topics = [{ name, partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp }] }]
  const response = await call(client, 'ListOffsets', 8, { replicaId: -1, isolationLevel: 0, topics })
  return Number(response.topics[0]!.partitions[0]!.offset)
}

/** One fetch with read_committed. */
export async function fetchFrom(client: Requester, topic: string, offset: number) {
  const maxBytes = 1 << 20
  const topics = [{ topic, partitions: [{ partition: 0, fetchOffset: BigInt(offset), partitionMaxBytes: maxBytes }] }]
  const request = { maxWaitMs: 1000, minBytes: 1, maxBytes, isolationLevel: 1, topics, forgottenTopicsData: [] }
  const response = await call(client, 'Fetch', 11, { ...request, rackId: '' })
  const { batches, nextOffset } = committedBatches(response.responses[0]!.partitions[0]!)
  const records = fetchedRecords(Buffer.concat(batches))
    .filter((record) => record.offset >= offset)
    .map((record): ReadRecord => ({ offset: record.offset, key: textOf(record.key), value: textOf(record.value) }))
  return { records, nextOffset: Math.max(offset, nextOffset) }
}

/** All committed records. A transaction that stays open makes it fail. */
export async function readAll(client: Requester, topic: string): Promise<ReadRecord[]> {
  const endOffset = await offsetOf(client, topic, TIMESTAMP.latest)
  const all: ReadRecord[] = []
  for (let offset = await offsetOf(client, topic, TIMESTAMP.earliest); offset < endOffset;) {
    const { records, nextOffset } = await fetchFrom(client, topic, offset)
    if (nextOffset === offset) throw new Setback(`${topic} is readable only up to ${offset} of ${endOffset}`)
    all.push(...records)
    offset = nextOffset
  }
  return all
}
