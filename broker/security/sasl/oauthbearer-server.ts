// The server's side of SASL/OAUTHBEARER (RFC 7628). The client sends one token, in which ^A is the byte 1:
//
//   n,[a=authorization id],^Aauth=Bearer JWT^A[extension=value^A…]^A
//
// It may begin with y instead of n, as in SCRAM.
// Extensions (KIP-342) are accepted and ignored, as by Kafka's validator. Source: OAuthBearerSaslServer.

import { SEPARATOR } from '../../../client/connection/sasl/client.ts'
import { unescapeName } from '../../../client/connection/sasl/scram-messages.ts'
import { type Identity, NO_CHANNEL_BINDING, refusal, type ServerExchange } from './mechanism.ts'

const INVALID_TOKEN = '{"status":"invalid_token"}'

/** `validate` resolves to the reason if the token is not valid. */
export function oauthBearerServer(validate: (token: string) => Promise<Identity | string>): ServerExchange {
  return async (message) => {
    const first = parseClientFirst(message)
    if (message.startsWith('p=')) return refusal(NO_CHANNEL_BINDING)
    if (first === null) return { kind: 'refused', reason: 'malformed OAUTHBEARER message' }
    const identity = await validate(first.token)
    if (typeof identity === 'string') {
      return { kind: 'refused', reason: identity, challenge: INVALID_TOKEN, message: INVALID_TOKEN }
    }
    const user = identity.principal.slice('User:'.length)
    if (first.authorizationId === null || first.authorizationId === user) {
      return { kind: 'accepted', token: '', identity }
    }
    const requested = `Client requested an authorization id (${first.authorizationId.slice(0, 256)})`
    return refusal(`Authentication failed: ${requested} that is different from the token's principal name (${user})`)
  }
}

function parseClientFirst(message: string): { authorizationId: string | null; token: string } | null {
  const [header = '', ...pairs] = message.split(SEPARATOR)
  const match = /^[ny],(?:a=([^,]+))?,$/.exec(header)
  if (match === null || pairs.pop() !== '' || pairs.pop() !== '') return null
  if (!pairs.every((pair) => /^[A-Za-z]+=[\x20-\x7e\t\r\n]*$/.test(pair))) return null
  const token = /^auth=Bearer +([\w.~+/-]+=*)$/i.exec(pairs.find((pair) => pair.startsWith('auth=')) ?? '')?.[1]
  const authorizationId = unescapeName(match[1] ?? null)
  if (token === undefined || (match[1] !== undefined && authorizationId === null)) return null
  return { authorizationId, token }
}
