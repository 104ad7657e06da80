// An object store on any service that speaks S3. It needs only what all of them have: a plain PUT with Content-Length
// and Content-MD5, a ranged GET, DELETE, and the first version of the listing. Several refuse the checksum trailers
// that AWS's SDKs send.

import { createHash } from 'node:crypto'
import type { Host } from '../../host/host.ts'
import type { HttpReply, OutgoingRequest } from '../../host/http.ts'
import { NetworkError } from '../../host/network.ts'
import {
  ObjectArchived,
  type ObjectPage,
  type ObjectStore,
  StoreError,
  StoreUnavailable,
} from '../../host/object-store.ts'
import { backoffMs } from '../../host/scheduling/backoff.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import type { TlsClientOptions } from '../../host/tls.ts'
import type { Credentials } from './credentials.ts'
import { parseS3Host, redirectTarget } from './s3-hosts.ts'
import { authorizationOf, formatTime, percentEncode, sha256Hex } from './signature-v4.ts'
import { childrenOf, rootOf, textAt } from './xml.ts'

const MAX_ATTEMPTS = 3
/** A store that throttles gets about 15 s, in which it usually scales up. */
const THROTTLED = { statuses: [429, 503], maxAttempts: 20 }
const RETRY = { firstMs: 100, maxMs: 2000 }
const RETRIED_STATUSES: readonly number[] = [408, 409, 429, 500, 502, 503, 504]
/** A request fails when no byte has moved for this long, or when it is slower than MIN_BYTES_PER_MS as a whole. */
const IDLE_TIMEOUT_MS = 10_000
const MIN_BYTES_PER_MS = 100
const MAX_ERROR_SIZE = 64 * 1024
const MAX_LISTING_SIZE = 8 * 1024 * 1024
/** At 1,000 entries a page, this passes the delete markers that the owner's markers leave in ten years. */
const MAX_EMPTY_PAGES = 32_000
const MAX_QUOTED_LENGTH = 500
/** The signature covers Content-MD5, which protects the body at a third of the cost of hashing it twice. */
const UNSIGNED_PAYLOAD = 'UNSIGNED-PAYLOAD'
const LIST_V2 = ['list-type', '2'] as const
const EMPTY_PAYLOAD = sha256Hex('')

export interface S3Options {
  /** The origin, with the bucket in its host name or as its path. It ends with a slash. */
  readonly bucketUrl: string
  /** Put before every key; empty, or ending with a slash. */
  readonly prefix: string
  readonly region: string
  readonly credentials: () => Promise<Credentials>
  readonly tls?: TlsClientOptions | undefined
  /** The kind of server-side encryption, and its key. null leaves each to the bucket. */
  readonly encryption: string | null
  readonly kmsKey: string | null
  /** Ends all requests. */
  readonly signal?: AbortSignal | undefined
}

type Query = readonly (readonly [string, string])[]

interface S3Request {
  readonly method: OutgoingRequest['method']
  /** null addresses the bucket. */
  readonly key: string | null
  readonly query?: Query
  /** With names in lower case. All are signed. */
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: readonly Uint8Array[]
  /** Of the body that is sent or expected. */
  readonly size: number
}

type S3Host = Pick<Host, 'http' | 'clock' | 'timers' | 'random' | 'offload' | 'logger'>

export class S3Store implements ObjectStore {
  readonly #host: S3Host
  readonly #options: S3Options
  #skewMs = 0

  constructor(host: S3Host, options: S3Options) {
    this.#host = host
    this.#options = options
  }

  /** This machine's time, corrected once the store has refused it. */
  now(): number {
    return this.#host.clock.now() + this.#skewMs
  }

