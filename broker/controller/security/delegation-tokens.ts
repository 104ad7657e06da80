// Creates, renews and expires delegation tokens (KIP-48, KIP-373). Source: DelegationTokenControlManager.

import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { DelegationTokenRecord } from '../../../protocol/messages/metadata-log/security.ts'
import {
  hasExpired,
  hmacOf,
  ownerOf,
  tokenSecretOf,
  tokenWithHmac,
  uncreatedToken,
} from '../../metadata/delegation-tokens.ts'
import { TOKENS_METADATA_VERSION } from '../../metadata/features.ts'
import { tokensOf } from '../../metadata/keyed-records.ts'
import { type ControllerState, type Decision, recordMaker } from '../decision.ts'
import { metadataAllowance } from '../metadata-limit.ts'

/** Every node keeps all tokens in memory, and any authenticated user may create one. */
const MAX_TOKENS = 50_000
/** Characters of a token's owner and renewers together. */
const MAX_PRINCIPALS_LENGTH = 4096
const LONG_MAX = 2n ** 63n - 1n

type Expiry = Decision<ResponseInputOf<'ExpireDelegationToken'>>

export function createDelegationToken(
  state: ControllerState,
  request: RequestOf<'CreateDelegationToken'>,
): Decision<ResponseInputOf<'CreateDelegationToken'>> {
  const { config, image, principal: requester } = state
  const refused = (errorCode: number) => ({ records: [], response: uncreatedToken(errorCode, request, requester) })
  const secret = tokenSecretOf(config)
  if (secret === null) return refused(ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED)
  if (image.metadataVersion < TOKENS_METADATA_VERSION) return refused(ErrorCode.UNSUPPORTED_VERSION)
  const owner = ownerOf(request, requester)
  const renewers = request.renewers.map(({ principalType, principalName }) => `${principalType}:${principalName}`)
  const principals = [owner, ...renewers]
  if (!principals.every((one) => one.startsWith('User:'))) return refused(ErrorCode.INVALID_PRINCIPAL_TYPE)
  if (principals.join().length > MAX_PRINCIPALS_LENGTH) return refused(ErrorCode.INVALID_REQUEST)
  if (tokensOf(image).length >= MAX_TOKENS) return refused(ErrorCode.POLICY_VIOLATION)

  const maxTimestamp = after(state, periodOf(request.maxLifetimeMs, config.get('delegation.token.max.lifetime.ms')))
  const expirationTimestamp = after(state, config.get('delegation.token.expiry.time.ms'), maxTimestamp)
  const times = { issueTimestamp: BigInt(state.now), maxTimestamp, expirationTimestamp }
  const token = { owner, requester, renewers, ...times, tokenId: state.newUuid() }
  if (metadataAllowance(state)(token) !== null) return refused(ErrorCode.POLICY_VIOLATION)
  const response = {
    ...uncreatedToken(ErrorCode.NONE, request, requester),
    issueTimestampMs: token.issueTimestamp,
    expiryTimestampMs: expirationTimestamp,
    maxTimestampMs: maxTimestamp,
    tokenId: token.tokenId,
    hmac: hmacOf(secret, token),
  }
  return { records: [recordMaker(image)('DelegationTokenRecord', token)], response }
}

export function renewDelegationToken(state: ControllerState, request: RequestOf<'RenewDelegationToken'>): Expiry {
  const token = find(state, request.hmac)
  if (typeof token === 'number') return unchanged(token)
  if (hasExpired(token, state.now)) return unchanged(ErrorCode.DELEGATION_TOKEN_EXPIRED)
  if (!mayRenew(token, state.principal)) return unchanged(ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH)
  return expireAfter(state, token, periodOf(request.renewPeriodMs, state.config.get('delegation.token.expiry.time.ms')))
}

/** A negative period removes the token at once. */
export function expireDelegationToken(state: ControllerState, request: RequestOf<'ExpireDelegationToken'>): Expiry {
  const token = find(state, request.hmac)
  if (typeof token === 'number') return unchanged(token)
  if (!mayRenew(token, state.principal)) return unchanged(ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH)
  if (request.expiryTimePeriodMs < 0n) {
    const response = { errorCode: ErrorCode.NONE, expiryTimestampMs: BigInt(state.now), throttleTimeMs: 0 }
    return { records: [removal(state, token)], response }
  }
  if (hasExpired(token, state.now)) return unchanged(ErrorCode.DELEGATION_TOKEN_EXPIRED)
  return expireAfter(state, token, Number(request.expiryTimePeriodMs))
}

/** Logins refuse an expired token anyway; this frees its memory. The response says that no work is left. */
export function removeExpiredTokens(state: ControllerState, earliestMs: number): Decision<false> {
  const expired = tokensOf(state.image).filter((token) => hasExpired(token, earliestMs))
  return { records: expired.map((token) => removal(state, token)), response: false, divisible: true }
}

/** The token, or the error code. */
function find({ config, image }: ControllerState, hmac: Uint8Array): DelegationTokenRecord | number {
  const secret = tokenSecretOf(config)
  if (secret === null) return ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED
  if (image.metadataVersion < TOKENS_METADATA_VERSION) return ErrorCode.UNSUPPORTED_VERSION
  return tokenWithHmac(image, secret, hmac) ?? ErrorCode.DELEGATION_TOKEN_NOT_FOUND
}

const mayRenew = ({ owner, renewers }: DelegationTokenRecord, principal: string): boolean =>
  principal === owner || renewers.includes(principal)

const removal = ({ image }: ControllerState, { tokenId }: DelegationTokenRecord) =>
  recordMaker(image)('RemoveDelegationTokenRecord', { tokenId })

function expireAfter(state: ControllerState, token: DelegationTokenRecord, periodMs: number): Expiry {
  const expirationTimestamp = after(state, periodMs, token.maxTimestamp)
  return {
    records: [recordMaker(state.image)('DelegationTokenRecord', { ...token, expirationTimestamp })],
    response: { errorCode: ErrorCode.NONE, expiryTimestampMs: expirationTimestamp, throttleTimeMs: 0 },
  }
}

function unchanged(errorCode: number): Expiry {
  return { records: [], response: { errorCode, expiryTimestampMs: 0n, throttleTimeMs: 0 } }
}

/** A period that is not positive asks for the longest. */
const periodOf = (wantedMs: bigint, longestMs: number): number =>
  wantedMs > 0n ? Math.min(Number(wantedMs), longestMs) : longestMs

/** The time after a period, which may be Infinity, but no later than `latest`. */
function after({ now }: ControllerState, periodMs: number, latest = LONG_MAX): bigint {
  return now + periodMs >= Number(latest) ? latest : BigInt(now + periodMs)
}
