// The operator's call that says why a broker's replicas of a topic keep records beyond the topic's settings.

import { array, float64, int32, string } from '../../schema.ts'
import { call } from './operator-call.ts'

/** For each reason, the event that ends the hold. The texts follow the word "until". */
export const HOLD_REASONS = {
  restore: 'you run milena backups confirm',
  alone: 'more nodes have started, or you run milena metadata confirm',
  mirror: "the mirror's source deletes the records",
  upload: 'the records are in the bucket and in a restore point',
  backup: 'a restore point is uploaded',
  'dead-letters': 'the waiting dead letters are known and written',
  queue: "the queue's groups have finished the messages, or have counted them as expired",
  view: 'the views of the topic have copied the records',
  transaction: 'an open transaction ends',
  move: 'the replica has moved to another disk',
  replica: 'all replicas have the tombstones',
  repair: 'another replica has copied the log',
  coordinator: 'a coordinator has loaded the log',
} as const

export type HoldReason = keyof typeof HOLD_REASONS

/** A later release may give other reasons. */
export const DescribeHolds = call(
  'DescribeHolds',
  { topic: string() },
  {
    holds: array({ partition: int32(), reason: string(), fromOffset: float64() }),
    /** What suspends the topic's settings, or without a topic the cluster's deletions. */
    suspendedBy: string({ tag: 0, default: '' }),
  },
)
