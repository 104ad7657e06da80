// The delay of a message that is being sent: its limit, and the header that carries it to the inlet.

import type { ServicePort } from '../../broker/api/service-port.ts'
import { DELAY_HEADER, DELIVER_AT_HEADER } from '../../protocol/records/queue-headers.ts'
import { invalid } from '../errors.ts'
import { textHeader } from './message-format.ts'

/** At most one of the two is given. */
export interface Delay {
  readonly delayMs?: number | undefined
  /** In epoch milliseconds. */
  readonly dueAtMs?: number | undefined
}

/** The inlet checks this too, but only after other messages of the request may have been stored. */
export function checkDelay({ config, host }: ServicePort, { delayMs = 0, dueAtMs }: Delay): void {
  const { maxMs, refusal } = config.delayLimit
  const waitMs = dueAtMs === undefined ? delayMs : dueAtMs - host.clock.now()
  if (waitMs > maxMs) throw invalid(`The message cannot be sent: ${refusal}.`)
}

/**
 * null if the message does not go to the inlet. One whose time has passed still does: a repeated request is recognized
 * only if its messages take the same way, and the time may pass between two attempts.
 */
export function delayHeaderOf({ delayMs = 0, dueAtMs }: Delay) {
  if (dueAtMs !== undefined) return textHeader(DELIVER_AT_HEADER, `${dueAtMs}`)
  return delayMs === 0 ? null : textHeader(DELAY_HEADER, `${delayMs}`)
}
