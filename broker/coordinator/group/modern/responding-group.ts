// Attaches a response to the outcome of a request.

import type { Reply } from '../../runtime/reply.ts'
import type { GroupOutcome } from '../model/group-machine.ts'

/** Sends the response when the outcome, or its fallback, is applied. */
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
