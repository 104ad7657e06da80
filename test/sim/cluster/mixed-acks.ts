// A producer that sends some batches with acks=1 and the others with acks=all, beside the workload of a run. Faults may
// lose the former, also after a consumer has seen them. The latter stay at their offsets, and the replicas agree.

import { strict as assert } from 'node:assert'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import { MIXED_ACKS_TOPIC } from '../faulty-cluster.ts'
import { createWith, entriesOf, Writer } from '../recovery/topics.ts'
import { clientSetting, type Stage, type Workload } from './workload.ts'

export async function startMixedAcks(stage: Stage, random: SeededRandom): Promise<Workload> {
  const { cluster, placement } = stage
  const name = MIXED_ACKS_TOPIC
  const replicas = placement(name, 0)
  const settings = { name, replicas, isCompacted: false, minInsyncReplicas: 2, allowsUnclean: false }
  const topic = await createWith(cluster, settings, {})
  const writer = new Writer(clientSetting(stage, name), topic, random, 0.5)
  writer.start()
  return {
    check() {
      if (writer.fault !== null) throw writer.fault
    },
    async drain() {
      const { size } = topic.committed
      await cluster.runUntil(() => writer.fault !== null || topic.committed.size > size)
      writer.stop()
    },
    verify(logs) {
      const stored = new Set(entriesOf(logs.get(topic.partition)!).map(({ id }) => id))
      const lost = [...topic.committed.keys()].filter((id) => !stored.has(id))
      assert.deepEqual(lost, [], 'records with acks=all stay among those with acks=1')
      return { mixedAcksRecords: stored.size }
    },
  }
}
