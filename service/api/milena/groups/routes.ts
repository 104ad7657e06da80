// Lists, describes, resets and deletes groups. Each change is audited where it is made, and not by its route.

import { Type } from 'typebox'
import { deleteGroup } from '../../../../client/admin/groups.ts'
import { GROUP_TYPES } from '../../../../protocol/group-types.ts'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { pageSchema, pagingQuery } from '../../../http/paging.ts'
import { type Route, route } from '../../../http/route.ts'
import type { Monitor } from '../../../monitoring/overview/monitor.ts'
import type { AdminContext } from '../context.ts'
import { foldingMembers, foldingQuery } from '../queue-folding.ts'
import { authorizeUnmanaged } from '../topics/ownership.ts'
import { TopicName } from '../topics/schemas.ts'
import { authorizeLook } from '../visibility.ts'
import { groupDetails, groupPage, SORT_KEYS } from './describe.ts'
import { ResetRequest, reset } from './reset.ts'
import { GroupDetails, ListedGroup, ResetResponse } from './schemas.ts'

const GROUPS = '/milena/v1/groups'
const GROUP = `${GROUPS}/{group}`
const GroupParams = Type.Object({ group: Type.String({ minLength: 1 }) })
const MAX_RESET_BODY_SIZE = 4 * 1024 * 1024
const History = Type.Optional(Type.Boolean({ default: false, description: 'Adds lag_history' }))

export function groupRoutes(context: AdminContext, monitor: Monitor): Route[] {
  const withHistories = async <Group extends { id: string }>(groups: Group[], isWanted = false) => {
    if (!isWanted) return groups
    const histories = await monitor.lagHistories(groups.map(({ id }) => id))
    return groups.map((group, index) => ({
      ...group,
      lag_history: histories[index]!.map(({ ageMs, lag }) => ({ age_ms: Math.round(ageMs), lag })),
    }))
  }
  return [
    route({
      method: 'GET',
      paths: [GROUPS],
      summary: 'Lists classic, consumer, share and streams groups, with the members and the lag of those on the page',
      access: 'domain:read-only',
      query: Type.Object({
        ...pagingQuery(SORT_KEYS),
        ...foldingQuery,
        type: Type.Optional(Type.Enum(GROUP_TYPES)),
        topic: Type.Optional(TopicName),
        counts: Type.Optional(Type.Boolean({ default: true, description: 'false leaves out members, topics and lag' })),
        history: History,
      }),
      responses: {
        200: Type.Object({
          ...pageSchema('groups', ListedGroup).properties,
          ...foldingMembers,
          unavailable_brokers: Type.Array(Type.Integer(), { description: 'Their groups are missing' }),
        }),
      },
      audit: null,
      async handle({ caller, query }) {
        const page = await groupPage(context, caller, query)
        return jsonResponse(200, { ...page, groups: await withHistories(page.groups, query.history) })
      },
    }),
    route({
      method: 'GET',
      paths: [GROUP],
      summary: "Describes a group's members, their assignments, and its lag in offsets and seconds",
      access: 'domain:read-only',
      params: GroupParams,
      query: Type.Object({ history: History }),
      responses: { 200: GroupDetails },
      audit: null,
      async handle({ caller, params: { group }, query }) {
        await authorizeLook(context, caller, 'describe', 'group', group)
        const [details] = await withHistories([await groupDetails(context, caller, group)], query.history)
        return jsonResponse(200, details)
      },
    }),
    route({
      method: 'POST',
      paths: [`${GROUP}/reset`],
      summary: 'Moves the offsets of a group without members; with dry_run, only shows where',
      access: 'domain:full',
      params: GroupParams,
      body: ResetRequest,
      maxBodySize: MAX_RESET_BODY_SIZE,
      responses: { 200: ResetResponse },
      audit: null,
      isAuditedByHandler: true,
      async handle({ caller, params: { group }, body }) {
        await authorizeUnmanaged(context, caller, 'read', 'group', group)
        return jsonResponse(200, await reset(context, caller, group, body))
      },
    }),
    route({
      method: 'DELETE',
      paths: [GROUP],
      summary: 'Deletes a group without members, with its offsets',
      access: 'domain:full',
      params: GroupParams,
      responses: { 204: null },
      audit: null,
      isAuditedByHandler: true,
      async handle({ caller, params: { group } }) {
        await authorizeUnmanaged(context, caller, 'delete', 'group', group)
        await deleteGroup(context.localClient.as(caller), group)
        return NO_CONTENT
      },
    }),
  ]
}
