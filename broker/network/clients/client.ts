// Who is behind a connection. Connections that agree in all of it count as one client.

import type { ResourceType } from '../../../protocol/acl.ts'
import type { RefusalKind } from '../../../protocol/refusal-kinds.ts'
import { Traffic } from './traffic.ts'

/** In characters. A topic's name fits. */
const MAX_TEXT_LENGTH = 256

export const ANONYMOUS = 'User:ANONYMOUS'

export interface ClientIdentity {
  readonly clientId: string | null
  readonly softwareName: string | null
  readonly softwareVersion: string | null
  /** null before the login, or on a listener without logins, before the first request. */
  readonly user: string | null
  readonly address: string
  readonly listener: string
}

export interface ClientRefusal {
  readonly kind: RefusalKind
  readonly reason: string
  /** Kept apart from the reason, because not every reader of the list may learn the name. */
  readonly resource?: { readonly type: ResourceType; readonly name: string } | undefined
}

export const isLoggedIn = ({ user }: ClientIdentity): boolean => user !== null && user !== ANONYMOUS

/** Any client can claim that. */
export const claimsToBeBroker = ({ clientId }: ClientIdentity): boolean => /^broker-\d/.test(clientId ?? '')

export class Client {
  hasSentRequest = false
  readonly traffic = new Traffic()
  #identity: ClientIdentity
  #key: string | null = null

  constructor(address: string, listener: string) {
    this.#identity = { clientId: null, softwareName: null, softwareVersion: null, user: null, address, listener }
  }

  get identity(): ClientIdentity {
    return this.#identity
  }

  get key(): string {
    this.#key ??= JSON.stringify(Object.values(this.#identity))
    return this.#key
  }

  get isLoggedIn(): boolean {
    return isLoggedIn(this.#identity)
  }

  set(field: 'clientId' | 'softwareName' | 'softwareVersion' | 'user', text: string | null): void {
    this.#identity = { ...this.#identity, [field]: text ? truncated(text) : null }
    this.#key = null
  }
}

/** A long text is copied, because a slice would keep all of it in memory. */
export const truncated = (text: string, maxLength = MAX_TEXT_LENGTH): string =>
  text.length <= maxLength ? text : Buffer.from(`${text.slice(0, maxLength - 1)}…`).toString()
