// RenewDelegationToken (39): extends the lifetime of a delegation token.

import { bytes, int16, int32, int64, request, response, versions } from '../../schema.ts'

export const RenewDelegationTokenRequest = request('RenewDelegationToken', 39, versions(1, 2, { flexible: 2 }), {
  hmac: bytes(),
  renewPeriodMs: int64(),
})

export const RenewDelegationTokenResponse = response('RenewDelegationToken', 39, versions(1, 2, { flexible: 2 }), {
  errorCode: int16(),
  expiryTimestampMs: int64(),
  throttleTimeMs: int32(),
})
