// Either end of partitions, wherever they are led: the lag of a group is computed by its coordinator.

import type { Host } from '../../../host/host.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { PeerRouter } from '../../network/peers/router.ts'
import type { ReplicaManager } from '../replica-manager.ts'

const CONSUMER = -1
const TIMESTAMPS = { start: -2n, end: -1n }
/** A scrape of the metrics waits for it. */
const TIMEOUT_MS = 2000
/** A request and its response are each encoded and decoded in one turn. */
const PARTITIONS_PER_REQUEST = 1000

export interface TopicPartition {
  readonly topic: string
  readonly index: number
}

/** undefined: the partition has no leader, or the leader did not respond. */
export type EndOffsetOf = (topic: string, index: number) => number | undefined

interface Parts {
  readonly host: Pick<Host, 'timers'>
  readonly router: PeerRouter
  readonly replicas: Pick<ReplicaManager, 'partition'>
}

/** Asks each other leader with ListOffsets. Partitions that are led here are looked up on use. */
export async function fetchEndOffsets(
  { host, router, replicas }: Parts,
  partitions: Iterable<TopicPartition>,
  side: keyof typeof TIMESTAMPS = 'end',
): Promise<EndOffsetOf> {
  const budget = new TimeBudget(host, 'bulk', 'end offsets')
  const wanted = new Map<number, TopicPartition[]>()
  const remote = new Map<string, number | undefined>()
  await budget.forEach(partitions, (partition) => {
    const leaderId = router.leaderOf(partition.topic, partition.index)
    const key = `${partition.topic}-${partition.index}`
    if (leaderId === router.nodeId || remote.has(key)) return
    remote.set(key, undefined)
    wanted.getOrInsertComputed(leaderId, () => []).push(partition)
  })
  const ask = (leaderId: number, asked: readonly TopicPartition[]) =>
    router.toBroker<'ListOffsets', boolean>(leaderId, {
      api: 'ListOffsets',
      mayBeRelayed: true,
      timeoutMs: TIMEOUT_MS,
      local: () => false,
      request: () => ({
        replicaId: CONSUMER,
        timeoutMs: TIMEOUT_MS,
        topics: Array.from(
          Map.groupBy(asked, ({ topic }) => topic),
          ([name, own]) => ({
            name,
            partitions: own.map(({ index }) => ({ partitionIndex: index, timestamp: TIMESTAMPS[side] })),
          }),
        ),
      }),
      result: (response) => {
        for (const { name, partitions } of response.topics) {
          for (const { partitionIndex, errorCode, offset } of partitions) {
            if (errorCode === ErrorCode.NONE) remote.set(`${name}-${partitionIndex}`, Number(offset))
          }
        }
        return true
      },
      unavailable: () => false,
    })
  const requests = Array.from(wanted, async ([leaderId, left]) => {
    for (let responds = true; responds && left.length > 0;) {
      if (budget.isOver) await budget.next()
      responds = await ask(leaderId, left.splice(0, PARTITIONS_PER_REQUEST))
    }
  })
  await Promise.all(requests)
  return (topic, index) => {
    const partition = replicas.partition(topic, index)
    if (!partition?.isLeader) return remote.get(`${topic}-${index}`)
    return side === 'end' ? partition.highWatermark : partition.log.earliestOffset
  }
}
