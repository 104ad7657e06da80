// What the conversion of message formats needs from the rest of the broker.

import type { Host } from '../../../host/host.ts'
import type { MemoryBudget } from '../../network/memory-budget.ts'
import type { FetchService } from '../fetch/fetch-service.ts'

export interface ConverterParts {
  readonly host: Host
  readonly fetches: FetchService
  readonly responseMemory: MemoryBudget
  /** The numbers of converted records. */
  readonly counts: { produceConversions: number; fetchConversions: number }
}
