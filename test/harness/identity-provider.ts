// An OAuth identity provider on 127.0.0.1: a key set at /jwks, and the client credentials grant at /token. Its tokens
// are signed with node:crypto, so that they do not depend on the library that validates them.

import { createHmac, generateKeyPairSync, sign } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'

export const ISSUER = 'https://issuer.test'
export const AUDIENCE = 'kafka'

const encode = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')

export class SigningKey {
  readonly #id: string | undefined
  readonly #pair = generateKeyPairSync('ec', { namedCurve: 'P-256' })

  constructor(id?: string) {
    this.#id = id
  }

  get jwk(): object {
    return { ...this.#pair.publicKey.export({ format: 'jwk' }), kid: this.#id, use: 'sig' }
  }

  /** Valid for an hour, unless `claims` say otherwise. HS256 is keyed with the public key, as a forger would. */
  token(subject: string, claims: object = {}, alg: 'ES256' | 'HS256' | 'none' = 'ES256'): string {
    const iat = Math.floor(Date.now() / 1000)
    const payload = { iss: ISSUER, aud: AUDIENCE, sub: subject, iat, exp: iat + 3600, ...claims }
    const signed = `${encode({ alg, kid: this.#id })}.${encode(payload)}`
    if (alg === 'none') return `${signed}.`
    const signature =
      alg === 'HS256'
        ? createHmac('sha256', JSON.stringify(this.jwk)).update(signed).digest()
        : sign('sha256', Buffer.from(signed), { key: this.#pair.privateKey, dsaEncoding: 'ieee-p1363' })
    return `${signed}.${signature.toString('base64url')}`
  }
}

export class IdentityProvider {
  /** The first one signs. */
  keys = [new SigningKey('first')]
  isDown = false
  readonly requests = { jwks: 0, token: 0 }
  readonly #server: Server = createServer((request, response) => {
    request.resume()
    const body = this.isDown ? null : this.#respond(request.url, request.headers.authorization)
    response.writeHead(body === null ? 401 : 200, { 'Content-Type': 'application/json', Connection: 'close' })
    response.end(JSON.stringify(body))
  })

  static async start(): Promise<IdentityProvider> {
    const provider = new IdentityProvider()
    await once(provider.#server.listen(0, '127.0.0.1'), 'listening')
    return provider
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  /** What a broker needs to validate this provider's tokens. */
  get properties(): Record<string, string> {
    return {
      'sasl.oauthbearer.jwks.endpoint.url': `${this.url}/jwks`,
      'sasl.oauthbearer.expected.issuer': ISSUER,
      'sasl.oauthbearer.expected.audience': `other,${AUDIENCE}`,
    }
  }

  close(): void {
    this.#server.close()
    this.#server.closeAllConnections()
  }

  /** The secret of client NAME is `NAME-secret`. */
  #respond(path: string | undefined, authorization = ''): object | null {
    if (path === '/jwks') {
      this.requests.jwks++
      return { keys: this.keys.map(({ jwk }) => jwk) }
    }
    this.requests.token++
    const [id = '', secret] = Buffer.from(authorization.slice('Basic '.length), 'base64').toString().split(':')
    if (path !== '/token' || secret !== `${id}-secret`) return null
    return { access_token: this.keys[0]!.token(id), token_type: 'Bearer', expires_in: 3600 }
  }
}
