// The responses of AWS's JSON protocol, and an error in XML for a client that reads nothing else.

import type { Random } from '../../../host/host.ts'
import type { HttpRequest, HttpResponse } from '../../../host/http.ts'
import type { ApiFailure } from '../../http/failure.ts'
import { jsonResponse } from '../../http/json-response.ts'
import { newUuid } from '../../uuid.ts'
import { sqsFailureOf } from './errors.ts'

export const isJsonProtocol = ({ headers }: HttpRequest): boolean => headers['x-amz-target'] !== undefined

const headersOf = (random: Random) => ({
  'Content-Type': 'application/x-amz-json-1.0',
  'x-amzn-RequestId': newUuid(random),
})

export const resultResponse = (random: Random, result: object): HttpResponse =>
  jsonResponse(200, result, headersOf(random))

export function errorResponse(random: Random, cause: ApiFailure, request: HttpRequest): HttpResponse {
  const failure = sqsFailureOf(cause)
  const { type, queryCode, message } = failure
  const status = failure.status === 401 ? 403 : failure.status
  const fault = failure.isSendersFault ? 'Sender' : 'Receiver'
  const headers = { ...failure.headers, ...headersOf(random), 'x-amzn-query-error': `${queryCode};${fault}` }
  if (isJsonProtocol(request)) return jsonResponse(status, { __type: `com.amazonaws.sqs#${type}`, message }, headers)
  const text = message.replace(/[<>&]/g, (character) => `&#${character.charCodeAt(0)};`)
  const xml =
    '<?xml version="1.0"?><ErrorResponse xmlns="http://queue.amazonaws.com/doc/2012-11-05/">' +
    `<Error><Type>${fault}</Type><Code>${queryCode}</Code><Message>${text}</Message><Detail/></Error>` +
    `<RequestId>${headers['x-amzn-RequestId']}</RequestId></ErrorResponse>`
  return { status, headers: { ...headers, 'Content-Type': 'text/xml' }, body: [Buffer.from(xml)] }
}
