// AWS Signature Version 4, for those who sign requests and for those who verify them.
//
//   canonical request   METHOD \n path \n sorted query \n name:value\n … \n name;name \n SHA-256 of the body
//   string to sign      AWS4-HMAC-SHA256 \n time \n DAY/REGION/SERVICE/aws4_request \n SHA-256 of the canonical request
//   key                 the secret, passed through one HMAC for each part of that scope

import { createHmac, createSecretKey, hash, type KeyObject } from 'node:crypto'
import { compareText } from '../partitions.ts'

export const ALGORITHM = 'AWS4-HMAC-SHA256'

const CREDENTIAL = String.raw`Credential=([\w.-]{1,128})/(\d{8})/([\w.-]{1,64})/([\w.-]{1,64})/aws4_request`
const AUTHORIZATION = new RegExp(
  String.raw`^${ALGORITHM} ${CREDENTIAL}, *SignedHeaders=([\w;.-]+), *Signature=([0-9a-f]{64})$`,
)
const TIME = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/

const MAX_CACHED_KEYS = 1000

type Pair = readonly [name: string, value: string]

/** What a signature is valid for. */
export interface Scope {
  /** As in X-Amz-Date: yyyyMMddTHHmmssZ. */
  readonly time: string
  readonly region: string
  readonly service: string
}

export interface SignedParts {
  readonly method: string
  /** Percent-encoded, as in the request line. */
  readonly path: string
  /** Decoded. */
  readonly query: Iterable<Pair>
  /** The signed headers, with names in lower case. Each character of a value stands for one byte. */
  readonly headers: Iterable<Pair>
  /** `sha256Hex` of the body. */
  readonly bodyHash: string
}

export interface Authorization {
  readonly accessKey: string
  readonly day: string
  readonly region: string
  readonly service: string
  readonly signedHeaders: readonly string[]
  /** 64 hexadecimal digits. */
  readonly signature: string
}

export const sha256Hex = (data: string | Uint8Array): string => hash('sha256', data)

export const formatTime = (timeMs: number): string => new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, '')

/** Most requests of one second have the same time. */
let lastTime = { text: '', ms: Number.NaN }

/** Epoch milliseconds; NaN if the text is no time. */
export function parseTime(text: string): number {
  if (text !== lastTime.text) {
    lastTime = { text, ms: TIME.test(text) ? Date.parse(text.replace(TIME, '$1-$2-$3T$4:$5:$6Z')) : Number.NaN }
  }
  return lastTime.ms
}

/** The value of the Authorization header. */
export function authorizationOf(accessKey: string, secret: string, scope: Scope, parts: SignedParts): string {
  const headers = sorted(parts.headers)
  const names = headers.map(([name]) => name).join(';')
  const signature = signatureOf(secret, scope, { ...parts, headers })
  return `${ALGORITHM} Credential=${accessKey}/${scopeText(scope)}, SignedHeaders=${names}, Signature=${signature}`
}

export function parseAuthorization(header: string): Authorization | null {
  const [, accessKey, day = '', region = '', service = '', names = '', signature = ''] =
    AUTHORIZATION.exec(header) ?? []
  if (accessKey === undefined) return null
  return { accessKey, day, region, service, signedHeaders: names.split(';'), signature }
}

/** 64 hexadecimal digits. */
export function signatureOf(secret: string, scope: Scope, parts: SignedParts): string {
  // Every service but S3 encodes the path a second time.
  const path = scope.service === 's3' || parts.path === '/' ? parts.path : parts.path.replace(/[^/]+/g, percentEncode)
  const query = canonicalQuery(parts.query)
  const canonical = `${parts.method}\n${path}\n${query}\n${canonicalHeaders(parts.headers)}\n${parts.bodyHash}`
  const toSign = `${ALGORITHM}\n${scope.time}\n${scopeText(scope)}\n${sha256Hex(Buffer.from(canonical, 'latin1'))}`
  return createHmac('sha256', signingKey(secret, scope)).update(toSign).digest('hex')
}

function canonicalQuery(query: Iterable<Pair>): string {
  const encoded: Pair[] = []
  for (const [name, value] of query) encoded.push([percentEncode(name), percentEncode(value)])
  return sorted(encoded)
    .map((pair) => pair.join('='))
    .join('&')
}

function canonicalHeaders(headers: Iterable<Pair>): string {
  let [lines, names] = ['', '']
  for (const [name, value] of sorted(headers)) {
    names += lines === '' ? name : `;${name}`
    lines += `${name}:${collapseSpaces(value)}\n`
  }
  return `${lines}\n${names}`
}

/** A key serves for a day, and deriving it takes longer than all the rest of a signature. */
const signingKeys = new Map<string, KeyObject>()

function signingKey(secret: string, scope: Scope): KeyObject {
  const id = `${scopeText(scope)}\n${secret}`
  const known = signingKeys.get(id)
  if (known !== undefined) return known
  const key = createSecretKey(
    scopeText(scope)
      .split('/')
      .reduce(hmac, Buffer.from(`AWS4${secret}`)),
  )
  if (signingKeys.size >= MAX_CACHED_KEYS) signingKeys.clear()
  signingKeys.set(id, key)
  return key
}

/** Encodes all but the unreserved characters of RFC 3986. */
export function percentEncode(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, (one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`)
}

const scopeText = ({ time, region, service }: Scope): string => `${time.slice(0, 8)}/${region}/${service}/aws4_request`
const collapseSpaces = (value: string): string =>
  /[ \t]/.test(value) ? value.replace(/[ \t]+/g, ' ').replace(/^ | $/g, '') : value
const hmac = (key: Buffer, text: string): Buffer => createHmac('sha256', key).update(text).digest()
const sorted = (pairs: Iterable<Pair>): Pair[] =>
  [...pairs].sort(([a, x], [b, y]) => compareText(a, b) || compareText(x, y))
