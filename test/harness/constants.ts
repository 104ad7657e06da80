// Changes the constants of all brokers in this process, until the end of the block:
//
//   using _ = withConstants({ repairBytesPerSecond: 1024 })

import { CONSTANTS } from '../../broker/config/constants.ts'

export function withConstants(values: Partial<typeof CONSTANTS>): Disposable {
  const before = { ...CONSTANTS }
  Object.assign(CONSTANTS, values)
  return { [Symbol.dispose]: () => void Object.assign(CONSTANTS, before) }
}

/** The scrub then waits for half of milena.scrub.period.ms, which is days unless a test sets it. */
export const LATE_SCRUB = { scrubStartDelayMs: Number.POSITIVE_INFINITY }
