// ConfirmClock, a call inside MilenaCall that clients may make: an operator vouches for the clock of a broker that no
// other node confirms.

import { bool, float64, type Infer, request, response, versions } from '../../schema.ts'
import { MILENA_CALL_KEY } from './milena-call.ts'

export const CONFIRM_CLOCK = 'ConfirmClock'

export const ConfirmClockRequest = request(CONFIRM_CLOCK, MILENA_CALL_KEY, versions(0, 0, { flexible: 0 }), {
  /** The caller's clock, in milliseconds since the Unix epoch. */
  timeMs: float64(),
  validateOnly: bool(),
})

export const ConfirmClockResponse = response(CONFIRM_CLOCK, MILENA_CALL_KEY, versions(0, 0, { flexible: 0 }), {
  /** The clock of the broker's machine. */
  machineMs: float64(),
  /** How late delays and expiry were before the call, for lack of a confirmation. */
  lagMs: float64(),
  /** If this is false, the two clocks differ and nothing has changed. */
  isMatching: bool(),
})
export type ConfirmClockResponse = Infer<typeof ConfirmClockResponse>
