// DescribeTransactions (65), v0. KIP-664.

import { mapDistinct } from '../../../../host/scheduling/in-windows.ts'
import { handler } from '../handler.ts'

export const describeTransactions = handler('DescribeTransactions', async ({ transactions }, { transactionalIds }) => ({
  transactionStates: await mapDistinct(transactionalIds, (transactionalId) => transactions.describe(transactionalId)),
}))
