// What happens to the metadata between its backup and its loss.

import { strict as assert } from 'node:assert'
import { RESOURCE } from '../../../../broker/metadata/image.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { type Choices, retry, whyNotInSync } from '../../cluster/campaign.ts'
import { configure } from '../../tiered/topics.ts'
import { commitMore } from '../convergence.ts'
import type { Topic } from '../topics.ts'
import { pass, type Run, stop } from './run.ts'
import { AgedWriter } from './writers.ts'

/** It is called before the backup, and returns what to do after it. All nodes run before and after both. */
type Change = (run: Run) => Promise<() => Promise<void>>

export const CHANGES: Choices<Change> = {
  raisedRetention: [4, (run) => raisedLimit(run, run.random.pick(['retention.ms', 'retention.bytes']), '1', '-1')],
  endedCompaction: [1, (run) => raisedLimit(run, 'cleanup.policy', 'compact', 'delete')],
  newTopic: [2, async (run) => async () => fill(run, await run.workload.create(run.workload.newName('new')))],
  recreatedTopic: [1, recreatedTopic],
  movedPartition: [1, movedPartition],
  newLeaders: [3, async (run) => () => newLeaders(run)],
}

async function fill(run: Run, topic: Topic): Promise<void> {
  const writer = run.workload.write(topic, AgedWriter)
  while (topic.committed.size < 3) await commitMore(run, [topic])
  writer.stop()
}

async function raisedLimit(run: Run, config: string, before: string, after: string) {
  const { cluster, workload } = run
  const topic = await workload.create(workload.newName('aged'), { [config]: before, 'segment.ms': 1 })
  return async () => {
    cluster.note(`${topic.name} gets ${config}=${after}`)
    workload.raisedLimits.set(topic.name, { [config]: after })
    await configure(cluster, RESOURCE.topic, topic.name, { [config]: after })
    // Each broker must have heard of the change.
    await cluster.simulation.run(200)
    await fill(run, topic)
  }
}

async function recreatedTopic(run: Run) {
  const { cluster, workload } = run
  const { name } = await workload.create(workload.newName('recreated'))
  return async () => {
    const client = await cluster.connect(1)
    const { responses } = await client.request('DeleteTopics', 5, { topicNames: [name], timeoutMs: 30_000 })
    client.close()
    assert.equal(responses[0]!.errorCode, ErrorCode.NONE, `${name} is deleted`)
    await cluster.simulation.run(200)
    await fill(run, await workload.create(name))
  }
}

async function movedPartition(run: Run) {
  const { cluster, random, workload } = run
  const topic = await workload.create(workload.newName('moved'), {}, random.between(1, 2))
  const replicas = topic.replicas.map((id) => (id % cluster.nodeIds.length) + 1)
  return async () => {
    cluster.note(`${topic.partition} moves to ${replicas}`)
    const client = await cluster.connect(1)
    const topics = [{ name: topic.name, partitions: [{ partitionIndex: 0, replicas }] }]
    await client.request('AlterPartitionReassignments', 0, { topics, timeoutMs: 30_000 })
    client.close()
    await retry(cluster, async () => {
      const state = (await cluster.partitions()).find((one) => one.topic === topic.name)!
      return state.replicas.join() === replicas.join() ? undefined : `${topic.partition} has not moved`
    })
    await fill(run, { ...topic, replicas })
  }
}

/** A restarted broker also takes a new block of producer ids. */
async function newLeaders(run: Run): Promise<void> {
  const { cluster, random } = run
  await stop(run, [random.pick(cluster.nodeIds)], random.pick(['stop', 'stop', 'crash']))
  await pass(run, random.pick([0, 1500]))
  await cluster.startAll()
  await retry(cluster, () => whyNotInSync(cluster))
  await commitMore(run, run.workload.lasting)
}
