// Tokens. They are not stored: any node can verify one with the cluster's signing key.
//
//   token   base64url(JSON of the claims) "." base64url(HMAC-SHA-256 of the first part)

import { createHmac, timingSafeEqual } from 'node:crypto'

/** The format is part of the key's purpose, so a token of another format never verifies. */
const PURPOSE = 'token-1'
const MAX_CACHED = 10_000

export interface Claims {
  /** Shared with the tokens that were obtained with this one, so that they are revoked together. */
  readonly id: string
  readonly userId: string
  readonly epoch: number
  /** A project's id, the domain's, or null for an unscoped token. */
  readonly scope: string | null
  readonly method: 'password' | 'token'
  readonly issuedAtMs: number
  readonly expiresAtMs: number
}

export class Tokens {
  readonly #signingKey: (purpose: string) => Uint8Array
  /** By the first part of a verified token. Saves a MAC and a JSON.parse for each request. */
  readonly #verified = new Map<string, { readonly mac: Buffer; readonly claims: Claims }>()

  constructor(signingKey: (purpose: string) => Uint8Array) {
    this.#signingKey = signingKey
  }

  issue(claims: Claims): string {
    const payload = Buffer.from(JSON.stringify(claims)).toString('base64url')
    return `${payload}.${this.#macOf(payload)}`
  }

  /** null unless this cluster has issued the token. It may have expired or been revoked. */
  verify(token: string): Claims | null {
    const dot = token.indexOf('.')
    if (dot === -1) return null
    const payload = token.slice(0, dot)
    const given = Buffer.from(token.slice(dot + 1))
    const known = this.#verified.get(payload)
    const mac = known?.mac ?? Buffer.from(this.#macOf(payload))
    if (given.length !== mac.length || !timingSafeEqual(given, mac)) return null
    if (known !== undefined) return known.claims
    const claims: Claims = JSON.parse(Buffer.from(payload, 'base64url').toString())
    if (this.#verified.size >= MAX_CACHED) this.#verified.clear()
    this.#verified.set(payload, { mac, claims })
    return claims
  }

  #macOf(payload: string): string {
    return createHmac('sha256', this.#signingKey(PURPOSE)).update(payload).digest('base64url')
  }
}
