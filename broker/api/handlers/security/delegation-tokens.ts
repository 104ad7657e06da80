// CreateDelegationToken (38), v0–3, RenewDelegationToken (39) and ExpireDelegationToken (40), v0–2, and
// DescribeDelegationToken (41), v0–3. KIP-48, KIP-373 (tokens for other users). Changes are decided by the controller
// (controller/security/delegation-tokens.ts). Only a client that has authenticated, and not with a token, may use these
// APIs.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { DelegationTokenRecord } from '../../../../protocol/messages/metadata-log/security.ts'
import {
  hmacOf,
  partiesOf,
  splitPrincipal,
  tokenSecretOf,
  uncreatedToken,
} from '../../../metadata/delegation-tokens.ts'
import { tokensOf } from '../../../metadata/keyed-records.ts'
import { controlHandler, NOT_THROTTLED, type RequestContext } from '../handler.ts'
import { askController } from '../topics/controller-request.ts'

const NOT_ALLOWED = ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED

export const mayUseTokenApis = ({ principal, isTokenAuthenticated }: RequestContext): boolean =>
  !isTokenAuthenticated && principal !== 'User:ANONYMOUS'

export const createDelegationToken = controlHandler('CreateDelegationToken', (services, request, client) => {
  const refused = ({ errorCode }: { errorCode: number }) => uncreatedToken(errorCode, request, client.principal)
  if (!mayUseTokenApis(client)) return refused({ errorCode: NOT_ALLOWED })
  return askController(services, 'CreateDelegationToken', request, refused, { client })
})

const unchanged = ({ errorCode }: { errorCode: number }) => ({
  errorCode,
  expiryTimestampMs: -1n,
  throttleTimeMs: NOT_THROTTLED,
})

export const renewDelegationToken = controlHandler('RenewDelegationToken', (services, request, client) =>
  mayUseTokenApis(client)
    ? askController(services, 'RenewDelegationToken', request, unchanged, { client })
    : unchanged({ errorCode: NOT_ALLOWED }),
)

export const expireDelegationToken = controlHandler('ExpireDelegationToken', (services, request, client) =>
  mayUseTokenApis(client)
    ? askController(services, 'ExpireDelegationToken', request, unchanged, { client })
    : unchanged({ errorCode: NOT_ALLOWED }),
)

/** A null list of owners means all tokens; a listed principal also matches a token's requester and renewers. */
export const describeDelegationToken = controlHandler('DescribeDelegationToken', (services, { owners }, client) => {
  if (!mayUseTokenApis(client)) return { errorCode: NOT_ALLOWED, tokens: [] }
  const secret = tokenSecretOf(services.config)
  if (secret === null) return { errorCode: ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED, tokens: [] }
  const wanted =
    owners && new Set(owners.map(({ principalType, principalName }) => `${principalType}:${principalName}`))
  const tokens = tokensOf(services.metadata.image).filter((token) =>
    partiesOf(token).some((one) => wanted?.has(one) ?? true),
  )
  return { errorCode: ErrorCode.NONE, tokens: tokens.map((token) => described(token, secret)) }
})

function described(token: DelegationTokenRecord, secret: string) {
  const requester = splitPrincipal(token.requester)
  return {
    ...splitPrincipal(token.owner),
    tokenRequesterPrincipalType: requester.principalType,
    tokenRequesterPrincipalName: requester.principalName,
    issueTimestamp: token.issueTimestamp,
    expiryTimestamp: token.expirationTimestamp,
    maxTimestamp: token.maxTimestamp,
    tokenId: token.tokenId,
    hmac: hmacOf(secret, token),
    renewers: token.renewers.map(splitPrincipal),
  }
}
