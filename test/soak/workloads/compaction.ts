// One idempotent producer lasts for the whole run, and adds, changes and deletes the keys of a compacted topic. A new
// consumer must find the last value of each key, also of one that was written only in the first round.

import assert from 'node:assert/strict'
import { Producer, stringSerializers } from '@platformatic/kafka'
import { createTopic } from '../../../client/admin/topics.ts'
import { platformaticOptions, readUpTo } from '../clients.ts'
import { numbered, type Workload } from '../workload.ts'

const topic = 'table'
const KEYS_PER_ROUND = 20
/** The backup's copy is replaced when a MiB of it is outdated, which has to happen every few minutes. */
const VALUE_SIZE = 2000
/** The rounds after which a key is deleted. */
const KEY_LIFETIME = 5

export const compaction: Workload = {
  name: 'compaction',
  periodMs: 8000,
  async start(cluster, random) {
    const { admin, asAdmin } = cluster
    await createTopic(admin, { name: topic, partitions: 1, configs: { 'cleanup.policy': 'compact' } })
    const options = { serializers: stringSerializers, idempotent: true, acks: -1 }
    const producer = new Producer({ ...platformaticOptions(asAdmin, topic), ...options })
    const expected = new Map<string, string>()

    return async (number) => {
      const keys = [...numbered(`${number}`, KEYS_PER_ROUND), `changing-${random.below(10)}`]
      if (number === 0) keys.push('first')
      const records = [
        ...keys.map((key) => ({ key, value: `${number}`.padEnd(VALUE_SIZE) })),
        ...numbered(`${number - KEY_LIFETIME}`, KEYS_PER_ROUND).map((key) => ({ key, value: undefined })),
      ]
      const { offsets } = await producer.send({ messages: records.map((record) => ({ topic, ...record })) })
      apply(expected, records)
      const lastOffset = offsets![0]!.offset + BigInt(records.length - 1)
      assert.deepEqual(apply(new Map(), await readUpTo(asAdmin, topic, `table-${number}`, lastOffset)), expected)
      await cluster.abandonGroup(`table-${number}`, topic)
    }
  },
}

function apply(table: Map<string, string>, records: readonly { key: string; value: string | undefined }[]) {
  for (const { key, value } of records) {
    if (value) table.set(key, value)
    else table.delete(key)
  }
  return table
}
