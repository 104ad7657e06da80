// A leader that has been replaced lacks the batches that its successor took, and so sees a gap in a producer's
// sequence. Most producers cannot recover from that error, so only a confirmed leader returns it.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { MAX_CONFIRMATIONS } from '../../replication/leadership-check.ts'
import type { ProducedTopic } from './delayed-produce.ts'
import type { ProduceContext } from './produce.ts'

/** Makes the errors of unconfirmed leaders retriable. Calls `done` at once if nobody has to be asked. */
export function confirmGaps(
  { replicas, leadership }: ProduceContext,
  responses: readonly ProducedTopic[],
  done: () => void,
): void {
  const confirmations: Promise<void>[] = []
  for (const { name, topicId, partitionResponses } of responses) {
    for (const produced of partitionResponses) {
      if (produced.errorCode !== ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER) continue
      const take = (isLeader: boolean): void => {
        if (!isLeader) produced.errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
      }
      const found = replicas.find(name, topicId, produced.index)
      const result = typeof found !== 'number' && confirmations.length < MAX_CONFIRMATIONS && leadership.confirm(found)
      if (typeof result === 'boolean') take(result)
      else confirmations.push(result.then(take))
    }
  }
  if (confirmations.length === 0) done()
  else void Promise.all(confirmations).then(done)
}
