// CreateDelegationToken (38): issues a delegation token.

import { array, bytes, int16, int32, int64, request, response, string, versions } from '../../schema.ts'

const VERSIONS = versions(1, 3, { flexible: 2, oldest: 0 })

export const CreateDelegationTokenRequest = request('CreateDelegationToken', 38, VERSIONS, {
  ownerPrincipalType: string({ since: 3, nullable: true }),
  ownerPrincipalName: string({ since: 3, nullable: true }),
  renewers: array({ principalType: string(), principalName: string() }),
  maxLifetimeMs: int64(),
})

export const CreateDelegationTokenResponse = response('CreateDelegationToken', 38, VERSIONS, {
  errorCode: int16(),
  principalType: string(),
  principalName: string(),
  tokenRequesterPrincipalType: string({ since: 3 }),
  tokenRequesterPrincipalName: string({ since: 3 }),
  issueTimestampMs: int64(),
  expiryTimestampMs: int64(),
  maxTimestampMs: int64(),
  tokenId: string(),
  hmac: bytes(),
  throttleTimeMs: int32(),
})
