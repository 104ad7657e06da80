// The client's side of each mechanism, for connections to other brokers and to controllers (connection/sasl-login.ts).

import type { Host } from '../../../host/host.ts'
import { type ClientExchange, type SaslClient, SaslClientError } from '../sasl-login.ts'
import {
  clientKeyOf,
  hmac,
  isSameSecret,
  keysOf,
  MAX_ITERATIONS,
  MIN_ITERATIONS,
  type ScramHash,
  saltPassword,
} from './scram-keys.ts'
import { base64, escapeName, newNonce, parseServerFinal, parseServerFirst, xor } from './scram-messages.ts'

/** Between the fields of an OAUTHBEARER message (RFC 7628). */
export const SEPARATOR = '\x01'

export interface UserPassword {
  readonly user: string
  readonly password: string
  /** The user is the id of a delegation token, and the password its HMAC in base64. */
  readonly isToken?: boolean
}

export function plainClient({ user, password }: UserPassword): SaslClient {
  return {
    mechanism: 'PLAIN',
    async *begin() {
      yield `\0${user}\0${password}`
    },
  }
}

export function scramClient(
  host: Pick<Host, 'offload' | 'random'>,
  hash: ScramHash,
  { user, password, isToken }: UserPassword,
): SaslClient {
  /** Every node gives the same salt, so the password is hashed once for all connections. */
  let salted: { readonly key: string; readonly password: Promise<Uint8Array> } | undefined

  async function* begin(): ClientExchange {
    const nonce = newNonce(host)
    const bare = `n=${escapeName(user)},r=${nonce}${isToken ? ',tokenauth=true' : ''}`
    const challenge = yield `n,,${bare}`
    const first = parseServerFirst(challenge)
    if (first === null || !first.nonce.startsWith(nonce)) throw new SaslClientError('malformed SCRAM challenge')
    if (first.iterations < MIN_ITERATIONS || first.iterations > MAX_ITERATIONS) {
      throw new SaslClientError(`the server asks for ${first.iterations} SCRAM iterations`)
    }
    const key = `${base64(first.salt)},${first.iterations}`
    if (salted?.key !== key) salted = { key, password: saltPassword(host, hash, password, first) }
    const saltedPassword = await salted.password
    const { storedKey, serverKey } = keysOf(hash, saltedPassword)
    const withoutProof = `c=${base64('n,,')},r=${first.nonce}`
    const signed = `${bare},${challenge},${withoutProof}`
    const proof = xor(clientKeyOf(hash, saltedPassword), hmac(hash, storedKey, signed))
    const signature = parseServerFinal(yield `${withoutProof},p=${base64(proof)}`)
    if (signature === null || !isSameSecret(signature, hmac(hash, serverKey, signed))) {
      throw new SaslClientError('the server has not proved that it knows the SCRAM credential')
    }
  }
  return { mechanism: hash.name, begin }
}

/** `extensions` have the form `name=value`. */
export function oauthBearerClient(accessToken: () => Promise<string>, extensions: readonly string[] = []): SaslClient {
  async function* begin(): ClientExchange {
    const token = await accessToken()
    const problem = yield ['n,,', `auth=Bearer ${token}`, ...extensions, '', ''].join(SEPARATOR)
    if (problem === '') return
    // The acknowledgement, which the server follows with its error.
    yield SEPARATOR
    throw new SaslClientError('the access token was refused')
  }
  return { mechanism: 'OAUTHBEARER', begin }
}
