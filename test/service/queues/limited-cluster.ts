// Simulated nodes with limited groups and their workers.

import { sleep } from '../../../host/scheduling/sleep.ts'
import type { GroupLimits } from '../../../protocol/group-limits.ts'
import { ShareMember } from '../../broker/delivery/share/harness.ts'
import type { Run } from '../../sim/queues/limits.ts'
import { jobClient } from './job-client.ts'
import { QueueCluster } from './queue-cluster.ts'

let idCount = 0
/** Each has its key as its body. With `isSpread`, their de-duplication ids spread them over the partitions. */
export const jobsOf = (key: string, count: number, isSpread = true, more = {}) =>
  Array.from({ length: count }, () => ({
    body: key,
    key,
    deduplication_id: isSpread ? `${++idCount}` : undefined,
    ...more,
  }))

export async function start(nodeCount: number) {
  const cluster = await QueueCluster.start(nodeCount, { 'milena.queues.max.per.project': '100' })
  const jobs = jobClient(cluster)
  const { simulation } = cluster.nodes
  const { timers } = simulation.node('workers').host
  const take = (group: string, count = 100, node = 1) => cluster.receive(group, `max_msgs=${count}`, { node })
  return {
    cluster,
    jobs,
    /** Receives without waiting. */
    take,
    async takeAll(group: string, node = 1) {
      const all = []
      for (let got = await take(group, 100, node); got.length > 0; got = await take(group, 100, node)) all.push(...got)
      return all
    },
    async limited(limits: GroupLimits, definition = {}) {
      const created = await cluster.createQueue({ time_wait: 0, ack_wait: 3600, ...definition })
      await cluster.ok('PUT', `${created.group}/limits`, limits)
      return created
    },
    /** Workers at all nodes wait for one job at a time, and hold it for `jobMs`. */
    async work(
      group: string,
      { durationMs = 10_000, jobMs = 0, workerCount = 6, status = (_body: string) => 'success' },
    ) {
      const runs: (Run & { attempt: number; partition: number })[] = []
      const endMs = simulation.nowMs + durationMs
      const worker = async (node: number) => {
        while (simulation.nowMs < endMs) {
          const [job] = (await cluster.begin('GET', `${group}/messages?max_msgs=1&time_wait=5`, undefined, { node }))
            .body
          if (job === undefined) continue
          const atMs = simulation.nowMs
          const { message, delivery_count: attempt, partition } = job
          if (atMs < endMs) {
            runs.push({
              key: message.body,
              askedAtMs: atMs,
              receivedAtMs: atMs,
              endMs: atMs + jobMs,
              attempt,
              partition,
            })
          }
          if (jobMs > 0) await sleep(timers, jobMs)
          const entry = { handler: job.handler, status: status(message.body) }
          await cluster.begin('POST', `${group}/ack`, { message: [entry] }, { node })
        }
      }
      await cluster.complete(Promise.all(Array.from({ length: workerCount }, (_, at) => worker(1 + (at % nodeCount)))))
      return runs
    },
    /** One for each partition, at its leader. */
    async shareMembers(queue: string) {
      const { kafka_topic: topic } = await cluster.ok('GET', queue)
      const { id } = (await cluster.ok('GET', `${queue}/groups`)).groups[0]
      const { topics } = cluster.nodes.services(1).metadata.image
      const { id: topicId, partitions } = topics.byName(topic)!
      const members: ShareMember[] = []
      const clients = []
      for (const [index, { leader }] of partitions.entries()) {
        clients.push(await cluster.nodes.connect(leader))
        members.push(new ShareMember(clients[index]!, id, `m${index}`))
        members[index]!.assigned = [{ topicId, partitions: [index] }]
      }
      return { members, clients, topicId, leaderCount: new Set(partitions.map(({ leader }) => leader)).size }
    },
    async refusalOf(method: string, path: string, body: unknown) {
      const response = await cluster.call(method, path, body)
      return `${response.status} ${response.body?.message}`
    },
  }
}
