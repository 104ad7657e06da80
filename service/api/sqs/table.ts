// The operations of Amazon SQS (docs/reference/sqs.md), and how a request of either protocol names one. This module is
// loaded by the first such request.

import type { HttpRequest } from '../../../host/http.ts'
import type { CallCounts } from '../../http/call-counts.ts'
import { RestDispatcher } from '../../http/dispatcher.ts'
import type { Route } from '../../http/route.ts'
import type { Match } from '../../http/router.ts'
import type { Identity } from '../../identity/identity.ts'
import type { QueueContext } from '../../queues/context.ts'
import { acknowledgeOperations } from './acknowledge.ts'
import { serviceOf, signatureV4 } from './authentication.ts'
import { getCallerIdentity } from './caller-identity.ts'
import { isAtQueueUrl, isJsonProtocol } from './detect.ts'
import { quoted, SqsFailure, sqsErrors } from './errors.ts'
import { moveTaskOperations } from './move-tasks.ts'
import { actionOf, readInput } from './query/form.ts'
import { queueOperations } from './queues.ts'
import { receiveOperation } from './receive.ts'
import { errorResponse } from './responses.ts'
import { MAX_REQUEST_SIZE, sendOperations } from './send.ts'
import { tagOperations } from './tags.ts'

type Matches = ReadonlyMap<string, Match>

/** The query protocol takes these only at the endpoint itself. */
const WITHOUT_QUEUE = new Set(['CreateQueue', 'ListQueues'])

const missingAction = () => new SqsFailure('MissingAction', 'The request must contain the parameter Action.')
const invalidAction = (what: string) => new SqsFailure('InvalidAction', `${what} is not valid for this endpoint.`)

/** Stands for the operation until the body that names it is read, so it has the limits of a send. */
const UNREAD_FORM = matchOf('SQS', {
  method: 'POST',
  paths: ['/'],
  summary: 'form',
  access: 'authenticated',
  maxBodySize: MAX_REQUEST_SIZE,
  movesMessages: true,
  responses: {},
  audit: null,
  handle: () => Promise.reject(missingAction()),
})

/** A route's summary is the name of its operation. */
export function sqsRoutes(context: QueueContext): Route[] {
  const operations = {
    ...queueOperations,
    ...tagOperations,
    ...sendOperations,
    ReceiveMessage: receiveOperation(),
    ...acknowledgeOperations,
    ...moveTaskOperations,
  }
  return Object.entries(operations).map(([name, operation]) => operation(context, name))
}

export function createSqsDispatcher(identity: Identity, counts: CallCounts, context: QueueContext): RestDispatcher {
  const sqs = sqsRoutes(context).map((route) => matchOf('SQS', route))
  const byTarget = new Map(sqs.map((match) => [`AmazonSQS.${match.route.summary}`, match]))
  const byService = new Map([
    ['sqs', byAction(sqs)],
    ['sts', byAction([matchOf('STS', getCallerIdentity(context, 'GetCallerIdentity'))])],
  ])
  return new RestDispatcher(
    context,
    {
      find: (request) => (isJsonProtocol(request) ? findJson(byTarget, request) : findQuery(byService, request)),
      authentication: signatureV4(identity),
      errorTables: [sqsErrors],
      targetOf: queueNamedIn,
      failureResponse: (failure, request) => errorResponse(context.services.host.random, failure, request),
    },
    counts,
  )
}

/** A member that the operation does not have is not validated, so it can be of any type. */
function queueNamedIn(body: unknown): string | undefined {
  const { QueueUrl, QueueName } = (body ?? {}) as Record<string, unknown>
  return [QueueUrl, QueueName].find((value) => typeof value === 'string')
}

function matchOf(service: string, route: Route): Match {
  return { route, params: {}, api: `${service} ${route.summary}`, isRead: route.access === 'read-only' }
}

/** The same operations in the query protocol. */
function byAction(matches: readonly Match[]): Matches {
  const entries = matches.map((match): [string, Match] => {
    const { summary: name, body: schema = {} } = match.route
    return [name, { ...match, decode: (request, body) => readInput(name, schema, request, body) }]
  })
  return new Map(entries)
}

/** The path does not matter: some clients send to `/`, and others to the queue's URL. */
function findJson(byTarget: Matches, { method, headers }: HttpRequest): Match {
  const target = headers['x-amz-target'] ?? ''
  const match = method === 'POST' ? byTarget.get(target) : undefined
  if (match !== undefined) return match
  throw invalidAction(`${method} with ${quoted(target)}`)
}

function findQuery(byService: ReadonlyMap<string, Matches>, request: HttpRequest): Match {
  const { method, query } = request
  const service = serviceOf(request)
  const matches = byService.get(service)
  if (matches === undefined) {
    const message = `${service.toUpperCase()} is not supported. Milena serves SQS, and GetCallerIdentity of STS.`
    throw new SqsFailure('UnsupportedOperation', message)
  }
  if (method !== 'GET' && method !== 'POST') throw invalidAction(`The method ${method}`)
  const named = (action: string): Match => {
    if (action === '') throw missingAction()
    const match = matches.get(action)
    const isMisplaced = WITHOUT_QUEUE.has(action) && isAtQueueUrl(request)
    if (match === undefined || isMisplaced) throw invalidAction(`The action ${quoted(action)}`)
    return match
  }
  const action = query.get('Action')
  if (action === null && method === 'GET') throw new SqsFailure('UnknownOperationException', 'The URL has no Action.')
  return action === null ? { ...UNREAD_FORM, forBody: (body) => named(actionOf(body)) } : named(action)
}
