// The scenarios of the group coordinator: a member's offsets, and the start offset of a share group.

import { strict as assert } from 'node:assert'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { GROUP_TOPIC, SHARE_TOPIC } from '../../../protocol/internal-topics.ts'
import type { Scenario, Trial } from './every-message.ts'
import { isSuccess, OLD_LEADER, type ScriptedCluster } from './scripted-cluster.ts'

const TOPIC = 'events'
const groupId = 'readers'
/** A process that joins with this id fences the one before it. */
const groupInstanceId = 'reader'

export const GROUP_SCENARIOS: Scenario[] = [
  { name: 'offsets', prepare: prepareOffsets },
  { name: 'shareOffsets/group', prepare: (cluster) => prepareShareOffsets(cluster, GROUP_TOPIC) },
  { name: 'shareOffsets/state', prepare: (cluster) => prepareShareOffsets(cluster, SHARE_TOPIC) },
]

/** Resolves to a group's committed offset, or to null if the node does not tell. */
export async function fetchOffset(cluster: ScriptedCluster, from: number | string, topic: string) {
  const request = { groupId, topics: [{ name: topic, partitionIndexes: [0] }], requireStable: true }
  const response = await cluster.ask(from, 'OffsetFetch', 7, request)
  const fetched = response?.topics[0]?.partitions[0]
  return isSuccess(response?.errorCode || fetched?.errorCode) ? { offset: Number(fetched!.committedOffset) } : null
}

/** No node reports an offset below a confirmed one, and a member commits nothing once its successor has joined. */
async function prepareOffsets(cluster: ScriptedCluster): Promise<Trial> {
  let [sentOffset, confirmedOffset] = [0, 0]

  async function join() {
    const protocols = [{ name: 'range', metadata: new Uint8Array() }]
    const timeouts = { sessionTimeoutMs: 600_000, rebalanceTimeoutMs: 1000 }
    const request = { groupId, groupInstanceId, memberId: '', protocolType: 'test', protocols, ...timeouts }
    const joined = await cluster.ask(GROUP_TOPIC, 'JoinGroup', 5, request)
    if (!isSuccess(joined?.errorCode)) return null
    const { memberId, generationId } = joined!
    const member = { groupId, groupInstanceId, memberId, generationId }
    const assignments = [{ memberId, assignment: new Uint8Array() }]
    const synced = await cluster.ask(GROUP_TOPIC, 'SyncGroup', 3, { ...member, assignments })
    return isSuccess(synced?.errorCode) ? member : null
  }

  /** Resolves to false if the commit has to be repeated. */
  async function commit(to: number | string, committer: typeof member): Promise<boolean> {
    const [offset, isReplaced] = [++sentOffset, committer !== member]
    const topics = [
      { name: TOPIC, partitions: [{ partitionIndex: 0, committedOffset: BigInt(offset), committedMetadata: null }] },
    ]
    const request = { ...committer, generationIdOrMemberEpoch: committer.generationId, topics }
    const errorCode = (await cluster.ask(to, 'OffsetCommit', 8, request))?.topics[0]?.partitions[0]?.errorCode
    if (errorCode === ErrorCode.FENCED_INSTANCE_ID && committer === first) return true
    if (!isSuccess(errorCode)) return false
    assert.ok(!isReplaced, 'a replaced member cannot commit')
    confirmedOffset = Math.max(confirmedOffset, offset)
    return true
  }

  async function fetch(from: number | string): Promise<boolean> {
    const floor = confirmedOffset
    const fetched = await fetchOffset(cluster, from, TOPIC)
    if (fetched !== null) assert.ok(fetched.offset >= floor, `the offset ${fetched.offset} is below ${floor}`)
    return fetched !== null
  }

  async function commitAndFetch(committer: typeof member): Promise<void> {
    await cluster.until('a commit ends', () => commit(GROUP_TOPIC, committer))
    await cluster.until('the offset is fetched', () => fetch(GROUP_TOPIC))
  }

  cluster.subject = GROUP_TOPIC
  await cluster.runUntilSettled(cluster.createTopics([TOPIC, GROUP_TOPIC]))
  const first = await cluster.runUntilSettled(cluster.until('a member joins', join))
  let member = first
  await cluster.runUntilSettled(commitAndFetch(first))
  return {
    operate: () => commitAndFetch(first),
    async work(deliver) {
      member = await cluster.until('a member joins', join)
      await commitAndFetch(member)
      await Promise.all([deliver(), commitAndFetch(member)])
    },
    async probe() {
      // The fetch comes first, because it would wait behind a commit that cannot be replicated.
      await fetch(OLD_LEADER)
      if (member !== first) await commit(OLD_LEADER, first)
    },
    check: () => commitAndFetch(member),
  }
}

/** The group's coordinator sets and deletes the delivery state. A late request of it undoes no later reset. */
async function prepareShareOffsets(cluster: ScriptedCluster, subject: string): Promise<Trial> {
  let startOffset = 0
  let operation: Promise<unknown> = Promise.resolve()

  async function reset(): Promise<boolean> {
    const topics = [{ topicName: TOPIC, partitions: [{ partitionIndex: 0, startOffset: BigInt(++startOffset) }] }]
    const response = await cluster.ask(GROUP_TOPIC, 'AlterShareGroupOffsets', 0, { groupId, topics })
    return isSuccess(response?.errorCode || response?.responses[0]?.partitions[0]?.errorCode)
  }

  async function resetAndDelete(): Promise<void> {
    if (!(await reset())) return
    const request = { groupId, topics: [{ topicName: TOPIC }] }
    const response = await cluster.ask(GROUP_TOPIC, 'DeleteShareGroupOffsets', 0, request)
    isSuccess(response?.errorCode || response?.responses[0]?.errorCode)
  }

  async function describe(): Promise<boolean> {
    const groups = [{ groupId, topics: [{ topicName: TOPIC, partitions: [0] }] }]
    const group = (await cluster.ask(GROUP_TOPIC, 'DescribeShareGroupOffsets', 0, { groups }))?.groups[0]
    const described = group?.topics[0]?.partitions[0]
    if (!isSuccess(group?.errorCode || described?.errorCode)) return false
    assert.equal(Number(described!.startOffset), startOffset, 'the group has the offset of its last reset')
    return true
  }

  const check = async () => void (await cluster.until('the offset is described', describe))
  cluster.subject = subject
  await cluster.runUntilSettled(cluster.createTopics([TOPIC, GROUP_TOPIC, SHARE_TOPIC]))
  await cluster.runUntilSettled(cluster.until('the group is reset', reset))
  return {
    operate: () => (operation = resetAndDelete()),
    async work(deliver) {
      await operation
      await cluster.until('the group is reset', reset)
      await deliver()
      await check()
    },
    check,
  }
}
