// Delegation tokens (KIP-48). The metadata log holds a token's id, owner and times. Its password, the HMAC, is stored
// nowhere: every node derives it from the id and delegation.token.secret.key.

import { createHmac, timingSafeEqual } from 'node:crypto'
import type { RequestOf, ResponseInputOf } from '../../protocol/apis.ts'
import type { DelegationTokenRecord } from '../../protocol/messages/metadata-log/security.ts'
import type { MetadataImage } from './image.ts'
import { tokensOf } from './keyed-records.ts'

type SecretName = 'delegation.token.secret.key' | 'delegation.token.master.key'

/** null: delegation tokens are off. */
export function tokenSecretOf(config: { get(name: SecretName): string | null }): string | null {
  return (config.get('delegation.token.secret.key') ?? config.get('delegation.token.master.key')) || null
}

/** A request names a token by its HMAC alone, so finding it takes the HMAC of every token. */
const hmacs = new WeakMap<DelegationTokenRecord, { readonly secret: string; readonly hmac: Buffer }>()

export function hmacOf(secret: string, token: DelegationTokenRecord): Buffer {
  const known = hmacs.get(token)
  if (known?.secret === secret) return known.hmac
  const hmac = createHmac('sha512', secret).update(token.tokenId).digest()
  hmacs.set(token, { secret, hmac })
  return hmac
}

export function tokenWithHmac(
  image: MetadataImage,
  secret: string,
  hmac: Uint8Array,
): DelegationTokenRecord | undefined {
  const matches = (own: Uint8Array) => own.length === hmac.length && timingSafeEqual(own, hmac)
  return tokensOf(image).find((token) => matches(hmacOf(secret, token)))
}

/** `nowMs`: wall clock. */
export function hasExpired({ expirationTimestamp, maxTimestamp }: DelegationTokenRecord, nowMs: number): boolean {
  return Math.min(Number(expirationTimestamp), Number(maxTimestamp)) < nowMs
}

/** The principals that may describe the token without any ACL. */
export function partiesOf({ owner, requester, renewers }: DelegationTokenRecord): string[] {
  return [owner, requester, ...renewers]
}

export function ownerOf(request: RequestOf<'CreateDelegationToken'>, requester: string): string {
  return request.ownerPrincipalName ? `${request.ownerPrincipalType}:${request.ownerPrincipalName}` : requester
}

/** The response to CreateDelegationToken without a token. */
export function uncreatedToken(
  errorCode: number,
  request: RequestOf<'CreateDelegationToken'>,
  requester: string,
): ResponseInputOf<'CreateDelegationToken'> {
  const { principalType, principalName } = splitPrincipal(requester)
  return {
    errorCode,
    ...splitPrincipal(ownerOf(request, requester)),
    tokenRequesterPrincipalType: principalType,
    tokenRequesterPrincipalName: principalName,
    issueTimestampMs: -1n,
    expiryTimestampMs: -1n,
    maxTimestampMs: -1n,
    tokenId: '',
    hmac: new Uint8Array(0),
    throttleTimeMs: 0,
  }
}

/** `User:alice` as the two fields of a response. */
export function splitPrincipal(principal: string): { principalType: string; principalName: string } {
  const colon = principal.indexOf(':')
  return { principalType: principal.slice(0, colon), principalName: principal.slice(colon + 1) }
}
