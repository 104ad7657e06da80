// The call by which an elected replica, or the controller, learns where the logs of a partition's replicas end.
// replication/elections/log-ends.ts serves it.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { NO_LEADER_EPOCH } from '../../../protocol/records/layout.ts'
import { array, bool, float64, int16, int32, uuid, versions } from '../../../protocol/schema.ts'
import { type Body, type PrivateCalls, privateCall } from './private-calls.ts'

/** Old messages have NO_LEADER_EPOCH, and precede all epochs. In calls -1 means "none", so this stands for it. */
const BEFORE_EPOCHS = -2

export const epochOnWire = (epoch: number): number => (epoch === NO_LEADER_EPOCH ? BEFORE_EPOCHS : epoch)
export const endsBeforeEpochs = ({ lastEpoch }: LogEnd): boolean => lastEpoch === BEFORE_EPOCHS

/** Where a log ends. `lastEpoch` is the leader epoch of its last record, BEFORE_EPOCHS, or -1 if the log is empty. */
export interface LogEnd {
  readonly lastEpoch: number
  readonly endOffset: number
}

/** Positive if the left log is the later one. A log whose records have all been deleted has only its offset. */
export function compareEnds(left: LogEnd, right: LogEnd): number {
  const byEpoch = left.lastEpoch === -1 || right.lastEpoch === -1 ? 0 : left.lastEpoch - right.lastEpoch
  return byEpoch || left.endOffset - right.endOffset
}

const MAX_LOGS_PER_CALL = 2000
const TIMEOUT_MS = 2000

/** A partition, and where the asking replica's log ends. */
export const LOG_POSITION = { topicId: uuid(), index: int32(), lastEpoch: int32(), endOffset: float64() }

const DESCRIBED = {
  errorCode: int16(),
  lastEpoch: int32(),
  endOffset: float64(),
  highWatermark: float64(),
  isSuperset: bool(),
  hasLoss: bool(),
  /** It was written under metadata that a recovery has not taken, and is emptied if another replica is elected. */
  isDistrusted: bool({ tag: 0 }),
}

/** The response has the partitions in the order of the request. */
export const DescribeLogEnds = privateCall(
  'DescribeLogEnds',
  versions(0, 0, { flexible: 0 }),
  { logs: array(LOG_POSITION) },
  { logs: array(DESCRIBED) },
)

/** `silent`: the broker does not respond, or cannot read that log. */
export type Described = (Body<typeof DESCRIBED> & { readonly brokerId: number }) | 'silent'

/** Resolves to one result for each position. */
export async function describeLogEnds(calls: PrivateCalls, brokerId: number, positions: Body<typeof LOG_POSITION>[]) {
  const results: Described[] = positions.map(() => 'silent')
  for (let first = 0; first < positions.length; first += MAX_LOGS_PER_CALL) {
    const logs = positions.slice(first, first + MAX_LOGS_PER_CALL)
    const response = await calls.toBroker(brokerId, DescribeLogEnds, { logs }, TIMEOUT_MS)
    if (response === null) break
    for (const [place, log] of response.logs.entries()) {
      if (log.errorCode === ErrorCode.NONE) results[first + place] = { ...log, brokerId }
    }
  }
  return results
}
