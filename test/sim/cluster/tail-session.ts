// A consumer's fetch session at the ends of one node's replicas. It stays open through the faults, so that the node has
// idle partitions of a consumer to compare with a full scan (Host.verify).

import { FollowerSession } from '../../../broker/replication/follower/follower-session.ts'
import type { Requester } from '../routing-client.ts'

interface Position {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** A partition becomes idle in a request that does not list it. */
const REQUESTS_PER_POLL = 2

export class TailSession {
  readonly #session = new FollowerSession<Position>()

  async poll(client: Requester, positions: readonly Position[]): Promise<void> {
    const session = this.#session
    for (const { topic, partition, offset } of positions) {
      const key = `${topic}-${partition}`
      if (session.get(key)?.offset !== offset) session.set(key, { topic, partition, offset })
    }
    for (let count = 0; count < REQUESTS_PER_POLL; count++) {
      const { sessionId, sessionEpoch, listed } = session.nextRequest()
      const topics = listed.map(({ topic, partition, offset }) => {
        return { topic, partitions: [{ partition, fetchOffset: BigInt(offset), partitionMaxBytes: 1 }] }
      })
      const limits = { maxWaitMs: 20, minBytes: 1, maxBytes: 1, isolationLevel: 0, rackId: 'any' }
      const response = await client.send('Fetch', 11, { ...limits, sessionId, sessionEpoch, topics })
      if (response === null) return session.reset()
      session.onResponse(response.sessionId)
    }
  }
}
