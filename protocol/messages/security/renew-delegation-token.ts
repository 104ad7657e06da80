// RenewDelegationToken (39): extends the lifetime of a delegation token.

import { bytes, int16, int32, int64, request, response, versions } from '../../schema.ts'

const VERSIONS = versions(1, 2, { flexible: 2, oldest: 0 })

export const RenewDelegationTokenRequest = request('RenewDelegationToken', 39, VERSIONS, {
  hmac: bytes(),
  renewPeriodMs: int64(),
})

export const RenewDelegationTokenResponse = response('RenewDelegationToken', 39, VERSIONS, {
  errorCode: int16(),
  expiryTimestampMs: int64(),
  throttleTimeMs: int32(),
})
