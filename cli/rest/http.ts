// One HTTP exchange with the REST API. Redirects are not followed, so credentials go to the given address only.

import type { Agent, IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { keepDigits, tryJson } from '../../protocol/json.ts'
import { type Settings, serviceUrls } from '../connection/settings.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { readPemFile } from '../text-file.ts'
import { isLocalPort, provenConnection, type Secret } from './proven-connection.ts'

const CONNECT_TIMEOUT_MS = 10_000
/** A node of a list that has not responded by then is passed over. */
const PROBE_MS = 2000
/** Longer than a long poll, and than a resend with its last append. */
const RESPONSE_TIMEOUT_MS = 130_000
/** The limit for the sum of the waits between the attempts of one call. */
const MAX_TOTAL_DELAY_MS = 30_000

export interface HttpCall {
  /** A successful response of this media type is returned as text. */
  readonly textType?: string | undefined
  /** Gets the parsed body of a successful response with its JSON text, and returns the result. */
  readonly revive?: ((body: unknown, text: string) => unknown) | undefined
  readonly method: string
  /** Percent-encoded, with its query. */
  readonly path: string
  readonly headers?: Readonly<Record<string, string>> | undefined
  readonly body?: string | undefined
  readonly signal?: AbortSignal | undefined
}

export interface HttpResult<Body> {
  readonly headers: IncomingHttpHeaders
  /** null without content. A number that would not be printed as it was written is a JSON.rawJSON value. */
  readonly body: Body
}

const EXIT_CODES: Readonly<Record<number, ExitCode>> = {
  401: ExitCode.DENIED,
  403: ExitCode.DENIED,
  404: ExitCode.NOT_FOUND,
}

/** An error response of the service. */
export class RestFailure extends CommandFailure {
  readonly status: number

  constructor(status: number, message: string, hint?: string) {
    super(message, EXIT_CODES[status] ?? ExitCode.FAILED, hint)
    this.status = status
  }
}

export class HttpService {
  /** The setting service: one URL, or those of several nodes. Each may have a path prefix, and has no final slash. */
  readonly url: string
  readonly #settings: Settings
  #agent: Agent | undefined
  #node: Promise<string> | undefined

  constructor(url: string, settings: Settings) {
    this.url = url
    this.#settings = settings
  }

  /** Whether a setting names one of this service's nodes. */
  sharesNodeWith(service: string): boolean {
    return serviceUrls(service).some((url) => serviceUrls(this.url).includes(url))
  }

  /** The URL that gets every call: the first at which the REST API responds. */
  node(): Promise<string> {
    this.#node ??= this.#firstResponding(serviceUrls(this.url))
    return this.#node
  }

  /** If none responds, the call itself reports what is wrong with the first. */
  async #firstResponding(urls: readonly string[]): Promise<string> {
    for (const url of urls.length > 1 ? urls : []) {
      const signal = AbortSignal.timeout(PROBE_MS)
      try {
        const probe = { method: 'GET', path: '/v3', signal }
        const { body } = await new HttpService(url, this.#settings).exchange<{ version?: { id?: unknown } }>(probe)
        if (body?.version?.id !== undefined) return url
      } catch (error) {
        if (!(error instanceof CommandFailure || signal.aborted)) throw error
      }
    }
    return urls[0]!
  }

  /**
   * Resolves to whether the service is a port of this machine and proves that it knows the secret. If so, every later
   * connection has to prove that too. Rejects with CommandFailure.
   */
  async requireProof(secret: Secret): Promise<boolean> {
    const url = await this.node()
    if (!isLocalPort(url)) return false
    const first = await provenConnection(url, secret).catch((error: unknown) => {
      throw error instanceof CommandFailure ? error : this.#unreachable(error)
    })
    if (first === null) return false
    first.destroy()
    const proven = async () => {
      const socket = await provenConnection(url, secret)
      if (socket === null) throw new RestFailure(401, `another broker or program now listens at ${url}`)
      return socket
    }
    this.#agent = new (await import('node:http')).Agent({ keepAlive: true })
    this.#agent.createConnection = (_options, done) => {
      // Node's types demand a socket beside the error.
      proven().then(
        (socket) => done?.(null, socket),
        (error: Error) => done?.(error, first),
      )
      return undefined
    }
    return true
  }

  /** Rejects with RestFailure for an error response, and with CommandFailure if there is none. */
  async exchange<Body>(call: HttpCall): Promise<HttpResult<Body>> {
    const { status, headers, text } = await this.#sendWithinShare(call).catch((error: unknown) => {
      throw call.signal?.aborted || error instanceof CommandFailure ? error : this.#unreachable(error)
    })
    const isText = call.textType !== undefined && headers['content-type'] === call.textType
    const body = isText ? text : parseLosslessly(text)
    const isSuccess = status >= 200 && status < 300
    if (isSuccess && body !== undefined) return { headers, body: call.revive?.(body, text) ?? body }
    if (typeof body?.error_msg === 'string') throw new RestFailure(status, body.error_msg)
    const message = `${await this.node()} responded with the status ${status}, but not as Milena's REST API does`
    throw new CommandFailure(message, ExitCode.UNREACHABLE, 'Check the URL of --service, and any proxy before it.')
  }

  /** A call that is refused because the caller's share of the node is used up has had no effect, so it is repeated. */
  async #sendWithinShare(call: HttpCall) {
    for (let leftMs = MAX_TOTAL_DELAY_MS, { headers } = call; ;) {
      const response = await this.#send({ ...call, headers })
      if (response.status !== 429 || response.headers['x-milena-share'] === undefined) return response
      // A login that waits behind failed ones keeps its place in the line with this cookie.
      const cookie = response.headers['set-cookie']?.map((header) => header.split(';', 1)[0]).join('; ')
      if (cookie !== undefined) headers = { ...headers, cookie }
      // The random part keeps commands that were refused together from returning together.
      const delayMs = 1000 * (Math.max(0, Number(response.headers['retry-after'])) + Math.random() / 2)
      leftMs -= delayMs
      // Written so that a malformed header, which gives NaN, ends the attempts too.
      if (!(leftMs > 0)) return response
      await sleep(delayMs, undefined, { signal: call.signal })
    }
  }

  async #send({ method, path, headers, body, signal }: HttpCall) {
    const url = await this.node()
    const isSecure = url.startsWith('https:')
    const { Agent, request } = isSecure ? await import('node:https') : await import('node:http')
    const tls = isSecure && this.#agent === undefined ? await this.#tlsOptions() : {}
    this.#agent ??= new Agent({ keepAlive: true, ...tls })
    const content = body && { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) }
    const options = { method, agent: this.#agent, headers: { ...content, ...headers }, ...(signal && { signal }) }
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const outgoing = request(url + path, { ...options, timeout: CONNECT_TIMEOUT_MS }, resolve)
      // This timeout replaces the first one when the socket has connected.
      outgoing.setTimeout(RESPONSE_TIMEOUT_MS, () => outgoing.destroy(new Error('no response in time')))
      outgoing.on('error', reject).end(body)
    })
    return { status: response.statusCode ?? 0, headers: response.headers, text: (await buffer(response)).toString() }
  }

  async #tlsOptions() {
    const { ca, cert, key = cert } = this.#settings
    const { checkPrivateName } = await import('../../host/real/tls/context.ts')
    // As on connections to Kafka listeners.
    const ofPrivateAuthority = { allowPartialTrustChain: true, checkServerIdentity: checkPrivateName }
    return {
      ...(ca !== undefined && { ca: readPemFile(ca, 'certificate'), ...ofPrivateAuthority }),
      ...(cert !== undefined &&
        key !== undefined && { cert: readPemFile(cert, 'certificate'), key: readPemFile(key, 'private key') }),
    }
  }

  #unreachable(error: unknown): unknown {
    if (!(error instanceof Error) || error.name === 'UsageError') return error
    const { code = '', message } = error as NodeJS.ErrnoException
    const reason =
      code === 'ECONNREFUSED' ? 'nothing listens there' : code === 'EPROTO' ? 'it does not speak TLS' : message
    return new CommandFailure(
      `the REST API at ${this.url} cannot be reached: ${reason || code}`,
      ExitCode.UNREACHABLE,
      hintFor(code),
    )
  }
}

function hintFor(code: string): string {
  if (code === 'ECONNREFUSED') {
    return 'Start a broker with npm start or milena serve --service HOST:PORT, or give its URL with --service.'
  }
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return "Use a host name that is in the server's certificate."
  if (code.startsWith('ERR_OSSL')) return 'Check that the settings ca, cert and key name PEM files, with no passphrase.'
  if (/CERT|VERIFY/.test(code)) return 'Give the certificate authority with -X ca=FILE, or in a profile.'
  return 'Check --service: it is the address of the REST API, not of Kafka, and http or https must match.'
}

/** undefined if the text is not JSON. */
function parseLosslessly(text: string) {
  return text === '' ? null : tryJson(text, keepDigits)
}
