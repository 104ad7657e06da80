// Logs an outgoing connection in with SaslHandshake v1 and SaslAuthenticate. The mechanisms are in broker/security/.

import { ErrorCode, errorName } from '../../protocol/error-codes.ts'
import type { PeerConnection } from './connection.ts'

/** The login failed, on either side. The message holds no secret. */
export class SaslClientError extends Error {}

/**
 * One login: yields the client's tokens, is resumed with the server's, and returns when it is satisfied with the last.
 * Throws SaslClientError.
 */
export type ClientExchange = AsyncGenerator<string, void, string>

export interface SaslClient {
  readonly mechanism: string
  begin(): ClientExchange
}

/** Both served by every Kafka since 2.2. */
const HANDSHAKE_VERSION = 1
const AUTHENTICATE_VERSION = 1

/** Resolves to the session's lifetime in milliseconds, or Infinity. Rejects with SaslClientError or PeerError. */
export async function logIn(connection: PeerConnection, client: SaslClient): Promise<number> {
  const { mechanism } = client
  const exchange = client.begin()
  // First, because it may wait for an identity provider, while the server's time limit for the handshake runs.
  let step = await exchange.next('')
  const { response: handshake } = await connection.request('SaslHandshake', HANDSHAKE_VERSION, { mechanism })
  if (handshake.errorCode === ErrorCode.ILLEGAL_SASL_STATE) throw new SaslClientError('the listener does not use SASL')
  if (handshake.errorCode !== ErrorCode.NONE) {
    throw new SaslClientError(`${mechanism} is not enabled there, only ${handshake.mechanisms.join(', ')}`)
  }
  let lifetimeMs = 0
  while (!step.done) {
    const request = { authBytes: Buffer.from(step.value) }
    const { response } = await connection.request('SaslAuthenticate', AUTHENTICATE_VERSION, request)
    if (response.errorCode !== ErrorCode.NONE) {
      throw new SaslClientError(response.errorMessage || errorName(response.errorCode))
    }
    lifetimeMs = Number(response.sessionLifetimeMs)
    step = await exchange.next(Buffer.from(response.authBytes).toString())
  }
  return lifetimeMs > 0 ? lifetimeMs : Number.POSITIVE_INFINITY
}
