// An endpoint of an OAuth identity provider: an http(s) URL, or a file that stands in for one.

import { fileURLToPath } from 'node:url'
import { type ConfigFileHost, readConfigFile } from '../../../host/config-file.ts'
import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import type { HttpReply, OutgoingRequest } from '../../../host/http.ts'
import { NetworkError } from '../../../host/network.ts'
import { tryJson } from '../../../protocol/json.ts'

/** A key set or a token is a few kilobytes. */
const MAX_SIZE = 1024 * 1024
const MAX_REDIRECTS = 5
const REDIRECTS = [301, 302, 303, 307, 308]
const TRANSIENT_STATUSES = [408, 429, 500, 502, 503, 504]
/** RFC 6749, 5.2. Any other text of a response could be a secret. */
const OAUTH_ERRORS = /^(invalid_(request|client|grant|scope)|unauthorized_client|unsupported_grant_type|access_denied)$/
const UNTRUSTED = /SELF_SIGNED|^UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/

export type EndpointHost = ConfigFileHost & Pick<Host, 'http'>

export interface EndpointOptions {
  readonly timeoutMs: number
  /** Sends the https requests, if they need TLS options of their own. */
  readonly sendWithTls?: ((request: OutgoingRequest) => Promise<HttpReply>) | undefined
}

export interface Form {
  readonly authorization?: string
  readonly fields: URLSearchParams
}

/** The message names the endpoint, and holds no secret of the request or the response. */
export class EndpointError extends Error {
  /** The same request may succeed a moment later. */
  isTransient = false
}

export class Endpoint {
  readonly #host: EndpointHost
  readonly #url: URL
  readonly #options: EndpointOptions

  constructor(host: EndpointHost, url: URL, options: EndpointOptions) {
    this.#host = host
    this.#url = url
    this.#options = options
  }

  get isFile(): boolean {
    return this.#url.protocol === 'file:'
  }

  /** The contents of the file, or the response to a GET; with `form`, to a POST. Rejects with EndpointError. */
  async read(form?: Form): Promise<string> {
    try {
      if (this.isFile) return readConfigFile(this.#host, fileURLToPath(this.#url), MAX_SIZE).toString()
      return Buffer.from(await this.#request(form)).toString()
    } catch (error) {
      if (error instanceof DiskError) throw this.error(error.message)
      if (!(error instanceof NetworkError)) throw error
      const remedy = UNTRUSTED.test(error.code) ? '; name its authority in the JAAS option ssl.truststore.location' : ''
      throw this.error(error.message + remedy, error.code === 'ECONNRESET')
    }
  }

  /** The query of the URL is left out, because it may hold a key. */
  error(problem: string, isTransient = false): EndpointError {
    const { protocol, host, pathname } = this.#url
    return Object.assign(new EndpointError(`${protocol}//${host}${pathname}: ${problem}`), { isTransient })
  }

  async #request(form: Form | undefined): Promise<Uint8Array> {
    let url = this.#url
    for (let count = 0; count <= MAX_REDIRECTS; count++) {
      const { status, location, body } = await this.#sendForm(url, form)
      if (status === 200 || status === 201) return body
      const target = REDIRECTS.includes(status) && location ? URL.parse(location, url.href) : null
      if (target === null) throw this.#statusError(status, body)
      // A form holds credentials, which must not reach another server; and keys must not come without TLS.
      if (form === undefined ? target.protocol !== url.protocol : target.origin !== url.origin) {
        throw this.error(`it redirects to ${target.protocol}//${target.host}${target.pathname}; configure that URL`)
      }
      url = target
    }
    throw this.error(`over ${MAX_REDIRECTS} redirects`)
  }

  #statusError(status: number, body: Uint8Array): EndpointError {
    const { error } = jsonObject(Buffer.from(body).toString())
    const code = typeof error === 'string' && OAUTH_ERRORS.test(error) ? ` (${error})` : ''
    return this.error(`HTTP status ${status}${code}`, TRANSIENT_STATUSES.includes(status))
  }

  #sendForm(url: URL, form: Form | undefined): Promise<HttpReply> {
    return this.send({
      url: url.href,
      method: form === undefined ? 'GET' : 'POST',
      headers: {
        Accept: 'application/json',
        ...(form && { 'Content-Type': 'application/x-www-form-urlencoded' }),
        ...(form?.authorization && { Authorization: form.authorization }),
      },
      body: form?.fields.toString(),
    })
  }

  /** Sends to any URL of the provider, with this endpoint's limits and TLS options. Rejects with NetworkError. */
  async send(unlimited: Omit<OutgoingRequest, 'timeoutMs' | 'maxSize'>): Promise<HttpReply> {
    const { timeoutMs, sendWithTls } = this.#options
    const request = { ...unlimited, timeoutMs, maxSize: MAX_SIZE }
    return sendWithTls && request.url.startsWith('https:') ? sendWithTls(request) : this.#host.http.send(request)
  }
}

/** The members of a JSON object; none if the text is something else. JSON's own error would quote the text. */
export function jsonObject(text: string): Readonly<Record<string, unknown>> {
  return { ...tryJson(text.replace(/^\ufeff/, '')) }
}
