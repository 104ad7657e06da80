// The media types of the registry's API, which are all JSON.

import type { HttpRequest } from '../../../host/http.ts'
import { ApiFailure } from '../../http/failure.ts'
import { MEDIA_TYPE } from './responses.ts'

/** In the order of preference. */
const PRODUCED = [MEDIA_TYPE, 'application/vnd.schemaregistry+json', 'application/json']
const CONSUMED = [...PRODUCED, 'application/octet-stream']

/** The type of the response; null if the client accepts none. */
export function responseTypeOf({ headers: { accept } }: HttpRequest): string | null {
  if (!accept || accept === '*/*' || accept.startsWith(MEDIA_TYPE)) return MEDIA_TYPE
  let best: { type: string | null; quality: number } = { type: null, quality: 0 }
  for (const range of accept.toLowerCase().split(',')) {
    const name = nameOf(range)
    const type = name.startsWith('*') || name === 'application/*' ? MEDIA_TYPE : PRODUCED.find((one) => one === name)
    const quality = Number(/;\s*q=([\d.]+)/.exec(range)?.[1] ?? 1)
    if (type !== undefined && quality > best.quality) best = { type, quality }
  }
  return best.type
}

/** Throws ApiFailure. */
export function checkMediaTypes(request: HttpRequest): void {
  if (responseTypeOf(request) === null) throw new ApiFailure(406, 406, 'HTTP 406 Not Acceptable')
  const type = request.headers['content-type']
  const hasBody = request.method === 'POST' || request.method === 'PUT'
  if (hasBody && type && !CONSUMED.includes(nameOf(type.toLowerCase()))) {
    throw new ApiFailure(415, 415, 'HTTP 415 Unsupported Media Type')
  }
}

const nameOf = (type: string): string => type.split(';', 1)[0]!.trim()
