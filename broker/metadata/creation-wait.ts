// FindCoordinator and Metadata wait for a topic that they cause to be created, which takes milliseconds. A client that
// gets an error instead retries after 100 to 300 ms, or fails.

import type { Timers } from '../../host/host.ts'
import { within } from '../../host/scheduling/sleep.ts'

/** The connection's other requests wait as well. */
const MAX_WAIT_MS = 500

/** `creation` is never rejected. Resolves when it is over, or has taken too long to wait for. */
export function createdOrLate(timers: Timers, creation: Promise<void>): Promise<void> {
  return within(timers, MAX_WAIT_MS, creation, undefined)
}
