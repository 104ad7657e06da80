// Serves the files of the web console (docs/guides/console.md). The first request for one of them loads this module.

import { gunzipSync } from 'node:zlib'
import { bundleConsole } from '../../../console/bundle.mjs'
import { type HttpRequest, type HttpResponse, textResponse } from '../../../host/http.ts'

const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
]

const HEADERS = {
  'Content-Security-Policy': POLICY.join('; '),
  'X-Content-Type-Options': 'nosniff',
  'X-Frame-Options': 'DENY',
  'Cross-Origin-Resource-Policy': 'same-origin',
  // With no-referrer a browser may send `Origin: null`, which counts as another site.
  'Referrer-Policy': 'same-origin',
  // The names have no hash, so that nodes of two versions behind one load balancer both have each file.
  'Cache-Control': 'no-cache',
  Vary: 'Accept, Accept-Encoding',
}

const MEDIA_TYPES: Readonly<Record<string, string>> = {
  html: 'text/html; charset=utf-8',
  js: 'text/javascript; charset=utf-8',
  css: 'text/css; charset=utf-8',
  svg: 'image/svg+xml',
  txt: 'text/plain; charset=utf-8',
}

export type ConsoleFiles = (name: string, request: HttpRequest) => HttpResponse

const acceptsGzip = (header = ''): boolean => /(^|,)\s*gzip\s*($|,|;\s*q=(1|0\.0*[1-9]))/i.test(header)

export async function loadConsoleFiles(): Promise<ConsoleFiles> {
  const files = new Map(
    (await bundleConsole()).map(({ name, hash, gzipBase64 }) => {
      const gzip = Buffer.from(gzipBase64, 'base64')
      // The tag is weak because both encodings have it.
      return [name, { tag: `W/"${hash}"`, gzip, plain: gunzipSync(gzip) }]
    }),
  )
  return (name, request) => {
    const file = files.get(name)
    if (file === undefined) return textResponse(404, 'The console has no such file; it is at /.\n', HEADERS)
    const headers = { ...HEADERS, 'Content-Type': MEDIA_TYPES[name.split('.').at(-1)!]!, ETag: file.tag }
    if (request.headers['if-none-match']?.includes(file.tag)) return { status: 304, headers, body: [] }
    if (!acceptsGzip(request.headers['accept-encoding'])) return { status: 200, headers, body: [file.plain] }
    return { status: 200, headers: { ...headers, 'Content-Encoding': 'gzip' }, body: [file.gzip] }
  }
}
