// Sets a group's limits, and pauses it for a time.

import { Type } from 'typebox'
import { LIMIT_NAMES, LIMITS, MAX_LIMIT, MAX_PAUSE_MS } from '../../../../protocol/group-limits.ts'
import { invalid } from '../../../errors.ts'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { type Route, route } from '../../../http/route.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { setLimits } from '../../../queues/limits.ts'
import { pauseFor } from '../../../queues/pause.ts'
import { auditedGroup, GROUP, GroupParams, groupIds, ownPaths } from './schemas.ts'

const rate = ({ doc }: { doc: string }) => Type.Optional(Type.String({ maxLength: 100, description: doc }))
const count = ({ doc }: { doc: string }) =>
  Type.Optional(Type.Integer({ minimum: 1, maximum: MAX_LIMIT, description: doc }))

export const Limits = Type.Object({
  rate: rate(LIMITS.rate),
  concurrency: count(LIMITS.concurrency),
  key_rate: rate(LIMITS.key_rate),
  key_concurrency: count(LIMITS.key_concurrency),
})

export const limitRoutes = (context: QueueContext): Route[] => [
  route({
    method: 'PUT',
    paths: ownPaths(`${GROUP}/limits`),
    summary: "Replaces a group's limits of rate and concurrency; {} removes them",
    access: 'user',
    params: GroupParams,
    body: Limits,
    responses: { 200: Limits },
    audit: { name: 'setGroupLimits', resources: auditedGroup },
    handle: async ({ caller, params, body, rawBody }) => {
      // A misspelled limit must not leave the group without one.
      const unknown = Object.keys(JSON.parse(Buffer.from(rawBody).toString() || '{}')).find(
        (name) => !Object.hasOwn(LIMITS, name),
      )
      if (unknown !== undefined)
        throw invalid(`The limits are ${LIMIT_NAMES.join(', ')}, and no ${unknown.slice(0, 100)}.`)
      return jsonResponse(200, await setLimits(context, caller, groupIds(params), body))
    },
  }),
  route({
    method: 'POST',
    paths: ownPaths(`${GROUP}/pause-for`),
    summary: 'Pauses a group for a time, unless it is paused for longer already',
    access: 'user',
    params: GroupParams,
    body: Type.Object({ duration_ms: Type.Integer({ minimum: 0, maximum: MAX_PAUSE_MS }) }),
    responses: { 204: null },
    audit: { name: 'pauseGroupFor', resources: auditedGroup },
    handle: async ({ caller, params, body }) => {
      await pauseFor(context, caller, groupIds(params), body.duration_ms)
      return NO_CONTENT
    },
  }),
]
