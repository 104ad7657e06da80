// Reads the replicas of a partition, each up to its own high watermark (KIP-392), and compares them.

import { strict as assert } from 'node:assert'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { FaultyCluster, PartitionState } from './faulty-cluster.ts'

/** The partition must be idle, without an open transaction, and have every offset from `from` on. */
export async function readReplica(cluster: FaultyCluster, { topic, partition }: PartitionState, id: number, from = 0) {
  const name = `${topic}-${partition} on node ${id}`
  const client = await cluster.connect(id)
  const parts: Uint8Array[] = []
  for (let offset = from; ; ) {
    const fetched = await client.fetch(topic, offset, { index: partition, maxWaitMs: 0, rackId: 'any' })
    assert.equal(fetched.errorCode, ErrorCode.NONE, name)
    if (fetched.read.length === 0) {
      assert.equal(offset, Number(fetched.highWatermark), `${name} is readable up to its high watermark`)
      assert.equal(fetched.lastStableOffset, fetched.highWatermark, `${name} has no open transaction`)
      client.close()
      return Buffer.concat(parts)
    }
    for (const record of fetched.read.filter((record) => record.offset >= from)) {
      assert.equal(record.offset, offset++, `${name} has no gap`)
    }
    parts.push(fetched.records!)
  }
}

export async function verifyReplicas(cluster: FaultyCluster, state: PartitionState, from = 0): Promise<void> {
  const { topic, partition, leaderId, replicas } = state
  const expected = await readReplica(cluster, state, leaderId, from)
  for (const id of replicas.filter((id) => id !== leaderId)) {
    const actual = await readReplica(cluster, state, id, from)
    assert.ok(expected.equals(actual), `${topic}-${partition} on node ${id} equals the leader's log`)
  }
}
