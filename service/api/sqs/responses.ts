// Results and errors in the protocol of their request: JSON, or the query protocol with XML or a JSON of its own.

import type { Random } from '../../../host/host.ts'
import type { HttpRequest, HttpResponse } from '../../../host/http.ts'
import type { ApiFailure } from '../../http/failure.ts'
import { jsonBytes, jsonResponse } from '../../http/json-response.ts'
import { newUuid } from '../../uuid.ts'
import { serviceOf } from './authentication.ts'
import { isJsonProtocol } from './detect.ts'
import { sqsFailureOf } from './errors.ts'
import { resultJson } from './query/json.ts'
import { WITHOUT_RESULT } from './query/names.ts'
import { escapeXml, resultXml } from './query/xml.ts'

const SQS_NAMESPACE = 'http://queue.amazonaws.com/doc/2012-11-05/'
const STS_NAMESPACE = 'https://sts.amazonaws.com/doc/2011-06-15/'
/** Applications look for AWS's words, which differ between the protocols for this error. */
const NO_QUEUE_IN_QUERY = 'The specified queue does not exist for this wsdl version.'

const jsonHeaders = (id: string) => ({ 'Content-Type': 'application/x-amz-json-1.0', 'x-amzn-RequestId': id })

/** A receive can be a GET, whose response no proxy may repeat. */
const xmlHeaders = (id: string) => ({
  'Content-Type': 'text/xml',
  'Cache-Control': 'no-store',
  'X-Content-Type-Options': 'nosniff',
  'x-amzn-RequestId': id,
})

const acceptsJson = ({ headers }: HttpRequest): boolean =>
  /^application\/json\s*($|[,;])/i.test(headers['accept'] ?? '')

export function resultResponse(random: Random, request: HttpRequest, operation: string, result: object): HttpResponse {
  const id = newUuid(random)
  if (isJsonProtocol(request)) return jsonResponse(200, result, jsonHeaders(id))
  if (acceptsJson(request)) {
    const shown = WITHOUT_RESULT.has(operation) ? undefined : resultJson(operation, jsonBytes(result))
    const response = { [`${operation}Result`]: shown, ResponseMetadata: { RequestId: id } }
    return jsonResponse(200, { [`${operation}Response`]: response }, { 'x-amzn-RequestId': id })
  }
  const content = WITHOUT_RESULT.has(operation) ? [] : [resultXml(operation, jsonBytes(result))]
  const metadata = `<ResponseMetadata><RequestId>${id}</RequestId></ResponseMetadata>`
  return {
    status: 200,
    headers: xmlHeaders(id),
    body: xmlDocument(request, `${operation}Response`, ...content, metadata),
  }
}

export function errorResponse(random: Random, cause: ApiFailure, request: HttpRequest): HttpResponse {
  const id = newUuid(random)
  const failure = sqsFailureOf(cause)
  const { type, queryCode, message } = failure
  const status = failure.status === 401 ? 403 : failure.status
  const fault = failure.isSendersFault ? 'Sender' : 'Receiver'
  const headers = { ...failure.headers, 'x-amzn-query-error': `${queryCode};${fault}` }
  if (isJsonProtocol(request)) {
    return jsonResponse(status, { __type: `com.amazonaws.sqs#${type}`, message }, { ...headers, ...jsonHeaders(id) })
  }
  const text = type === 'QueueDoesNotExist' ? NO_QUEUE_IN_QUERY : message
  if (acceptsJson(request)) {
    const response = { Error: { Code: queryCode, Message: text, Type: fault }, RequestId: id }
    return jsonResponse(status, response, { ...headers, 'x-amzn-RequestId': id })
  }
  // AWS sends this error without the usual document around it.
  if (type === 'UnknownOperationException') {
    return { status, headers: { ...headers, ...xmlHeaders(id) }, body: [Buffer.from(`<${type}/>`)] }
  }
  const members = `<Type>${fault}</Type><Code>${queryCode}</Code><Message>${escapeXml(text)}</Message>`
  const error = `<Error>${members}<Detail/></Error>`
  const body = xmlDocument(request, 'ErrorResponse', error, `<RequestId>${id}</RequestId>`)
  return { status, headers: { ...headers, ...xmlHeaders(id) }, body }
}

function xmlDocument(request: HttpRequest, root: string, ...content: (string | Uint8Array)[]): Uint8Array[] {
  const namespace = serviceOf(request) === 'sts' ? STS_NAMESPACE : SQS_NAMESPACE
  const parts = [`<?xml version="1.0"?><${root} xmlns="${namespace}">`, ...content, `</${root}>`]
  return parts.map((part) => (typeof part === 'string' ? Buffer.from(part) : part))
}
