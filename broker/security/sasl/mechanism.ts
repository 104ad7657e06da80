// What the server's side of a SASL mechanism offers to the connection's state machine (authenticator.ts).

import type { Groups } from '../../../protocol/acl.ts'

export interface Identity {
  readonly principal: string
  readonly groups: Groups
  /** The client logged in with a delegation token. */
  readonly isTokenAuthenticated?: true
  /** When the credential expires, on the wall clock. */
  readonly expiresAtMs?: number
  /** Whether the credential has been removed or replaced since. Absent if that takes a restart. */
  readonly isWithdrawn?: () => boolean
}

export interface Refusal {
  readonly kind: 'refused'
  /** For the operator. */
  readonly reason: string
  /** For the client; if absent, it gets Kafka's general message about invalid credentials. */
  readonly message?: string
  /** The name that the client gave. */
  readonly user?: string
  /** Whether an account is known to have that name. */
  readonly isKnownUser?: boolean
  /** Sent first; the refusal follows the client's acknowledgement (RFC 7628, 3.2.3). */
  readonly challenge?: string
}

export type Step =
  | { readonly kind: 'challenge'; readonly token: string }
  | { readonly kind: 'accepted'; readonly token: string; readonly identity: Identity }
  | Refusal

/** One login. It gets the client's tokens one at a time, until a step is no challenge. All tokens are UTF-8 text. */
export type ServerExchange = (token: string) => Step | Promise<Step>

export interface ServerMechanism {
  readonly name: string
  /** connections.max.reauth.ms; 0: sessions last as long as their credentials. */
  readonly maxSessionMs: number
  begin(): ServerExchange
}

export const FOREIGN_AUTHORIZATION_ID =
  'Authentication failed: Client requested an authorization id that is different from username'

export const NO_CHANNEL_BINDING = 'Authentication failed: channel binding is not supported; turn it off in the client'

/** A refusal whose reason the client may know. */
export function refusal(message: string, user?: string): Refusal {
  return { kind: 'refused', reason: message, message, ...(user === undefined ? {} : { user }) }
}
