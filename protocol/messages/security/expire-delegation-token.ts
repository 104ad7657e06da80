// ExpireDelegationToken (40): ends a delegation token, now or later.

import { bytes, int16, int32, int64, request, response, versions } from '../../schema.ts'

const VERSIONS = versions(1, 2, { flexible: 2, oldest: 0 })

export const ExpireDelegationTokenRequest = request('ExpireDelegationToken', 40, VERSIONS, {
  hmac: bytes(),
  expiryTimePeriodMs: int64(),
})

export const ExpireDelegationTokenResponse = response('ExpireDelegationToken', 40, VERSIONS, {
  errorCode: int16(),
  expiryTimestampMs: int64(),
  throttleTimeMs: int32(),
})
