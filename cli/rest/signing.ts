// Signs a request with an access key, in the first dialect of service/api/keystone/signatures.ts.

import { createHash, createHmac } from 'node:crypto'
import type { HttpCall } from './http.ts'

const ALGORITHM = 'SDK-HMAC-SHA256'

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex')
const compare = (a: string, b: string): number => (a < b ? -1 : Number(a > b))
const encode = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, (one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`)

export function signatureHeaders(
  accessKey: string,
  secret: string,
  { method, path, body = '' }: HttpCall,
  now = new Date(),
) {
  const date = now.toISOString().replace(/[-:]|\.\d+/g, '')
  const [pathname = '', query] = path.split('?')
  const pairs = [...new URLSearchParams(query)].sort(([a, x], [b, y]) => compare(a, b) || compare(x, y))
  const canonical = [
    method,
    decodeURIComponent(pathname).split('/').map(encode).join('/').replace(/\/?$/, '/'),
    pairs.map((pair) => pair.map(encode).join('=')).join('&'),
    `x-sdk-date:${date}\n`,
    'x-sdk-date',
    sha256(body),
  ].join('\n')
  const signature = createHmac('sha256', secret)
    .update([ALGORITHM, date, sha256(canonical)].join('\n'))
    .digest('hex')
  return {
    'x-sdk-date': date,
    authorization: `${ALGORITHM} Access=${accessKey}, SignedHeaders=x-sdk-date, Signature=${signature}`,
  }
}
