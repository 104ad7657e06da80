// Pauses and resumes a group, and cancels messages.

import { type Static, Type } from 'typebox'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { type Route, route } from '../../../http/route.ts'
import { CANCEL_RESULTS, cancelMessages } from '../../../queues/cancel.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { setPaused } from '../../../queues/pause.ts'
import {
  auditedGroup,
  auditedQueue,
  GROUP,
  GroupParams,
  groupIds,
  MessageIds,
  ownPaths,
  QUEUE,
  QueueParams,
} from './schemas.ts'

const CancelRequest = Type.Object({ ids: MessageIds })

const Cancelled = Type.Object({
  messages: Type.Array(Type.Object({ id: Type.String(), result: oneOf(CANCEL_RESULTS) })),
})
export type Cancelled = Static<typeof Cancelled>

export const controlRoutes = (context: QueueContext): Route[] => [
  pauseRoute(context, 'pause', 'Pauses a group: its workers get no messages, while sends go on'),
  pauseRoute(context, 'resume', 'Resumes a paused group'),
  route({
    method: 'POST',
    paths: ownPaths(`${QUEUE}/messages/cancel`),
    summary: 'Cancels messages that are delayed, or wait for a worker or a retry',
    access: 'user',
    params: QueueParams,
    body: CancelRequest,
    pool: 'job_lookups',
    responses: { 200: Cancelled },
    audit: { name: 'cancelMessages', resources: auditedQueue },
    handle: async ({ caller, params, body: { ids } }) => {
      const results = await cancelMessages(context, caller, params.queue_id, ids)
      return jsonResponse(200, { messages: ids.map((id, at) => ({ id, result: results[at] })) })
    },
  }),
]

function pauseRoute(context: QueueContext, verb: 'pause' | 'resume', summary: string): Route {
  return route({
    method: 'POST',
    paths: ownPaths(`${GROUP}/${verb}`),
    summary,
    access: 'user',
    params: GroupParams,
    responses: { 204: null },
    audit: { name: `${verb}Group`, resources: auditedGroup },
    handle: async ({ caller, params }) => {
      await setPaused(context, caller, groupIds(params), verb === 'pause')
      return NO_CONTENT
    },
  })
}