  async put(key: string, parts: readonly Uint8Array[]): Promise<void> {
    const size = parts.reduce((all, { length }) => all + length, 0)
    const { encryption, kmsKey } = this.#options
    const headers = {
      ...((encryption ?? kmsKey) !== null && { 'x-amz-server-side-encryption': encryption ?? 'aws:kms' }),
      ...(kmsKey !== null && { 'x-amz-server-side-encryption-aws-kms-key-id': kmsKey }),
      'content-length': String(size),
      'content-md5': await md5Of(this.#host, parts),
      'content-type': 'application/octet-stream',
    }
    const request: S3Request = { method: 'PUT', key, headers, body: parts, size }
    const reply = await this.#send(request)
    if (reply.status !== 200 || textAt(rootOf(reply.body), 'Code') !== undefined) throw failure(request, reply)
  }

  async get(key: string, position: number, size: number): Promise<Uint8Array> {
    const request: S3Request = {
      method: 'GET',
      key,
      headers: { range: `bytes=${position}-${position + size - 1}` },
      size,
    }
    const reply = await this.#send(request)
    // Some stores respond to a range that covers the whole object as to a plain GET.
    const isRange = reply.status === 206 || (reply.status === 200 && position === 0)
    if (isRange && reply.body.length >= size) return reply.body.subarray(0, size)
    if (isRange || reply.status === 416) throw new StoreError('damaged', `${key} is too short`)
    throw failure(request, reply)
  }

  /** A store may end a page among delete markers, before any key. The listing then goes on where the store says. */
  async list(prefix: string, after: string): Promise<ObjectPage> {
    const base = this.#options.prefix
    const start = (name: string): Query => (after === '' ? [] : [[name, base + after]])
    const asked = new Set<string>()
    for (let cursor = start('marker'); !asked.has(String(cursor)) && asked.size < MAX_EMPTY_PAGES;) {
      asked.add(String(cursor))
      const query: Query = [...cursor, ['prefix', base + prefix]]
      const request: S3Request = { method: 'GET', key: null, query, size: MAX_LISTING_SIZE }
      const reply = await this.#send(request)
      const root = rootOf(reply.body)
      // Another server's page must not pass for an empty bucket.
      if (reply.status !== 200 || root?.name !== 'ListBucketResult') throw failure(request, reply)
      const entries = childrenOf(root, 'Contents')
      const objects = entries
        .map((object) => ({ key: textAt(object, 'Key') ?? '', size: Number(textAt(object, 'Size')) }))
        .filter(({ key }) => key.startsWith(base + prefix) && key > base + after && !key.endsWith('/'))
        .map(({ key, size }) => ({ key: key.slice(base.length), size }))
      const isLast = textAt(root, 'IsTruncated') !== 'true'
      if (isLast || objects.length > 0) return { objects, isLast }
      const token = textAt(root, 'NextContinuationToken')
      const marker = textAt(root, 'NextMarker') || textAt(entries.at(-1), 'Key')
      // AWS promises a token only in the second version of the listing.
      if (token) cursor = [['continuation-token', token], LIST_V2]
      else cursor = marker ? [['marker', marker]] : [LIST_V2, ...start('start-after')]
    }
    throw new StoreError('failed', `the listing of ${prefix} does not advance`)
  }

  async delete(key: string): Promise<void> {
    const request: S3Request = { method: 'DELETE', key, size: 0 }
    const reply = await this.#send(request)
    if (reply.status === 200 || reply.status === 204) return
    const error = failure(request, reply)
    if (error.reason !== 'missing') throw error
  }

  /** Every request may be repeated, because an object never changes. */
  async #send(request: S3Request): Promise<HttpReply> {
    const { timers, random } = this.#host
    // S3 forbids using the target of a redirect for later requests.
    let url = this.#urlOf(request)
    let { region } = this.#options
    let throttled: HttpReply | null = null
    for (let attempt = 1; ; attempt++) {
      const isLast = attempt >= MAX_ATTEMPTS
      try {
        const reply = await this.#sendOnce(request, url, region)
        const target = reply.status === 307 ? redirectTarget(url, reply.location) : null
        const isRetried = target !== null || this.#correctClock(reply) || RETRIED_STATUSES.includes(reply.status)
        throttled = THROTTLED.statuses.includes(reply.status) && attempt < THROTTLED.maxAttempts ? reply : null
        if ((isLast && throttled === null) || !isRetried) return reply
        if (target !== null) [url, region] = [target, parseS3Host(target.hostname).region ?? region]
      } catch (error) {
        if (!(error instanceof NetworkError)) throw error
        if (throttled !== null && this.#options.signal?.aborted) return throttled
        if (isLast || this.#options.signal?.aborted) throw new StoreUnavailable(`${nameOf(request)}: ${error.message}`)
      }
      await sleep(timers, 1 + random.below(backoffMs(RETRY, attempt - 1)))
    }
  }

  /** Returns whether the store has refused the request's time, and told its own. */
  #correctClock({ status, body, date }: HttpReply): boolean {
    const root = status === 403 ? rootOf(body) : null
    if (textAt(root, 'Code') !== 'RequestTimeTooSkewed') return false
    const skewMs = Date.parse(textAt(root, 'ServerTime') ?? date ?? '') - this.#host.clock.now()
    if (Number.isNaN(skewMs)) return false
    this.#skewMs = skewMs
    this.#host.logger.warn("the store has refused a request's time, so its own clock is used", { skewMs })
    return true
  }

  #urlOf({ key, query = [] }: S3Request): URL {
    const { bucketUrl, prefix } = this.#options
    const path = key === null ? '' : (prefix + key).split('/').map(percentEncode).join('/')
    const search = query.map((pair) => pair.map(percentEncode).join('=')).join('&')
    return new URL(`${bucketUrl}${path}${search && '?'}${search}`)
  }

