// The signing keys of an identity provider (a JWKS, RFC 7517). They are read again at an interval, and when none of
// them verifies a token. While the provider is unreachable, the last keys stay in use.

import { errors, type JWTPayload, type JWTVerifyOptions } from 'jose'
import { type Endpoint, EndpointError, jsonObject } from '../../../client/connection/sasl/endpoint.ts'
import type { Host, Timer } from '../../../host/host.ts'
import { isObject } from '../../../protocol/json.ts'
import { SigningKeys } from './signing-keys.ts'

/** Anybody can present a token that no key verifies, and must not make the broker flood the provider. */
const MIN_REFRESH_INTERVAL_MS = 1000
/** A file is cheap to read, so a key that is removed from it stops working soon. */
const FILE_REFRESH_MS = 5000
const RETRY_MS = 10_000

export class KeySet {
  readonly #host: Host
  readonly #endpoint: Endpoint
  readonly #refreshMs: number
  #keys = new SigningKeys([])
  #text = '[]'
  #version = 0
  /** Why the last refresh failed; null if it succeeded. */
  #problem: string | null = null
  #refreshing: Promise<void> | null = null
  /** Monotonic. */
  #refreshedAtMs = Number.NEGATIVE_INFINITY
  #timer: Timer | null = null
  #isClosed = false

  constructor(host: Host, endpoint: Endpoint, refreshMs: number) {
    this.#host = host
    this.#endpoint = endpoint
    const wantedMs = endpoint.isFile ? Math.min(refreshMs, FILE_REFRESH_MS) : refreshMs
    this.#refreshMs = Math.max(MIN_REFRESH_INTERVAL_MS, wantedMs)
  }

  /** Rises whenever the keys change. */
  get version(): number {
    return this.#version
  }

  get problem(): string | null {
    return this.#problem
  }

  /** Rejects as jose's `jwtVerify` does. */
  async verify(token: string, options: JWTVerifyOptions): Promise<JWTPayload> {
    try {
      return await this.#keys.verify(token, options)
    } catch (error) {
      // A wrong signature may be that of a new key, if keys have no ids or the provider reuses one.
      const mayBeNewKey =
        error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWSSignatureVerificationFailed
      const isDue = this.#host.clock.monotonic() - this.#refreshedAtMs >= MIN_REFRESH_INTERVAL_MS
      if (!mayBeNewKey || !isDue) throw error
      await this.refresh()
      return this.#keys.verify(token, options)
    }
  }

  /** Resolves also if the keys cannot be read, which `problem` then tells. */
  refresh(): Promise<void> {
    this.#refreshing ??= this.#read().finally(() => {
      this.#refreshing = null
      this.#refreshedAtMs = this.#host.clock.monotonic()
      this.#timer?.cancel()
      if (this.#isClosed) return
      const delayMs = this.#problem === null ? this.#refreshMs : Math.min(this.#refreshMs, RETRY_MS)
      this.#timer = this.#host.timers.after(delayMs, () => void this.refresh())
    })
    return this.#refreshing
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  async #read(): Promise<void> {
    const { logger } = this.#host
    try {
      const { keys } = jsonObject(await this.#endpoint.read())
      if (!Array.isArray(keys) || !keys.every(isObject)) throw this.#endpoint.error('not a JSON Web Key Set')
      this.#keys = new SigningKeys(keys)
      const text = JSON.stringify(keys)
      if (text !== this.#text) this.#version++
      this.#text = text
      if (this.#problem !== null) logger.info('the keys of the identity provider are read again')
      this.#problem = null
    } catch (error) {
      if (!(error instanceof EndpointError)) throw error
      if (this.#problem === null)
        logger.warn('the keys of the identity provider cannot be read', { error: error.message })
      this.#problem = error.message
      this.#host.failures?.repeated('reading the keys of the identity provider', error, RETRY_MS)
    }
  }
}
