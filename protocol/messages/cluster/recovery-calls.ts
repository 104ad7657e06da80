// The calls inside MilenaCall with which an operator recovers partitions. Kafka's protocol has no requests for them.
//
// A broker that knows a call reports every refusal in the call's own response. An error in MilenaCall itself therefore
// means an earlier release, which takes an unknown call for one between brokers and denies it.

import type { Fields } from '../../field.ts'
import {
  array,
  bool,
  bytes,
  float64,
  type Infer,
  int16,
  int32,
  type Message,
  request,
  response,
  string,
  versions,
} from '../../schema.ts'
import { MILENA_CALL_KEY } from './milena-call.ts'

const V0 = versions(0, 0, { flexible: 0 })

/** The body of every response. `result` is the call's encoded result, or empty after an error. */
export const RecoveryReply = response('RecoveryReply', MILENA_CALL_KEY, V0, {
  errorCode: int16(),
  errorMessage: string({ nullable: true }),
  result: bytes(),
})

export interface RecoveryCall<Request extends Fields, Result extends Fields> {
  readonly name: string
  readonly request: Message<Request>
  readonly result: Message<Result>
}

export type RequestOfCall<Call extends { request: Message<Fields> }> = Infer<Call['request']>
export type ResultOfCall<Call extends { result: Message<Fields> }> = Infer<Call['result']>

export function call<Request extends Fields, Result extends Fields>(
  name: string,
  asked: Request,
  result: Result,
): RecoveryCall<Request, Result> {
  return {
    name,
    request: request(name, MILENA_CALL_KEY, V0, asked),
    result: response(name, MILENA_CALL_KEY, V0, result),
  }
}

const partition = { topic: string(), partition: int32() }

/** What keeps the broker from serving the partitions that it is elected to lead. */
export const DescribeWaits = call(
  'DescribeWaits',
  {},
  {
    /** As in broker/replication/leader-recovery.ts. `leftMs` is Infinity if no timer ends the wait. */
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
