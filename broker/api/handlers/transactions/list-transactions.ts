// ListTransactions (66), v0–2. KIP-664, KIP-994 (duration, v1), KIP-1152 (a pattern, v2). Of this broker's own
// partitions.

import { TimeBudget } from '../../../../host/scheduling/coroutines.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { loadRegexEngine, regexMatcher, regexProblem } from '../../../coordinator/group/consumer/regex.ts'
import { TRANSACTION_STATES } from '../../../coordinator/transaction/transaction.ts'
import { handler } from '../handler.ts'

const KNOWN_STATES: ReadonlySet<string> = new Set(TRANSACTION_STATES)

export const listTransactions = handler('ListTransactions', async ({ transactions, host }, request) => {
  const { stateFilters, producerIdFilters, durationFilter, transactionalIdPattern: pattern } = request
  const unknownStateFilters = stateFilters.filter((state) => !KNOWN_STATES.has(state))
  if (pattern !== null) await loadRegexEngine()
  if (pattern !== null && regexProblem(pattern) !== null) {
    return { errorCode: ErrorCode.INVALID_REGULAR_EXPRESSION, unknownStateFilters: [], transactionStates: [] }
  }
  const { errorCode, transactions: listed } = await transactions.list({
    states: new Set(stateFilters),
    producerIds: new Set(producerIdFilters),
    durationMs: Number(durationFilter),
  })
  if (pattern === null || pattern === '') return { errorCode, unknownStateFilters, transactionStates: [...listed] }
  const matches = regexMatcher(pattern)
  const transactionStates: (typeof listed)[number][] = []
  const slices = new TimeBudget(host, 'bulk', 'ListTransactions')
  for (const transaction of listed) {
    // A pattern that is built to be slow takes 0.1 s for a single id.
    if (slices.isOver) await slices.next()
    if (matches(transaction.transactionalId)) transactionStates.push(transaction)
  }
  return { errorCode, unknownStateFilters, transactionStates }
})
