// The client's side of each mechanism, for connections to other brokers and to controllers (connection/sasl-login.ts).

import { AccessTokens } from '../../../broker/security/sasl/access-tokens.ts'
import { EndpointError } from '../../../broker/security/sasl/endpoint.ts'
import { SEPARATOR } from '../../../broker/security/sasl/oauthbearer-server.ts'
import type { SaslSettings } from '../../../broker/security/sasl/settings.ts'
import type { TokenHost } from '../../../broker/security/sasl/token-request.ts'
import type { Host } from '../../../host/host.ts'
import { type ClientExchange, type SaslClient, SaslClientError } from '../sasl-login.ts'
import {
  clientKeyOf,
  hmac,
  isSameSecret,
  keysOf,
  MAX_ITERATIONS,
  MIN_ITERATIONS,
  SCRAM_HASHES,
  type ScramHash,
  saltPassword,
} from './scram-keys.ts'
import { base64, escapeName, newNonce, parseServerFinal, parseServerFirst, xor } from './scram-messages.ts'

export type SaslClientHost = TokenHost & Pick<Host, 'offload'>

export interface UserPassword {
  readonly user: string
  readonly password: string
  /** The user is the id of a delegation token, and the password its HMAC in base64. */
  readonly isToken?: boolean
}

const EXTENSION_OPTION = 'extension_'

/** The client that the settings and the JAAS entry of a mechanism describe. @throws {ListenerError} */
export function configuredClient(host: SaslClientHost, settings: SaslSettings): SaslClient {
  const entries = settings.jaasEntries(host)
  if (settings.mechanism === 'OAUTHBEARER') {
    const options = entries[0]?.options ?? new Map<string, string>()
    const tokens = new AccessTokens(host, settings, options)
    const extensions = [...options].filter(([name]) => name.startsWith(EXTENSION_OPTION))
    const pairs = extensions.map(([name, value]) => `${name.slice(EXTENSION_OPTION.length)}=${value}`)
    return oauthBearerClient(() => tokens.get(), pairs)
  }
  const options = entries.find((entry) => entry.options.has('username'))?.options
  const [user, password] = [options?.get('username'), options?.get('password')]
  if (!user || !password) {
    const key = settings.fullKeyOf('sasl.jaas.config')
    throw settings.error(`to log in to other nodes by ${settings.mechanism}, ${key} needs a username and a password`)
  }
  const hash = SCRAM_HASHES.find(({ name }) => name === settings.mechanism)
  if (hash === undefined) return plainClient({ user, password })
  return scramClient(host, hash, { user, password, isToken: options?.get('tokenauth')?.toLowerCase() === 'true' })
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
    const token = await accessToken().catch((error: unknown) => {
      throw error instanceof EndpointError ? new SaslClientError(error.message) : error
    })
    const problem = yield ['n,,', `auth=Bearer ${token}`, ...extensions, '', ''].join(SEPARATOR)
    if (problem === '') return
    // The acknowledgement, which the server follows with its error.
    yield SEPARATOR
    throw new SaslClientError('the access token was refused')
  }
  return { mechanism: 'OAUTHBEARER', begin }
}
