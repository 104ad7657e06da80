// Moves a group's position. Everything before it counts as consumed, everything after it comes again, and the handles
// of the moved partitions become invalid.

import { BROKER } from '../../broker/api/service-port.ts'
import type { TopicImage } from '../../broker/metadata/image.ts'
import { setGroupOffsets } from '../../client/admin/group-offsets.ts'
import { ClientError } from '../../client/errors.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { invalid } from '../errors.ts'
import type { GrantedGroup, QueueGroup } from './access.ts'
import { committedOffsets } from './consumer-groups.ts'
import { type QueueContext, topicImage } from './context.ts'
import { groupLags } from './counters.ts'
import { topicOf } from './definition.ts'
import { kafkaFailure, QueueError } from './errors.ts'
import { groupState } from './inspect/delivery-state.ts'
import { extentOf, offsetsAt } from './offsets.ts'

/** Without `partition` all partitions move. An offset outside the log means its nearest end. */
export type ResetTarget =
  | { readonly partition: number | null; readonly timestamp: number }
  | { readonly partition: number | null; readonly offset: number }
  | { readonly offsetsByPartition: ReadonlyMap<number, number> }

/** Where a reset would move the group in each partition, and its lag before and after. Changes nothing. */
export async function previewReset(context: QueueContext, found: GrantedGroup, target: ResetTarget) {
  const { extent, positions } = await planReset(context, found, target)
  const lags = await groupLags(context, found, extent)
  const moves = positions.map(async ({ partition, offset }) => ({
    partition,
    // The leader's start offset, because the persisted one is an acknowledgement behind.
    offset: Math.max(extent.starts[partition]!, (await groupState(context, found, partition)).startOffset),
    newOffset: Number(offset),
    lag: lags[partition]!,
    newLag: extent.ends[partition]! - Number(offset),
  }))
  const partitions = await Promise.all(moves)
  found.caller.confirm()
  return partitions
}

async function planReset(context: QueueContext, { queue, group }: QueueGroup, target: ResetTarget) {
  await context.access.whenReady(queue, group)
  const topic = topicImage(context, topicOf(queue))
  const indexes = partitionsOf(target, topic)
  if (indexes.some((index) => index >= topic.partitions.length)) {
    throw invalid(`The queue has the partitions 0 to ${topic.partitions.length - 1}.`)
  }
  // The ends are read first, so that a message which arrives during the search by time is not skipped.
  const extent = await extentOf(context, topic)
  const { starts, ends } = extent
  const byTime = 'timestamp' in target ? await offsetsAt(context, topic, target.timestamp) : []
  const wantedIn = (index: number): number => {
    if ('offsetsByPartition' in target) return target.offsetsByPartition.get(index)!
    return 'offset' in target ? target.offset : byTime[index]!
  }
  const positions = indexes.map((index) => {
    const wanted = wantedIn(index)
    const offset = wanted < 0 ? ends[index]! : Math.max(starts[index]!, Math.min(ends[index]!, wanted))
    return { topic: topic.name, partition: index, offset: BigInt(offset) }
  })
  return { extent, positions }
}

function partitionsOf(target: ResetTarget, topic: TopicImage): number[] {
  if ('offsetsByPartition' in target) return [...target.offsetsByPartition.keys()]
  return target.partition === null ? [...topic.partitions.keys()] : [target.partition]
}

export async function reset(context: QueueContext, { caller, queue, group }: GrantedGroup, target: ResetTarget) {
  const { positions } = await planReset(context, { queue, group }, target)
  const type = (await committedOffsets(context, { queue, group })) === null ? 'share' : 'consumer'
  const client = context.localClient.as({ ...BROKER, confirm: () => void caller.confirm() })
  try {
    await setGroupOffsets(client, { id: group.id, type }, positions)
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    if (error.errorCode === ErrorCode.NON_EMPTY_GROUP) throw new QueueError('group-has-members')
    throw kafkaFailure('The position cannot be changed', error.errorCode)
  }
}
