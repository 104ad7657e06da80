// Workloads that grow in groups and in committed offsets.

import { until } from '../../../test/harness/until.ts'
import type { Admin } from '../../load/admin.ts'
import { checked, type Run, type Workload } from '../workload.ts'

const TOPIC = 'orders'
const OFFSETS_PER_GROUP = 100
const SESSION_MS = 600_000

async function commit(admin: Admin, groupId: string, name: string, partitionCount: number): Promise<void> {
  const partitions = Array.from({ length: partitionCount }, (_, partitionIndex) => {
    return { partitionIndex, committedOffset: 1n, committedMetadata: '' }
  })
  const { topics } = await admin.ask('OffsetCommit', 8, { groupId, memberId: '', topics: [{ name, partitions }] })
  checked(topics[0]?.partitions[0])
}

/** ListGroups fails while any partition of `__consumer_offsets` is loading. */
export async function groupsLoaded({ admin }: Run): Promise<void> {
  await admin.awaitCoordinator('any')
  await until(
    'the groups are loaded',
    async () => (await admin.ask('ListGroups', 4, { statesFilter: ['Dead'] })).errorCode === 0,
  )
}

async function joinClassic(admin: Admin, groupId: string): Promise<void> {
  const protocols = [{ name: 'range', metadata: new Uint8Array() }]
  const timeouts = { sessionTimeoutMs: SESSION_MS, rebalanceTimeoutMs: SESSION_MS }
  const join = { groupId, memberId: '', protocolType: 'bench', protocols, ...timeouts }
  const { memberId, generationId } = checked(await admin.ask('JoinGroup', 3, join))
  checked(await admin.ask('SyncGroup', 2, { groupId, memberId, generationId, assignments: [] }))
}

async function joinConsumer(admin: Admin, groupId: string): Promise<void> {
  const member = { groupId, memberId: 'member', memberEpoch: 0, rebalanceTimeoutMs: SESSION_MS }
  const join = { ...member, subscribedTopicNames: [TOPIC], topicPartitions: [] }
  checked(await admin.ask('ConsumerGroupHeartbeat', 1, join))
}

export const groups: Workload = {
  name: 'groups',
  count: 1000,
  async run(run) {
    await run.admin.topic(TOPIC, 1)
    await groupsLoaded(run)
    await run.each('join classic', (admin, index) => joinClassic(admin, `classic-${index}`))
    await run.each('join consumer', (admin, index) => joinConsumer(admin, `consumer-${index}`))
    await run.each('describe', async (admin, index) => {
      checked((await admin.ask('DescribeGroups', 5, { groups: [`classic-${index}`] })).groups[0])
    })
    await run.restart(() => groupsLoaded(run))
  },
}

/** Each topic has its group, and both grow: work for one topic must not visit every group. */
export const topicsWithGroups: Workload = {
  name: 'topics with groups',
  count: 300,
  async run(run) {
    await groupsLoaded(run)
    await run.each('create and commit', async (admin, index) => {
      await admin.createTopic(`topic-${index}`, 1)
      await commit(admin, `group-${index}`, `topic-${index}`, 1)
    })
    await run.each('delete topics', (admin, index) => admin.deleteTopic(`topic-${index}`))
  },
}

export const offsets: Workload = {
  name: 'offsets',
  count: 50_000,
  async run(run) {
    const groupCount = Math.ceil(run.count / OFFSETS_PER_GROUP)
    const fetch = async (admin: Admin, index: number) =>
      checked(await admin.ask('OffsetFetch', 7, { groupId: `group-${index}`, topics: null }))
    const remove = async (admin: Admin, index: number) =>
      checked((await admin.ask('DeleteGroups', 2, { groupsNames: [`group-${index}`] })).results[0])
    await run.admin.topic(TOPIC, OFFSETS_PER_GROUP)
    await groupsLoaded(run)
    await run.each('commit', (admin, index) => commit(admin, `group-${index}`, TOPIC, OFFSETS_PER_GROUP), groupCount)
    await run.each('fetch', fetch, groupCount)
    await run.restart(() => groupsLoaded(run))
    await run.each('delete groups', remove, groupCount)
  },
}
