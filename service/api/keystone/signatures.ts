// Requests that are signed with an access key. Both dialects hash the same canonical request:
//
//   METHOD \n path/ \n sorted query \n name:value\n … \n name;name \n SHA-256 of the body
//
//   Access=KEY                                       signs with the secret itself (the vendor's SDKs)
//   Credential=KEY/DAY/REGION/SERVICE/sdk_request    signs with a key derived for that scope (gophertelekomcloud)

import { createHash, createHmac, timingSafeEqual } from 'node:crypto'
import { percentEncode } from '../../../client/aws/signature-v4.ts'
import { compareText } from '../../../client/partitions.ts'
import type { HttpRequest } from '../../../host/http.ts'

const ALGORITHM = 'SDK-HMAC-SHA256'
const KEY_AND_SCOPE = String.raw`(?:Access=([\w.-]+)|Credential=([\w.-]+)/(\d{8}/[\w.-]*/[\w.-]*/sdk_request))`
const AUTHORIZATION = new RegExp(
  String.raw`^${ALGORITHM} ${KEY_AND_SCOPE}, ?SignedHeaders=([\w;.-]+), ?Signature=([0-9a-f]{64})$`,
)
const DATE = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/

export interface Signature {
  readonly accessKey: string
  /** null in the first dialect. */
  readonly scope: string | null
  readonly signedHeaders: string
  readonly value: Buffer
}

type SignedRequest = Pick<HttpRequest, 'method' | 'path' | 'query' | 'headers'>
type Pair = readonly [name: string, value: string]

export function parseAuthorization(header: string): Signature | null {
  const [, access, credential, scope = null, signedHeaders = '', hex = ''] = AUTHORIZATION.exec(header) ?? []
  const accessKey = access ?? credential
  if (accessKey === undefined || repeatsHeader(signedHeaders.split(';'))) return null
  return { accessKey, scope, signedHeaders, value: Buffer.from(hex, 'hex') }
}

/** Each mention copies the header into the canonical request, so 16 KiB of headers could expand to 32 MiB. */
export const repeatsHeader = (signedHeaders: readonly string[]): boolean =>
  new Set(signedHeaders).size < signedHeaders.length

/** The time of X-Sdk-Date; NaN if it is missing or malformed. */
export function signingTimeMs({ headers }: SignedRequest): number {
  const text = headers['x-sdk-date'] ?? ''
  return DATE.test(text) ? Date.parse(text.replace(DATE, '$1-$2-$3T$4:$5:$6Z')) : Number.NaN
}

export function isSignedBy(secret: string, signature: Signature, request: SignedRequest, body: Uint8Array): boolean {
  const { scope, signedHeaders, value } = signature
  const date = request.headers['x-sdk-date'] ?? ''
  if (scope !== null && !date.startsWith(scope.slice(0, 8))) return false
  const key = scope === null ? secret : scope.split('/').reduce<string | Buffer>(hmac, `SDK${secret}`)
  const path = canonicalPath(request.path)
  const headers = signedHeaders.split(';').map((name) => {
    const text = Object.hasOwn(request.headers, name) ? (request.headers[name] ?? '') : ''
    return `${name}:${scope === null ? text : text.replace(/[ \t]+/g, ' ')}\n`
  })
  return queriesAndHashes(signature, request, body).some(([query, bodyHash]) => {
    const canonical = [request.method, path, query, headers.join(''), signedHeaders, bodyHash].join('\n')
    const lines = [ALGORITHM, date, ...(scope === null ? [] : [scope]), sha256(Buffer.from(canonical, 'latin1'))]
    return timingSafeEqual(hmac(key, lines.join('\n')), value)
  })
}

/** The forms in which real clients sign the query and the body of this request. All of them cover the body. */
function queriesAndHashes({ scope }: Signature, request: SignedRequest, body: Uint8Array): Pair[] {
  const pairs: Pair[] = [...request.query]
  const sorted = joined(pairs.toSorted(([a, x], [b, y]) => compareText(a, b) || compareText(x, y)))
  const forms: Pair[] = [[sorted, sha256(body)]]
  if (scope === null || pairs.length === 0) return forms
  // gophertelekomcloud signs only the first value of a repeated name, and sorts without regard to case.
  const firsts = [...new Map(pairs.toReversed())].sort(([a], [b]) => compareText(a.toLowerCase(), b.toLowerCase()))
  forms.push([joined(firsts), forms[0]![1]])
  if (request.method === 'POST' && body.length === 0) {
    const asForm = joined(pairs.toSorted(([a], [b]) => compareText(a, b))).replaceAll('%20', '+')
    forms.push(['', sha256(asForm)])
  }
  return forms
}

const sha256 = (data: string | Uint8Array): string => createHash('sha256').update(data).digest('hex')
const hmac = (key: string | Buffer, text: string): Buffer => createHmac('sha256', key).update(text).digest()
const joined = (pairs: readonly Pair[]): string => pairs.map((pair) => pair.map(percentEncode).join('=')).join('&')

/** The router has refused a path that cannot be decoded. */
function canonicalPath(path: string): string {
  const encoded = decodeURIComponent(path).split('/').map(percentEncode).join('/')
  return encoded.endsWith('/') ? encoded : `${encoded}/`
}
