// The member id of a lock: random, so that each call's locks are its own, and followed by the name of its holder, so
// that the locks themselves say who has them. The id is stored with the lock, so every leader reads the same from it.

import type { Random } from '../../../host/host.ts'
import { randomUuid } from '../../../host/random/random-uuid.ts'

const SEPARATOR = ' by '
/** No UUID begins with it. */
const KEEPS_EXPIRED_LAST_ATTEMPT = '+'
/** Every handle contains the member id. */
const MAX_HOLDER_LENGTH = 80

export function newMemberId(random: Random, holder: string, keepsExpiredLastAttempt = false): string {
  const id = (keepsExpiredLastAttempt ? KEEPS_EXPIRED_LAST_ATTEMPT : '') + randomUuid(random)
  return holder === '' ? id : `${id}${SEPARATOR}${holder.slice(0, MAX_HOLDER_LENGTH).toWellFormed()}`
}

/** null for a lock without a named holder, and for the members of Kafka's share groups. */
export function holderOf(memberId: string): string | null {
  const at = memberId.indexOf(SEPARATOR)
  return at < 0 ? null : memberId.slice(at + SEPARATOR.length)
}

/** Whether the holder is a client of the service, whose job goes on. A node's own tasks have no name. */
export const outlivesLeader = (memberId: string): boolean => memberId.includes(SEPARATOR)

/** See ReceiveOptions. */
export const keepsExpiredLastAttempt = (memberId: string): boolean => memberId.startsWith(KEEPS_EXPIRED_LAST_ATTEMPT)
