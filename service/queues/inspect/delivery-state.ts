// What a group has done with each offset of a partition. Reading it locks nothing and counts no delivery.

import type { InFlight, RunQuery, Subscription } from '../../../broker/delivery/sessionless/calls.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { firstEndingFrom } from '../../../protocol/offset-ranges.ts'
import { isKafkaMode } from '../../../protocol/queue-settings.ts'
import { LABEL_HEADER, ONLY_GROUP_HEADER } from '../../../protocol/records/queue-headers.ts'
import { ACKNOWLEDGED, ACQUIRED, ARCHIVING, AVAILABLE } from '../../../protocol/share-record-state.ts'
import type { QueueGroup } from '../access.ts'
import { committedOffsets } from '../consumer-groups.ts'
import type { QueueContext, QueueNode } from '../context.ts'
import type { Group } from '../definition.ts'
import { messagesOf } from '../delivery.ts'
import { kafkaFailure } from '../errors.ts'
import { type MessageRecord, shortText } from '../message-format.ts'

export type DeliveryState = Omit<InFlight, 'errorCode'>

/** `completed`: the state does not say how. `becoming-dead-letter` also covers a message that is being moved. */
export interface Delivery {
  readonly state: 'waiting' | 'locked' | 'becoming-dead-letter' | 'acknowledged' | 'completed'
  readonly run?: DeliveryState['runs'][number]
}

/** Throws ServiceError. */
export async function shareState(
  { services }: QueueNode,
  of: Subscription,
  index: number,
  query?: RunQuery,
): Promise<DeliveryState> {
  const state = await services.sessionless.describe(of, index, query)
  if (state.errorCode !== ErrorCode.NONE) throw kafkaFailure('The delivery state cannot be read', state.errorCode)
  return state
}

/** Throws ServiceError. */
export async function groupState(
  context: QueueContext,
  target: QueueGroup,
  index: number,
  query?: RunQuery,
): Promise<DeliveryState> {
  const position = await barePosition(context, target, index)
  return position === null ? shareState(context, messagesOf(context, target), index, query) : atPosition(position)
}

/** Consumer groups, broadcast groups and unused groups have only a position. null for others. Throws ServiceError. */
export async function barePosition(context: QueueContext, target: QueueGroup, index: number): Promise<number | null> {
  const { queue, group } = target
  const committed = await committedOffsets(context, target)
  if (committed !== null) return committed[index] ?? 0
  if (!group.isBroadcast && !(isKafkaMode(queue.mode) && group.labelRule === null)) return null
  const summary = await context.services.shareState.summarise({ ...messagesOf(context, target), partition: index })
  if (summary.errorCode !== ErrorCode.NONE) throw kafkaFailure('The position cannot be read', summary.errorCode)
  return group.isBroadcast || isUnused(summary) ? summary.startOffset : null
}

/** Whether a summary is that of a group which has no delivery state. */
export const isUnused = ({ stateEpoch, startOffset }: { stateEpoch: number; startOffset: number }): boolean =>
  stateEpoch <= 0 && startOffset < 0

/** The query that is enough for `deliveryOf` at one offset. */
export const runAt = (offset: number): RunQuery => ({ firstOffset: offset, maxRuns: 1, listed: '' })

function atPosition(position: number): DeliveryState {
  const offset = Math.max(0, position)
  return { startOffset: offset, nextOffset: offset, runs: [], removals: null, hasResults: false, progress: '' }
}

export function deliveryOf({ startOffset, nextOffset, runs }: DeliveryState, offset: number): Delivery {
  if (offset >= nextOffset) return { state: 'waiting' }
  const run = offset < startOffset ? undefined : runFrom(runs, offset)
  if (run === undefined || run.firstOffset > offset) return { state: 'completed' }
  if (run.state === AVAILABLE) return { state: 'waiting', run }
  if (run.state === ACQUIRED) return { state: 'locked', run }
  if (run.state === ARCHIVING) return { state: 'becoming-dead-letter', run }
  // Completed neighbours are merged into one run, so its delivery count is not that of any one message.
  return { state: run.state === ACKNOWLEDGED ? 'acknowledged' : 'completed' }
}

/** The first run that ends at or after the offset. A search asks for each message, among up to 500,000 runs. */
function runFrom(runs: DeliveryState['runs'], offset: number): Delivery['run'] {
  return runs[firstEndingFrom(runs, offset, ({ lastOffset }) => lastOffset)]
}

export const isOpen = ({ state }: Delivery): boolean => state === 'waiting' || state === 'locked'

/** Why the group skips a record; null if it gets it. The rule is that of share/selection.ts. */
export function skipReason({ id, labelRule }: Group, { headers }: MessageRecord): 'other group' | 'labels' | null {
  const valuesOf = (name: string) =>
    headers.flatMap(({ key, value }) => (key === name && value !== null ? shortText(value) : []))
  if (valuesOf(ONLY_GROUP_HEADER).some((groupId) => groupId !== id)) return 'other group'
  if (labelRule === null || labelRule.labels.length === 0) return null
  const labels = valuesOf(LABEL_HEADER)
  const found = labelRule.labels.filter((label) => labels.includes(label)).length
  return found >= (labelRule.match === 'and' ? labelRule.labels.length : 1) ? null : 'labels'
}
