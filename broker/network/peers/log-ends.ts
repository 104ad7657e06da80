// The call by which an elected replica, or the controller, learns where the logs of a partition's replicas end.
// replication/log-ends.ts serves it.

import { array, bool, float64, int16, int32, uuid, versions } from '../../../protocol/schema.ts'
import { privateCall } from './private-calls.ts'

/** Where a log ends. `lastEpoch` is the leader epoch of its last record, or -1 if it has none. */
export interface LogEnd {
  readonly lastEpoch: number
  readonly endOffset: number
}

/** Positive if the left log is the later one. A log whose records have all been deleted has only its offset. */
export function compareEnds(left: LogEnd, right: LogEnd): number {
  const byEpoch = left.lastEpoch < 0 || right.lastEpoch < 0 ? 0 : left.lastEpoch - right.lastEpoch
  return byEpoch || left.endOffset - right.endOffset
}

export const MAX_LOGS_PER_CALL = 2000
export const DESCRIBE_TIMEOUT_MS = 2000

/** A partition, and where the asking replica's log ends. */
export const LOG_POSITION = { topicId: uuid(), index: int32(), lastEpoch: int32(), endOffset: float64() }

const DESCRIBED = {
  errorCode: int16(),
  lastEpoch: int32(),
  endOffset: float64(),
  highWatermark: float64(),
  isSuperset: bool(),
  hasLoss: bool(),
}

/** The response has the partitions in the order of the request. */
export const DescribeLogEnds = privateCall(
  'DescribeLogEnds',
  versions(0, 0, { flexible: 0 }),
  { logs: array(LOG_POSITION) },
  { logs: array(DESCRIBED) },
)
