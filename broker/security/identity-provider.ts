// The identity provider that a listener's OAUTHBEARER trusts, for logins that do not use SASL.

import type { HttpReply, OutgoingRequest } from '../../host/http.ts'

export type TokenClaims = Readonly<Record<string, unknown>>

export type ProviderRequest = Pick<OutgoingRequest, 'url' | 'method' | 'headers' | 'body'>

export interface IdentityProvider {
  readonly issuer: string
  /** The claim that names the user. */
  readonly nameClaim: string
  readonly clockSkewSeconds: number
  /** With the listener's TLS options and time limit. Follows no redirect. Rejects with NetworkError. */
  send(request: ProviderRequest): Promise<HttpReply>
  /** Checks a token as SASL does, but for another audience. Resolves to the reason if the token is not valid. */
  claimsOf(token: string, audience: string): Promise<TokenClaims | string>
  /** The principal that SASL gives to a client with this access token; null if SASL refuses the token. */
  principalOf(accessToken: string): Promise<string | null>
}
