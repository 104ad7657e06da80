// The operations of Amazon SQS's JSON API (docs/reference/sqs.md). This module is loaded by the first such request.

import type { HttpRequest } from '../../../host/http.ts'
import type { CallCounts } from '../../http/call-counts.ts'
import { RestDispatcher } from '../../http/dispatcher.ts'
import type { Route } from '../../http/route.ts'
import type { Match } from '../../http/router.ts'
import type { Identity } from '../../identity/identity.ts'
import type { QueueContext } from '../../queues/context.ts'
import { acknowledgeOperations } from './acknowledge.ts'
import { signatureV4 } from './authentication.ts'
import { quoted, SqsFailure, sqsErrors } from './errors.ts'
import { moveTaskOperations } from './move-tasks.ts'
import { queueOperations } from './queues.ts'
import { receiveOperation } from './receive.ts'
import { errorResponse, isJsonProtocol } from './responses.ts'
import { sendOperations } from './send.ts'
import { tagOperations } from './tags.ts'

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
  const byTarget = new Map<string, Match>()
  for (const route of sqsRoutes(context)) {
    const name = route.summary
    byTarget.set(`AmazonSQS.${name}`, { route, params: {}, api: `SQS ${name}`, isRead: route.access === 'read-only' })
  }
  return new RestDispatcher(
    context,
    {
      find: (request) => find(byTarget, request),
      authentication: signatureV4(identity),
      errorTables: [sqsErrors],
      failureResponse: (failure, request) => errorResponse(context.services.host.random, failure, request),
    },
    counts,
  )
}

/** The path does not matter: some clients send to `/`, and others to the queue's URL. */
function find(byTarget: ReadonlyMap<string, Match>, request: HttpRequest): Match {
  if (!isJsonProtocol(request)) {
    const message = 'Only the JSON protocol of SQS is supported, not the query protocol with XML. Use a newer SDK.'
    throw new SqsFailure('UnsupportedOperation', message)
  }
  const target = request.headers['x-amz-target'] ?? ''
  const match = request.method === 'POST' ? byTarget.get(target) : undefined
  if (match !== undefined) return match
  throw new SqsFailure('InvalidAction', `${request.method} with ${quoted(target)} is not valid for this endpoint.`)
}
