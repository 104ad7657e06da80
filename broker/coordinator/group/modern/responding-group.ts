// What happens because of a request, and the answer to it.

import type { Reply } from '../../runtime/reply.ts'
import type { GroupOutcome } from '../model/group-machine.ts'

/** The answer is given when the outcome is applied, whichever it comes to. */
export function responded<T>(outcome: GroupOutcome, reply: Reply<T>, response: T): GroupOutcome {
  const { otherwise } = outcome
  return {
    ...outcome,
    ...(otherwise !== undefined && { otherwise: () => responded(otherwise(), reply, response) }),
    applied: () => {
      outcome.applied?.()
      reply.send(response)
    },
    refused: (errorCode) => reply.sendError(errorCode),
  }
}
