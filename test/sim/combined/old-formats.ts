// A partition whose two replicas an old Kafka has written in message format 0 or 1. They share a committed part, and
// each may have an end of its own, of which only the holder's may be committed.
//
//   both stop ──▶ Kafka's files ──▶ in turns, one leads alone, also uncleanly ──▶ both run ──▶ the campaign's faults
//
// In the end the log has the old records of one replica, at least the committed ones that no unclean election may have
// dropped, and all that was acknowledged since the last such election.

import { strict as assert } from 'node:assert'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { entriesOf, range, shown, writeDirectory } from '../../broker/replication/old-formats/harness.ts'
import { call, inspect } from '../backup/workload.ts'
import { retry, whyNotInSync } from '../cluster/campaign.ts'
import { shuffled } from '../cluster/faults.ts'
import { logDirOf } from '../cluster/stored-logs.ts'
import { createTopics, type Workload } from '../cluster/workload.ts'
import type { Outage } from '../faulty-cluster.ts'
import { fetchedRecords } from '../fetched.ts'
import { StoppedDisk } from '../stopped-disk.ts'
import { configure } from '../tiered/topics.ts'
import type { CombinedStage } from './stage.ts'

const TOPIC = 'legacy'
/** Node 1 may be the only controller, which the elections need. */
const REPLICAS = [2, 3]
/** A compressed message holds this many records, and a log ends between two of them. */
const SPAN = 3
const UNCLEAN = /log truncated below its high watermark.*legacy/

/** It stops nodes and replaces their checkpoints, so it comes before the other workloads. */
export async function startOldFormats(stage: CombinedStage): Promise<Workload> {
  const { cluster, random, has } = stage
  const [holder, other] = shuffled(REPLICAS, random) as [number, number]
  const turns = random.pick([[], [], [holder], [other], [holder, other], [holder, other]])
  const isUnclean = turns.includes(other)
  const set = (configs: Record<string, string | null>) => configure(cluster, RESOURCE.topic, TOPIC, configs)
  const setBalancing = async (value: string | null) => {
    if (has.balancing) await configure(cluster, RESOURCE.broker, '', { 'milena.auto.balance.enable': value })
  }
  // A rebuild would take the replicas off the nodes that are stopped to get Kafka's files.
  await setBalancing('false')
  await createTopics({ ...stage, placement: () => REPLICAS }, { [TOPIC]: 1 })
  await set({
    'min.insync.replicas': '1',
    'retention.ms': '-1',
    'unclean.leader.election.enable': String(isUnclean),
    'cleanup.policy': has.compaction && random.chance(0.6) ? 'compact' : 'delete',
  })
  // A folder gets its topic's id with the first record.
  await produce(stage)
  // After a crash the replicas compare their logs, so the election may also fall on the one that lacks records.
  const hasCrashed = turns.length === 0 && random.chance(0.7)
  const [first, last] = hasCrashed ? shuffled(REPLICAS, random) : [other, holder]
  await takeDown(stage, first, 'stop')
  // The other replica stays eligible until the holder has committed alone, which Kafka's files may say that it has.
  if (!hasCrashed) await produce(stage)
  await takeDown(stage, last, 'stop')
  const { logs, sharedCount, committed } = writeLogs(stage, holder, hasCrashed)
  const acknowledged = new Map<number, string>()
  const write = async (count: number) => {
    for (let left = count; left > 0; left--) acknowledged.set(...(await produce(stage)))
  }
  for (const id of isUnclean ? REPLICAS : []) cluster.expectErrors(id, UNCLEAN)
  for (const [index, id] of turns.entries()) {
    if (index > 0) await takeDown(stage, turns[index - 1]!, random.pick(['stop', 'kill', 'crash']))
    acknowledged.clear()
    await leadAlone(stage, id)
    await write(random.pick([0, 2, 7]))
  }
  await cluster.startAll()
  await retry(cluster, () => whyNotInSync(cluster))
  await set({ 'min.insync.replicas': null, 'unclean.leader.election.enable': null })
  await write(random.pick([0, 0, 2]))
  await setBalancing(null)
  cluster.stopExpecting(UNCLEAN)
  return {
    check: () => cluster.check(),
    drain: () => write(random.below(2)),
    verify(all) {
      const stored = fetchedRecords(all.get(`${TOPIC}-0`))
      const values = new Map(stored.map(({ offset, value }) => [offset, String(Buffer.from(value!))]))
      const old = stored.filter(({ offset }) => !values.get(offset)!.startsWith(TOPIC))
      const isOfOne = logs.some((entries) => shown(entries.slice(0, old.length)) === shown(old))
      assert.ok(isOfOne, `${TOPIC} has the old records of one replica: ${shown(old)}`)
      const kept = isUnclean ? committed.slice(0, sharedCount) : committed
      assert.equal(shown(old.slice(0, kept.length)), shown(kept), `${TOPIC} has its committed records`)
      for (const [offset, value] of acknowledged) assert.equal(values.get(offset), value, `${TOPIC} has ${value}`)
      return { oldMessages: old.length }
    },
  }
}

function writeLogs({ cluster, random }: CombinedStage, holder: number, hasCrashed: boolean) {
  const old = { name: 'old', magic: random.below(2), codec: random.pick(['none', 'gzip', 'snappy'] as const) }
  const sharedCount = SPAN * random.between(1, 9)
  const committed = entriesOf(range(0, sharedCount))
  const logs = REPLICAS.map((id) => {
    const end = entriesOf(range(sharedCount, sharedCount + SPAN * random.below(4)), `node${id}-`)
    const entries = [...committed.slice(0, sharedCount), ...end]
    const isCommitted = id === holder && random.chance(0.6)
    if (isCommitted) committed.push(...end)
    const format = id === holder && random.chance(0.3) ? { ...old, upgradeOffset: sharedCount } : old
    const highWatermark = isCommitted ? entries.length : sharedCount - random.pick([0, SPAN])
    cluster.note(`node ${id} gets Kafka's files`, {
      ...format,
      sharedCount,
      highWatermark,
      end: entries.length,
      hasCrashed,
    })
    const node = cluster.node(id)
    const logDir = logDirOf(node.disk, { topic: TOPIC, partition: 0 })
    writeDirectory(new StoppedDisk(node), TOPIC, { format, entries, highWatermark, hasCrashed }, logDir)
    return entries
  })
  return { logs, sharedCount, committed }
}

async function takeDown({ cluster }: CombinedStage, id: number, outage: Outage): Promise<void> {
  cluster.takeDown(id, outage)
  await cluster.runUntil(() => cluster.stateOf(id) === 'down')
}

async function leadAlone({ cluster }: CombinedStage, id: number): Promise<void> {
  await cluster.startAll([id])
  await retry(cluster, async () => {
    const { leaderId } = (await cluster.partitions()).find(({ topic }) => topic === TOPIC)!
    return leaderId === id || `node ${id} does not lead ${TOPIC}`
  })
}

/** Each attempt has a key of its own, so compaction removes nothing. */
function produce({ cluster }: CombinedStage): Promise<[offset: number, value: string]> {
  return inspect(cluster, async (client) => {
    const value = Buffer.from(`${TOPIC}:${cluster.simulation.eventCount}`)
    const records = buildBatch({ timestamp: cluster.clientHost.clock.now(), records: [{ key: value, value }] })
    const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
    const { responses } = await call(client, 'Produce', 9, { acks: -1, timeoutMs: 30_000, topicData })
    return [Number(responses[0]!.partitionResponses[0]!.baseOffset), String(value)]
  })
}
