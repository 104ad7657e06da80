// A leader that has been replaced lacks the batches that its successor took, and so sees a gap in a producer's
// sequence. Most producers cannot recover from that error, so only a confirmed leader returns it.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { UnconfirmedResult } from '../../replication/leader/leadership-check.ts'
import type { ProducedTopic } from './delayed-produce.ts'
import type { ProduceContext } from './produce.ts'

/** Makes the errors of unconfirmed leaders retriable. Calls `done` at once if nobody has to be asked. */
export function confirmGaps(
  { replicas, leadership }: ProduceContext,
  responses: readonly ProducedTopic[],
  done: () => void,
): void {
  const gaps: UnconfirmedResult[] = []
  for (const { name, topicId, partitionResponses } of responses) {
    for (const produced of partitionResponses) {
      if (produced.errorCode !== ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER) continue
      const found = replicas.find(name, topicId, produced.index)
      gaps.push([produced, typeof found === 'number' ? null : found])
    }
  }
  const confirming = leadership.confirmEach(gaps)
  if (confirming === null) done()
  else void confirming.then(done)
}
