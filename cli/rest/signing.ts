// Signs a request with an access key, in the first dialect of service/api/keystone/signatures.ts.

import { createHash, createHmac } from 'node:crypto'
import { percentEncode } from '../../client/aws/signature-v4.ts'
import { compareText } from '../../client/partitions.ts'
import type { HttpCall } from './http.ts'

const ALGORITHM = 'SDK-HMAC-SHA256'

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex')

export function signatureHeaders(
  accessKey: string,
  secret: string,
  { method, path, body = '' }: HttpCall,
  now = new Date(),
) {
  const date = now.toISOString().replace(/[-:]|\.\d+/g, '')
  const [pathname = '', query] = path.split('?')
  const pairs = [...new URLSearchParams(query)].sort(([a, x], [b, y]) => compareText(a, b) || compareText(x, y))
  const canonical = [
    method,
    decodeURIComponent(pathname).split('/').map(percentEncode).join('/').replace(/\/?$/, '/'),
    pairs.map((pair) => pair.map(percentEncode).join('=')).join('&'),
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
