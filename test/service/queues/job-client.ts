// The calls that the tests of jobs share, on a cluster of one node. `queue` and `group` are paths.

import { strictEqual } from 'node:assert'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { bodies, type QueueCluster, type Received } from './queue-cluster.ts'

export const LETTERS = { redrive_policy: 'enable', max_consume_count: 3 }
export const SHORT = { retention_seconds: 60, deduplication_window: 1 }
export const HOUR_MS = 3_600_000

export const jobPath = (queue: string, id: string) => `${queue}/jobs/${encodeURIComponent(id)}`

export function jobClient(cluster: QueueCluster) {
  const { nodes } = cluster
  const wait = (ms: number) => nodes.simulation.run(ms)
  const receive = (group: string, count = 10) => cluster.receive(group, `time_wait=1&max_msgs=${count}`)
  const groupsOf = async (queue: string, id: string) => (await cluster.ok('GET', jobPath(queue, id))).groups
  return {
    wait,
    receive,
    status: async (queue: string, id: string) => (await groupsOf(queue, id))[0],
    states: async (queue: string, id: string) => (await groupsOf(queue, id)).map(({ state }) => state),
    reset: (group: string, position = 'begin') => cluster.ok('POST', `${group}/reset-message-offset`, { position }),
    redrive: (group: string) => cluster.ok('POST', `${group}/deadletters/resend`, {}),

    async send(queue: string, ...messages: object[]): Promise<string[]> {
      return (await cluster.ok('POST', `${queue}/messages`, { messages, return_id: true })).messages.map(({ id }) => id)
    },

    async cancel(queue: string, ...ids: string[]): Promise<string[]> {
      return (await cluster.ok('POST', `${queue}/messages/cancel`, { ids })).messages.map(({ result }) => result)
    },

    async answer(group: string, { handler }: Received, status: string, more = {}): Promise<void> {
      await cluster.ok('POST', `${group}/ack`, { message: [{ handler, status, ...more }] })
      await wait(500)
    },

    async drain(group: string): Promise<unknown[]> {
      const all: unknown[] = []
      for (let got = await receive(group); got.length > 0 && all.length < 100; got = await receive(group)) {
        all.push(...bodies(got))
        await cluster.ack(group, got)
      }
      return all.sort()
    },

    async restart(): Promise<void> {
      await cluster.startNode(1)
      await wait(5000)
    },

    /** Appends records as a Kafka producer does. Each is given by its headers. */
    async produce(topic: string, ...records: Record<string, string>[]): Promise<void> {
      const headersOf = (given) => Object.entries(given).map(([key, value]) => ({ key, value: Buffer.from(value) }))
      const all = records.map((given) => ({ key: null, value: Buffer.from('1'), headers: headersOf(given) }))
      const partition = nodes.services(1).replicas.partition(topic, 0)
      strictEqual(partition.appendAsLeader(buildBatch({ timestamp: 1, records: all }), 'client').errorCode, 0)
      await wait(100)
    },
  }
}
