// Delegation tokens (KIP-48). The metadata log holds a token's id, owner and times. Its password, the HMAC, is stored
// nowhere: every node derives it from the id and delegation.token.secret.key.

import { createHmac } from 'node:crypto'
import type { DelegationTokenRecord } from '../../protocol/messages/metadata-log/security.ts'
import type { BrokerConfig } from '../config/broker-config.ts'

/** null: delegation tokens are off. */
export function tokenSecretOf(config: BrokerConfig): string | null {
  return config.get('delegation.token.secret.key') || null
}

export function tokenHmac(secret: string, tokenId: string): Buffer {
  return createHmac('sha512', secret).update(tokenId).digest()
}

/** `nowMs`: wall clock. */
export function hasExpired({ expirationTimestamp, maxTimestamp }: DelegationTokenRecord, nowMs: number): boolean {
  return Math.min(Number(expirationTimestamp), Number(maxTimestamp)) < nowMs
}

/** Whether the principal may renew, expire and describe the token without any ACL. */
export function isPartyTo({ owner, requester, renewers }: DelegationTokenRecord, principal: string): boolean {
  return principal === owner || principal === requester || renewers.includes(principal)
}

/** `User:alice` as the two fields of a response. */
export function splitPrincipal(principal: string): { principalType: string; principalName: string } {
  const colon = principal.indexOf(':')
  return { principalType: principal.slice(0, colon), principalName: principal.slice(colon + 1) }
}
