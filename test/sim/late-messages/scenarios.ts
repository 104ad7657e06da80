// All scenarios of every-message.ts.

import { CATALOG_SCENARIOS } from './catalog.ts'
import { GROUP_SCENARIOS } from './groups.ts'
import { QUEUE_SCENARIOS } from './queues.ts'
import { RECORD_SCENARIOS } from './records.ts'
import { TRANSACTION_SCENARIOS } from './transactions.ts'

export const SCENARIOS = [
  ...RECORD_SCENARIOS,
  ...GROUP_SCENARIOS,
  ...TRANSACTION_SCENARIOS,
  ...QUEUE_SCENARIOS,
  ...CATALOG_SCENARIOS,
]
