// A master key that stays in the transit secrets engine of OpenBao or Vault, which wraps and unwraps on request. The
// token file is read for each request, so that an agent can renew it.
//
//   POST URL/v1/MOUNT/encrypt/KEY  { plaintext }   ──▶  { data: { ciphertext: "vault:v1:…" } }
//   POST URL/v1/MOUNT/decrypt/KEY  { ciphertext }  ──▶  { data: { plaintext } }

import type { Host } from '../../../host/host.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { tryJson } from '../../../protocol/json.ts'
import { KeyUnavailable } from '../../../storage/log-cipher.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { readSmallFile } from './small-file.ts'

export const TRANSIT_URL = 'milena.encryption.transit.url'
const TOKEN_FILE = 'milena.encryption.transit.token.file'

/** A standby server that cannot forward a request sends the client to the active one. */
const TEMPORARY_REDIRECT = 307
const TIMEOUT_MS = 5_000
const MAX_RESPONSE_SIZE = 64 * 1024
const MAX_QUOTED_LENGTH = 200
/** A start with thousands of encrypted topics must not flood the service. */
const MAX_IN_FLIGHT = 8

interface TransitResponse {
  readonly data?: Readonly<Record<string, unknown>>
  readonly errors?: unknown
}

export class Transit {
  readonly #host: Host
  readonly #config: BrokerConfig
  readonly #url: string
  readonly #requests = new Semaphore(MAX_IN_FLIGHT)

  /** Throws KeyUnavailable if the token cannot be read. It does not contact the service. */
  constructor(host: Host, config: BrokerConfig, url: string) {
    this.#host = host
    this.#config = config
    this.#url = url.replace(/\/+$/, '')
    this.#token()
  }

  wrap(clear: Uint8Array): Promise<string> {
    return this.#requests.run(() =>
      this.#post('encrypt', { plaintext: Buffer.from(clear).toString('base64') }, 'ciphertext'),
    )
  }

  async unwrap(ciphertext: string): Promise<Uint8Array> {
    return Buffer.from(await this.#requests.run(() => this.#post('decrypt', { ciphertext }, 'plaintext')), 'base64')
  }

  async #post(operation: 'encrypt' | 'decrypt', body: object, field: string): Promise<string> {
    const mount = this.#config.get('milena.encryption.transit.mount')
    const url = `${this.#url}/v1/${mount}/${operation}/${this.#config.get('milena.encryption.transit.key')}`
    const failure = (reason: string) => new KeyUnavailable(`the transit request to ${url} failed: ${reason}`)
    const send = (target: string) =>
      this.#host.http
        .send({
          method: 'POST',
          url: target,
          headers: { 'Content-Type': 'application/json', 'X-Vault-Token': this.#token(), 'X-Vault-Request': 'true' },
          body: JSON.stringify(body),
          timeoutMs: TIMEOUT_MS,
          maxSize: MAX_RESPONSE_SIZE,
        })
        .catch((error: unknown) => {
          const reason = error instanceof Error ? error.message : String(error)
          throw failure(target === url ? reason : `after a redirect to ${new URL(target).origin}: ${reason}`)
        })
    let response = await send(url)
    if (response.status === TEMPORARY_REDIRECT && response.location !== undefined) {
      const active = URL.parse(response.location, url)
      if (active === null || !isSafeRedirect(new URL(url), active)) {
        const advice = 'give the active server an https api_addr, or let the standby forward requests'
        throw failure(`the token does not follow a redirect to ${active?.origin ?? 'an invalid URL'}; ${advice}`)
      }
      response = await send(active.href)
    }
    const { data, errors }: TransitResponse = tryJson(Buffer.from(response.body).toString()) ?? {}
    const value = data?.[field]
    if (response.status === 200 && typeof value === 'string') return value
    const reason = Array.isArray(errors) ? errors.join('; ').replace(/\s+/g, ' ').trim() : `no ${field} in the response`
    throw failure(`status ${response.status}, ${reason.slice(0, MAX_QUOTED_LENGTH)}`)
  }

  #token(): string {
    const tokenFile = this.#config.get(TOKEN_FILE)
    if (tokenFile === null) throw new KeyUnavailable(`${TRANSIT_URL} needs ${TOKEN_FILE}`)
    const token = readSmallFile(this.#host, TOKEN_FILE, tokenFile).trim()
    if (!/^[!-~]+$/.test(token)) throw new KeyUnavailable(`${TOKEN_FILE}: ${tokenFile} does not hold one token`)
    return token
  }
}

/** The request holds the token and a key, so it goes only to the same operation, and to no other host in the clear. */
function isSafeRedirect(from: URL, to: URL): boolean {
  const operation = ({ pathname }: URL) => pathname.slice(pathname.lastIndexOf('/v1/'))
  if (operation(to) !== operation(from) || to.username !== '' || to.password !== '') return false
  if (to.protocol === 'https:') return true
  const isLoopback = ({ hostname }: URL) => /^(127\.[\d.]+|localhost|\[::1\])$/.test(hostname)
  const isSameMachine = to.hostname === from.hostname || (isLoopback(from) && isLoopback(to))
  return from.protocol === 'http:' && to.protocol === 'http:' && isSameMachine
}
