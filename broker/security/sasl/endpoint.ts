// An endpoint of an OAuth identity provider: an http(s) URL, or a file that stands in for one.

import { fileURLToPath } from 'node:url'
import { type ConfigFileHost, readConfigFile } from '../../../host/config-file.ts'
import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { NetworkError } from '../../../host/network.ts'
import type { SaslSettings } from './settings.ts'

/** A key set or a token is a few kilobytes. */
const MAX_SIZE = 1024 * 1024
/** For each of sasl.login.connect.timeout.ms and sasl.login.read.timeout.ms, which Kafka leaves unlimited. */
const DEFAULT_TIMEOUT_MS = 5000

export type EndpointHost = ConfigFileHost & Pick<Host, 'http'>

/** The message names the endpoint, and holds nothing of the request or the response. */
export class EndpointError extends Error {}

export class Endpoint {
  readonly #host: EndpointHost
  readonly #url: URL
  readonly #timeoutMs: number

  /** @throws {ListenerError} */
  constructor(
    host: EndpointHost,
    settings: SaslSettings,
    key: 'sasl.oauthbearer.jwks.endpoint.url' | 'sasl.oauthbearer.token.endpoint.url',
  ) {
    const text = settings.get(key)
    if (!text) throw settings.error(`OAUTHBEARER needs ${settings.fullKeyOf(key)}; unsecured tokens are not supported`)
    const url = URL.parse(text)
    const isLocalFile = url?.protocol === 'file:' && url.host === '' && !/%(2f|5c|(?![0-9a-f]{2}))/i.test(url.pathname)
    if (url === null || !(isLocalFile || /^https?:$/.test(url.protocol)) || url.username + url.password !== '') {
      throw settings.error(`${settings.keyOf(key)} must be an https, http or file:/// URL, without a user or password`)
    }
    this.#host = host
    this.#url = url
    this.#timeoutMs =
      Math.max(0, settings.get('sasl.login.connect.timeout.ms') || DEFAULT_TIMEOUT_MS) +
      Math.max(0, settings.get('sasl.login.read.timeout.ms') || DEFAULT_TIMEOUT_MS)
  }

  get isFile(): boolean {
    return this.#url.protocol === 'file:'
  }

  /** The contents of the file, or the response to a GET; with `form`, to a POST. Rejects with EndpointError. */
  async read(form?: { readonly authorization: string; readonly fields: URLSearchParams }): Promise<string> {
    try {
      if (this.isFile) return readConfigFile(this.#host, fileURLToPath(this.#url), MAX_SIZE).toString()
      return Buffer.from(await this.#request(form)).toString()
    } catch (error) {
      if (!(error instanceof NetworkError || error instanceof DiskError)) throw error
      throw this.error(error.message)
    }
  }

  /** The query of the URL is left out, because it may hold a key. */
  error(problem: string): EndpointError {
    const { protocol, host, pathname } = this.#url
    return new EndpointError(`${protocol}//${host}${pathname}: ${problem}`)
  }

  async #request(form: Parameters<Endpoint['read']>[0]): Promise<Uint8Array> {
    const ofForm = form && { Authorization: form.authorization, 'Content-Type': 'application/x-www-form-urlencoded' }
    const { status, body } = await this.#host.http.send({
      url: this.#url.href,
      method: form === undefined ? 'GET' : 'POST',
      headers: { Accept: 'application/json', ...ofForm },
      body: form?.fields.toString(),
      timeoutMs: this.#timeoutMs,
      maxSize: MAX_SIZE,
    })
    if (status !== 200 && status !== 201) throw this.error(`HTTP status ${status}`)
    return body
  }
}

/** The members of a JSON object; none if the text is something else. JSON's own error would quote the text. */
export function jsonObject(text: string): Readonly<Record<string, unknown>> {
  try {
    return { ...JSON.parse(text) }
  } catch (error) {
    if (error instanceof SyntaxError) return {}
    throw error
  }
}
