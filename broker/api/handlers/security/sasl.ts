// SaslHandshake (17), v0–1, and SaslAuthenticate (36), v0–2. KIP-43, KIP-152, KIP-368. A login never gets here:
// security/sasl/authenticator.ts takes its requests before dispatch. These respond on a listener without SASL, and on a
// session that is logged in and may not re-authenticate.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { controlHandler } from '../handler.ts'

export const saslHandshake = controlHandler('SaslHandshake', () => ({
  errorCode: ErrorCode.ILLEGAL_SASL_STATE,
  mechanisms: [],
}))

export const saslAuthenticate = controlHandler('SaslAuthenticate', () => ({
  errorCode: ErrorCode.ILLEGAL_SASL_STATE,
  errorMessage: 'SaslAuthenticate request received after successful authentication',
  authBytes: new Uint8Array(0),
  sessionLifetimeMs: 0n,
}))
