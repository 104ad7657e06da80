// Where a scan stands. The client holds it, so a scan can go on at any node and needs no cleanup. It grants nothing:
// each step is authorized again.
//
//   newest~TOPIC_ID~partition:low:high:window:head~partition:…

import { invalid } from '../errors.ts'

export type Order = 'newest' | 'oldest'

/** The offsets of a partition that are left to scan: from `low` up to, but without, `high`. */
export interface Range {
  readonly partition: number
  low: bigint
  high: bigint
  /** How many offsets the next read takes when the scan goes backwards. */
  window: number
  /** The timestamp at which this partition continues; null until it has been read. */
  head: number | null
}

export interface Cursor {
  readonly order: Order
  readonly topicId: string
  readonly ranges: readonly Range[]
}

const RANGE = /^(\d{1,9}):(\d{1,18}):(\d{1,18}):([1-9]\d{0,8}):(-?\d{1,20})?$/

export function formatCursor({ order, topicId, ranges }: Cursor): string {
  const parts = ranges.map(({ partition, low, high, window, head }) => [partition, low, high, window, head].join(':'))
  return [order, topicId, ...parts].join('~')
}

/** Throws CommonError. */
export function parseCursor(text: string, topic: { readonly id: string; readonly partitionCount: number }): Cursor {
  const malformed = () => invalid('The cursor is not one that a scan has returned.')
  const [order, topicId, ...parts] = text.split('~')
  if ((order !== 'newest' && order !== 'oldest') || topicId === undefined) throw malformed()
  if (topicId !== topic.id) throw invalid('The cursor is for another topic, or the topic has been created again.')
  const ranges = parts.map((part): Range => {
    const [, partition, low, high, window, head] = RANGE.exec(part) ?? []
    if (low === undefined || high === undefined || Number(partition) >= topic.partitionCount) throw malformed()
    if (BigInt(low) > BigInt(high)) throw malformed()
    const numbers = { partition: Number(partition), window: Number(window), head: head ? Number(head) : null }
    return { ...numbers, low: BigInt(low), high: BigInt(high) }
  })
  if (new Set(ranges.map(({ partition }) => partition)).size < ranges.length) throw malformed()
  return { order, topicId, ranges }
}
