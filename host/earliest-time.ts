// The time for decisions that cannot be undone.

import type { Clock } from './host.ts'

/**
 * A time that has certainly come, in milliseconds since the Unix epoch. Whatever deletes or releases something compares
 * with this; whatever stamps something uses `clock.now()`, which is never earlier.
 */
export function earliestTime(clock: Clock): number {
  return clock.earliest?.() ?? clock.now()
}
