// Chooses the keys of a key set that may have signed a token. Source: jose4j's VerificationJwkSelector.

import {
  type CryptoKey,
  createLocalJWKSet,
  errors,
  type JWK,
  type JWTPayload,
  type JWTVerifyGetKey,
  type JWTVerifyOptions,
  jwtVerify,
} from 'jose'

/** Bounds the work that one forged token without a key id causes. */
const MAX_TRIED_KEYS = 32
/** jose refuses a key that has others, such as its private part, or `sign` among its operations. */
const PUBLIC_MEMBERS = ['kty', 'kid', 'use', 'alg', 'crv', 'x', 'y', 'n', 'e']

type Members = Readonly<Record<string, unknown>>

const publicPart = (key: Members): JWK =>
  Object.fromEntries(PUBLIC_MEMBERS.flatMap((name) => (typeof key[name] === 'string' ? [[name, key[name]]] : [])))

export class SigningKeys {
  readonly #byAlgorithm: JWTVerifyGetKey
  readonly #ofAnyAlgorithm: JWTVerifyGetKey

  constructor(members: readonly Members[]) {
    const keys = members.filter(({ key_ops: uses }) => !Array.isArray(uses) || uses.includes('verify')).map(publicPart)
    this.#byAlgorithm = createLocalJWKSet({ keys })
    this.#ofAnyAlgorithm = createLocalJWKSet({ keys: keys.map(({ alg: _, ...key }) => key) })
  }

  /** Rejects as jose's `jwtVerify` does. */
  async verify(token: string, options: JWTVerifyOptions): Promise<JWTPayload> {
    try {
      return (await jwtVerify(token, this.#keyFor, options)).payload
    } catch (error) {
      if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error
      return verifyByAny(error, token, options)
    }
  }

  /** As in Kafka, the algorithm that a key names counts only where there are several keys to choose from. */
  readonly #keyFor: JWTVerifyGetKey = async (header, token) => {
    try {
      return await this.#ofAnyAlgorithm(header, token)
    } catch (error) {
      if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error
      return this.#byAlgorithm(header, token)
    }
  }
}

async function verifyByAny(keys: AsyncIterable<CryptoKey>, token: string, options: JWTVerifyOptions) {
  let count = 0
  for await (const key of keys) {
    try {
      return (await jwtVerify(token, key, options)).payload
    } catch (error) {
      // jose throws TypeError for a key that is too short.
      if (!(error instanceof errors.JWSSignatureVerificationFailed || error instanceof TypeError)) throw error
    }
    if (++count === MAX_TRIED_KEYS) break
  }
  throw new errors.JWSSignatureVerificationFailed()
}
