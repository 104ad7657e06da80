// The calls with which an operator recovers partitions.

import { array, bool, bytes, float64, int32, string } from '../../schema.ts'
import { call } from './operator-call.ts'

const partition = { topic: string(), partition: int32() }

/** What keeps the broker from serving the partitions that it is elected to lead, or whose logs are `missing`. */
export const DescribeWaits = call(
  'DescribeWaits',
  {},
  {
    /** As in broker/replication/elections/leader-recovery.ts. `leftMs` is Infinity if no timer ends the wait. */
    waits: array({
      ...partition,
      awaited: array(int32()),
      reason: string(),
      leftMs: float64(),
      knownEndOffset: float64(),
    }),
    /** For each damaged log, the first offset that cannot be read, and the one from which all can be read again. */
    damage: array({ ...partition, offset: float64(), nextOffset: float64(), canTrim: bool() }),
  },
)

/** The result leaves out the partitions of which the broker has no readable log. */
export const DescribeReplicas = call(
  'DescribeReplicas',
  { partitions: array(partition) },
  {
    replicas: array({ ...partition, lastEpoch: int32(), endOffset: float64(), highWatermark: float64() }),
  },
)

/** A wait is ended only if it is for none but the brokers in `without`, whose loss the operator has accepted. */
export const EndWaits = call('EndWaits', { partitions: array({ ...partition, without: array(int32()) }) }, {})

export const ListSetAside = call(
  'ListSetAside',
  {},
  {
    entries: array({
      id: string(),
      ...partition,
      fromOffset: float64(),
      endOffset: float64(),
      highWatermark: float64(),
      reason: string(),
      createdAtMs: float64(),
      expiresAtMs: float64(),
      size: float64(),
    }),
  },
)

/** `position` is 0 at first, and then the last `nextPosition`, until that reaches the entry's size. */
export const ReadSetAside = call(
  'ReadSetAside',
  { id: string(), position: float64() },
  {
    /** Whole batches, decrypted. */
    batches: bytes(),
    /** The number of damaged bytes that were skipped behind the batches. */
    damagedSize: float64(),
    nextPosition: float64(),
  },
)

export const DeleteSetAside = call('DeleteSetAside', { id: string() }, {})

/** For the leader. It changes nothing unless `acceptedPlan` is the `plan` of an earlier result that still holds. */
export const DropDamage = call(
  'DropDamage',
  { ...partition, acceptedPlan: string({ nullable: true }) },
  {
    ranges: array({
      offset: float64(),
      nextOffset: float64(),
      /** The replica from which the records are taken, or -1 if they are lost. */
      sourceId: int32(),
      /** These two have the first offset of each transaction whose marker may be lost in the range. */
      aborted: array(float64()),
      undecided: array(float64()),
    }),
    /** The replicas that are down, and may have the records. */
    absent: array(int32()),
    plan: string(),
  },
)
