// DescribeDelegationToken (41): delegation tokens by owner.

import { array, bytes, int16, int32, int64, request, response, string, versions } from '../../schema.ts'

const VERSIONS = versions(1, 3, { flexible: 2, oldest: 0 })

export const DescribeDelegationTokenOwner = {
  principalType: string(),
  principalName: string(),
}

export const DescribeDelegationTokenRequest = request('DescribeDelegationToken', 41, VERSIONS, {
  owners: array(DescribeDelegationTokenOwner, { nullable: true }),
})

export const DescribedDelegationToken = {
  principalType: string(),
  principalName: string(),
  tokenRequesterPrincipalType: string({ since: 3 }),
  tokenRequesterPrincipalName: string({ since: 3 }),
  issueTimestamp: int64(),
  expiryTimestamp: int64(),
  maxTimestamp: int64(),
  tokenId: string(),
  hmac: bytes(),
  renewers: array({ principalType: string(), principalName: string() }),
}

export const DescribeDelegationTokenResponse = response('DescribeDelegationToken', 41, VERSIONS, {
  errorCode: int16(),
  tokens: array(DescribedDelegationToken),
  throttleTimeMs: int32(),
})
