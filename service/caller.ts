// The user on whose behalf the service acts, whichever API the request came through.

import type { Requester } from '../broker/api/service-port.ts'
import { CommonError } from './errors.ts'

/** Each role includes those before it. `admin` exists only for the whole service, not for one project. */
export const ROLES = ['read-only', 'user', 'full', 'admin'] as const
export type Role = (typeof ROLES)[number]

export const includesRole = (held: Role | null, needed: Role): boolean =>
  held !== null && ROLES.indexOf(held) >= ROLES.indexOf(needed)

export interface Named {
  readonly id: string
  readonly name: string
}

/** An authenticated user. The inherited members are what the authorizer and the audit log need. */
export interface Caller extends Requester {
  readonly user: Named
  /** null: the credentials are not scoped to a project. */
  readonly project: Named | null
  /** The highest role that the user has in that scope. */
  readonly role: Role | null
  /** The highest role that the user has on the domain; null also for credentials without a scope. */
  readonly domainRole: Role | null
  /** The user has logged in through the identity provider. */
  readonly isFromProvider?: boolean
}

/** A password or a key would go on working after the caller's removal at the identity provider. */
export function checkMayCreateCredentials({ isFromProvider }: Caller): void {
  if (!isFromProvider) return
  throw new CommonError('denied', 'Passwords and access keys cannot be set after single sign-on; use a local user.')
}

/** A caller as a handler gets it. Its rights can end whenever the handler waits. */
export interface ActiveCaller extends Caller {
  /** The earliest time at which the request may have reached this node, on the monotonic clock. */
  readonly arrivedAtMs: number
  /**
   * Throws ServiceError unless the credentials, the role and all conditions still hold. A handler calls it after a wait
   * and before a change; the dispatcher calls it before it sends what was read.
   */
  confirm(): void
  /** Adds a right of the call to what `confirm` checks. `condition` throws ServiceError, and does not wait. */
  addCondition(condition: (current: Caller) => void): void
}

export interface ProjectCaller extends ActiveCaller {
  readonly project: Named
  readonly role: Role
  /** Returns the caller as it is now. */
  confirm(): ProjectCaller
}

/** The listener of every REST caller, in audit records and in `listener.name.service.ssl.…`. */
export const LISTENER_NAME = 'SERVICE'
/** The same for the schema registry's own listeners. */
export const REGISTRY_LISTENER_NAME = 'REGISTRY'
