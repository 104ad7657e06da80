// A tiered partition with unclean elections. They may lose acknowledged records, but none that a manifest has ever
// referred to: each of those is served at its offset in the end.

import { strict as assert } from 'node:assert'
import { decodeHead, type Extent, type Page, partitionKey, prefixOf } from '../../../storage/remote/manifest.ts'
import { call, inspect } from '../backup/workload.ts'
import { type Fault, shuffled } from '../cluster/faults.ts'
import { drainProducer } from '../cluster/records.ts'
import { clientSetting, createTopics } from '../cluster/workload.ts'
import { fetchedRecords } from '../fetched.ts'
import { LastingProducer } from '../producer.ts'
import { work } from './bucket-faults.ts'
import { readWhole, type TieredStage, type TieredWorkload, tier } from './topics.ts'

const TOPIC = 'unclean'
/** Node 1 may be the only controller, which the election needs. */
const REPLICAS = [2, 3]

/** One replica falls behind, and returns when the other has gone. */
export const uncleanElection: Fault = async (target) => {
  const { cluster, random } = target
  const [behind, ahead] = shuffled(REPLICAS, random) as [number, number]
  cluster.takeDown(behind, 'kill')
  await work(target)
  cluster.takeDown(ahead, random.pick(['crash', 'kill']))
  cluster.beginStart(behind)
  await work(target)
  return undefined
}

export async function startUnclean(stage: TieredStage): Promise<TieredWorkload> {
  const { cluster, audit } = stage
  const { bucket, random } = cluster.simulation
  await createTopics({ ...stage, placement: () => REPLICAS }, { [TOPIC]: 1 })
  const configs = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
  await tier({ ...stage, isEncrypted: false }, TOPIC, configs)
  const uploaded = new Map<number, string>()
  const known = new Set<string>()
  // The segment that fills a page is never listed in a manifest itself.
  const visit = (prefix: string, extents: readonly Extent[]): void => {
    for (const extent of extents.filter(({ name }) => !known.has(name))) {
      known.add(extent.name)
      const bytes = bucket.objects.get(prefix + extent.name)!
      if (extent.level > 0) {
        visit(prefix, (decodeHead(extent, bytes.subarray(0, extent.headSize)) as Page).extents)
        continue
      }
      for (const { offset, value } of fetchedRecords(bytes.subarray(extent.headSize))) {
        assert.ok(!uploaded.has(offset), `offset ${offset} of ${TOPIC} is uploaded once`)
        uploaded.set(offset, String(Buffer.from(value ?? [])))
      }
    }
  }
  const request = { topics: [{ name: TOPIC }], allowAutoTopicCreation: false }
  const { topics } = await inspect(cluster, (client) => call(client, 'Metadata', 12, request))
  const ownKey = partitionKey(topics[0]!.topicId, 0)
  const { onManifest } = audit
  audit.onManifest = (key, manifest) => {
    if (key === ownKey) visit(prefixOf(key), manifest.extents)
    onManifest(key, manifest)
  }
  const writes = { isIdempotent: false, sizes: [1, 100], random: random.fork() }
  const producer = new LastingProducer({ ...clientSetting(stage, TOPIC), topic: TOPIC, partition: 0, ...writes })
  producer.start()
  const source = { topic: TOPIC, partition: 0 }
  return {
    partitions: [source],
    check() {
      if (producer.fault !== null) throw producer.fault
    },
    async drain() {
      await drainProducer(stage, producer)
      const last = producer.acknowledged.at(-1)!
      await cluster.runUntil(() => uploaded.has(last.baseOffset))
      assert.equal(uploaded.get(last.baseOffset), last.values[0], 'the record after the last fault is uploaded')
      const expected = new Map(uploaded)
      const { values } = await readWhole(stage, source, expected.size)
      for (const [offset, value] of expected) assert.equal(values.get(offset), value, `offset ${offset} is as uploaded`)
      assert.equal(new Set(values.values()).size, values.size, 'no record is served twice')
      audit.onManifest = onManifest
    },
    verify: () => ({ records: uploaded.size }),
  }
}
