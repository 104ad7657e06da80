// Offset commits. Each goes to a group of its own, so that a later commit cannot hide the loss of an earlier one.

import { strict as assert } from 'node:assert'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { LastingClient } from '../lasting-client.ts'
import { connectTo, type Requester } from '../routing-client.ts'
import { clientSetting, createTopics, type Stage, type Workload } from './workload.ts'

const TOPIC = 'consumed'

const RETRIABLE: ReadonlySet<number> = new Set([
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.REQUEST_TIMED_OUT,
])

const groupOf = (offset: number) => `group${offset}`

class Committer extends LastingClient {
  readonly acknowledged: number[] = []
  #nextOffset = 0

  protected onConnected(client: Requester): void {
    if (this.isStopped) return
    const offset = this.#nextOffset++
    const partitions = [{ partitionIndex: 0, committedOffset: BigInt(offset), committedMetadata: null }]
    const member = { groupId: groupOf(offset), generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null }
    this.ask(client, 'OffsetCommit', 8, { ...member, topics: [{ name: TOPIC, partitions }] }, (response) => {
      const errorCode = response?.topics[0]?.partitions[0]?.errorCode
      if (errorCode === ErrorCode.NONE) {
        this.acknowledged.push(offset)
        return this.later(() => this.onConnected(client))
      }
      assert.ok(errorCode === undefined || RETRIABLE.has(errorCode), `OffsetCommit fails with ${errorCode}`)
      this.reconnect(client)
    })
  }
}

export async function startOffsets(stage: Stage): Promise<Workload> {
  const { cluster } = stage
  await createTopics(stage, { [TOPIC]: 1, __consumer_offsets: 1 })
  const committer = new Committer(clientSetting(stage, 'committer'))
  committer.start()
  let stored: number[] = []
  return {
    check() {
      if (committer.fault !== null) throw committer.fault
    },
    async drain() {
      const { length } = committer.acknowledged
      await cluster.runUntil(() => committer.fault !== null || committer.acknowledged.length > length)
      committer.stop()
      stored = await cluster.runUntilSettled(fetchOffsets(stage, committer.acknowledged))
    },
    verify() {
      assert.deepEqual(stored, committer.acknowledged, 'every acknowledged offset commit is kept')
      return { commits: stored.length }
    },
  }
}

async function fetchOffsets({ cluster, pace }: Stage, committed: readonly number[]): Promise<number[]> {
  const topics = [{ name: TOPIC, partitionIndexes: [0] }]
  const request = { groups: committed.map((offset) => ({ groupId: groupOf(offset), topics })), requireStable: false }
  for (;;) {
    const client = await connectTo(cluster.clientHost, cluster.bootstrap, 'verifier')
    const groups = (await client.send('OffsetFetch', 8, request))?.groups
    client.close()
    if (groups?.every(({ errorCode }) => errorCode === ErrorCode.NONE)) {
      const byId = new Map(groups.map(({ groupId, topics }) => [groupId, topics[0]?.partitions[0]?.committedOffset]))
      return committed.map((offset) => Number(byId.get(groupOf(offset))))
    }
    await new Promise<void>((resolve) => pace.later(resolve))
  }
}