  async #sendOnce({ method, query = [], headers, body, size }: S3Request, url: URL, region: string) {
    const { credentials, tls, signal } = this.#options
    const { accessKey, secretKey, sessionToken } = await credentials()
    const scope = { time: formatTime(this.now()), region, service: 's3' }
    const bodyHash = body === undefined ? EMPTY_PAYLOAD : UNSIGNED_PAYLOAD
    const signed = {
      ...headers,
      ...(sessionToken !== undefined && { 'x-amz-security-token': sessionToken }),
      host: url.host,
      'x-amz-content-sha256': bodyHash,
      'x-amz-date': scope.time,
    }
    const parts = { method, path: url.pathname, query, headers: Object.entries(signed), bodyHash }
    return await this.#host.http.send({
      url: url.href,
      method,
      headers: { ...signed, authorization: authorizationOf(accessKey, secretKey, scope, parts) },
      body,
      ...(tls && { tls, keepsAlive: true }),
      signal,
      idleTimeoutMs: IDLE_TIMEOUT_MS,
      timeoutMs: 2 * IDLE_TIMEOUT_MS + Math.ceil(size / MIN_BYTES_PER_MS),
      maxSize: Math.max(MAX_ERROR_SIZE, body === undefined ? size : 0),
    })
  }
}

const nameOf = ({ method, key }: S3Request): string => (key === null ? 'listing the bucket' : `${method} ${key}`)

function failure(request: S3Request, { status, body }: HttpReply): StoreError {
  const root = rootOf(body)
  const code = textAt(root, 'Code')
  const region = textAt(root, 'Region')
  const said = [code, textAt(root, 'Message'), region && `(milena.remote.region is ${region})`].filter(Boolean)
  const message = `${nameOf(request)}: the store responds with ${status} ${said.join(': ').slice(0, MAX_QUOTED_LENGTH)}`
  if (RETRIED_STATUSES.includes(status)) return new StoreUnavailable(message.trim())
  if (code === 'InvalidObjectState') return new ObjectArchived(`${message.trim()} (the object is archived)`)
  // A missing bucket, or a proxy's 404, says nothing about the object.
  return new StoreError(code === 'NoSuchKey' ? 'missing' : 'failed', message.trim())
}

/** Hashing a segment takes about 30 ms, so the event loop turns between its blocks. */
function md5Of({ offload }: S3Host, parts: readonly Uint8Array[]): Promise<string> {
  const hash = createHash('md5')
  const inPieces = async (nextTurn: () => Promise<void>): Promise<string> => {
    for (const part of parts) {
      hash.update(part)
      await nextTurn()
    }
    return hash.digest('base64')
  }
  return offload(inPieces, () => parts.reduce((all, part) => all.update(part), hash).digest('base64'))
}
