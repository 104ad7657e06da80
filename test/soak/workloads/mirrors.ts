// Mirrors of the source: one that lasts for the whole run while its topics come and go, and others that come and go.

import assert from 'node:assert/strict'
import { groupOffsets, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { callMirrors } from '../../../client/admin/mirrors.ts'
import { offsetRanges } from '../../../client/admin/offsets.ts'
import { createTopic, deleteTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { eventually } from '../../harness/until.ts'
import { readUpTo } from '../clients.ts'
import type { SoakCluster } from '../cluster.ts'
import { numbered, type Workload } from '../workload.ts'

const RECORD_COUNT = 5

const createMirror = ({ admin, source }: SoakCluster, name: string) =>
  callMirrors(admin, 'create', { name, settings: { source: [source.address], topics: [`${name}-*`] }, login: {} })

/** Writes records and a group's offset at the source, and reads both from the copy. */
async function copy({ admin, asAdmin, sourceAdmin }: SoakCluster, topic: string, name: string): Promise<void> {
  const values = numbered(name, RECORD_COUNT)
  const records = values.map((value) => ({ key: Buffer.from(value), value: Buffer.from(value) }))
  const { offset } = (await produceRecords(sourceAdmin, topic, records)).at(-1)!
  const group = { id: `${name}-at-source`, type: 'classic' } as const
  await setGroupOffsets(sourceAdmin, group, [{ topic, partition: 0, offset }])
  await eventually(`${name} is copied`, async () => {
    if ((await groupOffsets(admin, group))[0]?.offset !== offset) return false
    return (await offsetRanges(admin, [{ topic, partition: 0 }]))[0]!.end! > offset
  })
  const copied = await readUpTo(asAdmin, topic, `${name}-readers`, offset)
  assert.deepEqual(
    copied.slice(-RECORD_COUNT).map(({ value }) => value),
    values,
  )
}

export const lastingMirror: Workload = {
  name: 'a lasting mirror',
  periodMs: 12_000,
  async start(cluster, random) {
    const { admin, sourceAdmin } = cluster
    await createTopic(sourceAdmin, { name: 'standby-events', partitions: 1 })
    await createMirror(cluster, 'standby')
    return async (number) => {
      const topic = `standby-${number}`
      await createTopic(sourceAdmin, { name: topic, partitions: 1 })
      await Promise.all([copy(cluster, 'standby-events', `events-${number}`), copy(cluster, topic, topic)])
      if (random.chance(0.3)) await promote(cluster, 'standby', topic)
      await deleteTopic(sourceAdmin, topic)
      // Until the mirror has noticed that deletion, it could copy the topic again.
      await eventually(`${topic} is gone`, async () => {
        const { topics } = await callMirrors(admin, 'describe', { name: 'standby' })
        return topics.find(({ name }) => name === topic)?.state !== 'mirroring'
      })
      await deleteTopic(admin, topic)
    }
  },
}

async function promote({ admin }: SoakCluster, name: string, topic: string): Promise<void> {
  await callMirrors(admin, 'promote', { name, topics: [topic], force: false })
  await eventually(`${topic} is promoted`, async () => {
    const { topics } = await callMirrors(admin, 'describe', { name })
    return topics.find((one) => one.name === topic)?.state === 'promoted'
  })
}

export const passingMirrors: Workload = {
  name: 'mirrors',
  periodMs: 25_000,
  async start(cluster) {
    const { admin, sourceAdmin } = cluster
    return async (number) => {
      const name = `move${number}`
      const topic = `${name}-orders`
      await createTopic(sourceAdmin, { name: topic, partitions: 1 })
      await createMirror(cluster, name)
      await copy(cluster, topic, topic)
      await promote(cluster, name, topic)
      await callMirrors(admin, 'delete', { name })
      await Promise.all([deleteTopic(admin, topic), deleteTopic(sourceAdmin, topic)])
    }
  },
}
