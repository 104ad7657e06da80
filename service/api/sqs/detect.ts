// Tells the requests of AWS clients from those for the REST API and the console, before either API is loaded.

import type { HttpRequest } from '../../../host/http.ts'

const QUEUE_PATH = /^\/(\d{12}|[\da-f]{32})\/./

export const isAtQueueUrl = ({ path }: HttpRequest): boolean => QUEUE_PATH.test(path)

export const isJsonProtocol = ({ headers }: HttpRequest): boolean => headers['x-amz-target'] !== undefined

/** Also true of unsigned forms and of other AWS services, so that their clients get an error that they can read. */
export function isAwsRequest(request: HttpRequest): boolean {
  const { headers, path, query } = request
  return (
    isJsonProtocol(request) ||
    headers['authorization']?.startsWith('AWS4-') === true ||
    query.has('Action') ||
    isAtQueueUrl(request) ||
    (request.method === 'POST' && path === '/' && /x-www-form-urlencoded/.test(headers['content-type'] ?? ''))
  )
}
