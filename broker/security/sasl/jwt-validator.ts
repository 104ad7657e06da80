// Validates the signed JSON Web Tokens of OAUTHBEARER against the provider's key set (KIP-768). A token needs `exp`,
// `iat`, a subject, and the expected issuer and audience. Source: BrokerJwtValidator.

import { errors, type JWTPayload, type JWTVerifyOptions } from 'jose'
import type { Endpoint } from '../../../client/connection/sasl/endpoint.ts'
import type { Host } from '../../../host/host.ts'
import { GROUPS_CLAIM, GROUPS_CLAIM_OPTIONAL } from '../../../protocol/acl.ts'
import type { IdentityProvider } from '../identity-provider.ts'
import { groupsIn } from '../token-groups.ts'
import { configuredEndpoint } from './configured-endpoint.ts'
import { KeySet } from './key-set.ts'
import type { Identity } from './mechanism.ts'
import type { SaslSettings } from './settings.ts'

/** Only signatures by a private key: never `none`, and no HMAC, whose key a forger could take from the key set. */
const ALGORITHMS = ['RS', 'PS', 'ES'].flatMap((kind) => [256, 384, 512].map((bits) => kind + bits))
ALGORITHMS.push('EdDSA', 'Ed25519')

export class JwtValidator {
  /** null if tokens of any issuer are accepted. */
  readonly provider: IdentityProvider | null
  readonly #host: Host
  readonly #keys: KeySet
  readonly #options: JWTVerifyOptions
  readonly #subjectClaim: string
  readonly #groupsClaim: string | null
  readonly #isGroupsClaimOptional: boolean

  /** A provider that is down does not stop the start, but a wrong file does. Rejects with ListenerError. */
  static async open(
    host: Host,
    settings: SaslSettings,
    options?: ReadonlyMap<string, string>,
    isOffline = false,
  ): Promise<JwtValidator> {
    const endpoint = configuredEndpoint(host, settings, 'sasl.oauthbearer.jwks.endpoint.url', options)
    const keys = new KeySet(host, endpoint, settings.get('sasl.oauthbearer.jwks.endpoint.refresh.ms'))
    const validator = new JwtValidator(host, settings, endpoint, keys)
    if (endpoint.isFile || !isOffline) await keys.refresh()
    if (!endpoint.isFile || keys.problem === null) return validator
    keys.close()
    throw settings.error(`${settings.keyOf('sasl.oauthbearer.jwks.endpoint.url')}: ${keys.problem}`)
  }

  private constructor(host: Host, settings: SaslSettings, endpoint: Endpoint, keys: KeySet) {
    const audience = settings.get('sasl.oauthbearer.expected.audience').filter((one) => one !== '')
    const issuer = settings.get('sasl.oauthbearer.expected.issuer')
    requireExpected(settings, 'audience', audience.length > 0)
    requireExpected(settings, 'issuer', Boolean(issuer))
    this.#host = host
    this.#keys = keys
    this.#subjectClaim = settings.get('sasl.oauthbearer.sub.claim.name') || 'sub'
    this.#groupsClaim = settings.get(GROUPS_CLAIM)
    this.#isGroupsClaimOptional = settings.get(GROUPS_CLAIM_OPTIONAL)
    const clockSkewSeconds = Math.max(0, settings.get('sasl.oauthbearer.clock.skew.seconds'))
    this.#options = {
      algorithms: ALGORITHMS,
      requiredClaims: ['exp', 'iat'],
      clockTolerance: clockSkewSeconds,
      ...(audience.length > 0 ? { audience } : {}),
      ...(issuer ? { issuer } : {}),
    }
    this.provider = !issuer
      ? null
      : {
          issuer,
          nameClaim: this.#subjectClaim,
          clockSkewSeconds,
          send: (request) => endpoint.send(request),
          claimsOf: (token, audience) => this.#verify(token, { ...this.#options, audience }),
          principalOf: (token) => this.validate(token).then((one) => (typeof one === 'string' ? null : one.principal)),
        }
  }

  /** Resolves to the reason if the token is not valid. The reason quotes nothing of the token. */
  async validate(token: string): Promise<Identity | string> {
    const isWithdrawn = this.#watch(token)
    const payload = await this.#verify(token, this.#options)
    if (typeof payload === 'string') return payload
    const subject = payload[this.#subjectClaim]
    if (typeof subject !== 'string' || subject.trim() === '') return `the token has no ${this.#subjectClaim} claim`
    const groups = groupsIn(payload, this.#groupsClaim, this.#isGroupsClaimOptional)
    return { principal: `User:${subject.trim()}`, groups, expiresAtMs: Math.floor(payload.exp! * 1000), isWithdrawn }
  }

  /** Tells whether the token's key has left the key set. A call after a change verifies it again for later calls. */
  #watch(token: string): () => boolean {
    const options = { ...this.#options, currentDate: new Date(this.#host.clock.now()) }
    let { version } = this.#keys
    let isWithdrawn = false
    return () => {
      if (version === this.#keys.version) return isWithdrawn
      version = this.#keys.version
      this.#keys.verify(token, options).catch(() => {
        isWithdrawn = true
      })
      return isWithdrawn
    }
  }

  async #verify(token: string, options: JWTVerifyOptions): Promise<JWTPayload | string> {
    try {
      return await this.#keys.verify(token, { ...options, currentDate: new Date(this.#host.clock.now()) })
    } catch (error) {
      if (error instanceof errors.JWKSNoMatchingKey) return this.#keys.problem ?? 'the token names an unknown key'
      if (error instanceof errors.JWTClaimValidationFailed)
        return `the token's ${error.claim} claim is wrong or missing`
      if (error instanceof errors.JOSEError) return `invalid token: ${error.code}`
      // jose and WebCrypto report a key that is too short or malformed in these ways.
      if (error instanceof TypeError || error instanceof DOMException) return `unusable signing key: ${error.message}`
      throw error
    }
  }

  close(): void {
    this.#keys.close()
  }
}

function requireExpected(settings: SaslSettings, claim: 'audience' | 'issuer', isSet: boolean): void {
  const waiver = `sasl.oauthbearer.allow.unverified.${claim}` as const
  if (isSet || settings.get(waiver)) return
  throw settings.error(`OAUTHBEARER needs sasl.oauthbearer.expected.${claim}; or set ${waiver}=true to accept any`)
}
