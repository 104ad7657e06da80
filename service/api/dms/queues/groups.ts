// Creates, lists and deletes the consumer groups of a queue, and resets their positions.

import { type Static, Type } from 'typebox'
import { invalid } from '../../../errors.ts'
import { DMS_ERROR } from '../../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { failsWith, type Route, route } from '../../../http/route.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { groupCounters, oldestWaitingSeconds } from '../../../queues/counters.ts'
import { type Group, labelRuleOf, type Queue } from '../../../queues/definition.ts'
import { pressureOf } from '../../../queues/limits.ts'
import { createGroups, deleteGroup } from '../../../queues/manage-groups.ts'
import { pauseEndMs } from '../../../queues/pause.ts'
import { previewReset, type ResetTarget, reset } from '../../../queues/reset.ts'
import { QUEUE_ERROR } from './errors.ts'
import { Limits } from './limits.ts'
import {
  auditedGroup,
  Counter,
  GROUP,
  GroupParams,
  groupIds,
  LabelMatch,
  Labels,
  name,
  Offset,
  ownPaths,
  paths,
  QUEUE,
  QueueParams,
} from './schemas.ts'

/** The highest value of milena.queues.max.groups. */
export const MAX_QUOTA = 10

const Mode = oneOf(['shared', 'broadcast'])

const NewGroup = Type.Object({
  name: name(32, QUEUE_ERROR.groupNameLength),
  mode: Type.Optional(Mode),
  tags: Type.Optional(Labels),
  tag_type: Type.Optional(LabelMatch),
})

export const NewGroups = Type.Array(NewGroup, {
  minItems: 1,
  maxItems: MAX_QUOTA,
  ...failsWith(DMS_ERROR.invalidField, { maxItems: QUEUE_ERROR.tooManyGroups }),
})

/** The cloud's clients create a group apart from its queue, and give nothing but its name. */
export const newGroupsOf = (groups: Static<typeof NewGroups>, isWithQueue = false) =>
  groups.map(({ name, mode, tags, tag_type: match }) => ({
    name,
    isBroadcast: mode === 'broadcast',
    labelRule: tags?.length ? labelRuleOf(tags, match ?? 'or') : null,
    isUnlabelled: !tags?.length && (isWithQueue || (mode ?? tags ?? match) !== undefined),
  }))

export const NamedGroup = Type.Object({ id: Type.String(), name: Type.String() })

const ShownGroup = Type.Object({
  ...NamedGroup.properties,
  mode: Mode,
  tags: Type.Optional(Labels),
  tag_type: Type.Optional(LabelMatch),
  tags_fixed: Type.Optional(
    Type.Boolean({ description: 'false until the first receive of a group that was created with only a name' }),
  ),
  paused: Type.Optional(Type.Boolean({ description: 'Present while the group is paused' })),
  paused_until: Type.Optional(Type.Integer({ description: 'When a pause for a time ends, in epoch milliseconds' })),
  limits: Type.Optional(Limits),
  limited: Type.Optional(
    Type.Boolean({ description: 'Messages have waited for a limit of the group in the last 5 s' }),
  ),
  limited_keys: Type.Optional(Type.Integer({ description: 'The keys whose messages wait for a limit of the key' })),
  oldest_waiting_seconds: Type.Optional(Type.Number({ description: 'With include_oldest' })),
  produced_messages: Counter,
  consumed_messages: Counter,
  available_messages: Counter,
  available_by_priority: Type.Optional(
    Type.Object({ high: Type.Integer(), normal: Type.Integer(), low: Type.Integer() }),
  ),
  expired_messages: Counter,
  produced_deadletters: Counter,
  available_deadletters: Counter,
  expired_deadletters: Counter,
  deadletter_topic: Type.Optional(Type.String()),
})
export type ShownGroup = Static<typeof ShownGroup>

const ListQuery = Type.Object({
  include_deadletter: Type.Optional(Type.Boolean()),
  include_messages_num: Type.Optional(Type.Boolean()),
  include_oldest: Type.Optional(Type.Boolean({ description: 'Adds the age of the oldest waiting message' })),
  page_size: Type.Optional(Type.String({ description: 'Pages only if this and current_page are positive integers' })),
  current_page: Type.Optional(Type.String()),
})

const GroupList = Type.Object({
  queue_id: Type.String(),
  queue_name: Type.String(),
  redrive_policy: Type.Optional(Type.String()),
  groups: Type.Array(ShownGroup),
})

const Reset = Type.Object({
  position: Type.Optional(oneOf(['begin', 'end'])),
  timestamp: Type.Optional(Offset),
  message_offset: Type.Optional(Offset),
  partition: Type.Optional(Type.Integer({ minimum: -1, description: 'All partitions if absent or -1' })),
  partitions: Type.Optional(
    Type.Array(Type.Object({ partition: Type.Integer({ minimum: 0 }), message_offset: Offset }), {
      minItems: 1,
      description: 'Instead of all other members: an offset for each partition, such as those of a preview',
    }),
  ),
})

const PlannedMove = Type.Object({
  partition: Type.Integer(),
  message_offset: Type.Integer(),
  new_message_offset: Type.Integer(),
  available_messages: Type.Integer(),
  new_available_messages: Type.Integer(),
})
export type PlannedMove = Static<typeof PlannedMove>

export const groupRoutes = (context: QueueContext): Route[] => [
  route({
    method: 'POST',
    paths: paths(`${QUEUE}/groups`),
    summary: 'Creates consumer groups, all or none',
    access: 'full',
    params: QueueParams,
    body: Type.Object({ groups: NewGroups }),
    responses: { 201: Type.Object({ groups: Type.Array(NamedGroup) }) },
    audit: {
      name: 'createGroup',
      resources: ({ params, body }) => body.groups.map(({ name }) => ({ type: 'group', name, queue: params.queue_id })),
    },
    handle: async ({ caller, params, body }) => {
      const groups = await createGroups(context, caller, params.queue_id, newGroupsOf(body.groups))
      return jsonResponse(201, { groups: groups.map(({ id, name }) => ({ id, name })) })
    },
  }),
  route({
    method: 'GET',
    paths: paths(`${QUEUE}/groups`),
    summary: "Lists a queue's consumer groups with their counters",
    access: 'read-only',
    params: QueueParams,
    query: ListQuery,
    responses: { 200: GroupList },
    audit: null,
    handle: async ({ caller, params, query }) => {
      await context.services.catalog.sync()
      const queue = await context.access.queue(caller, 'GetGroups', params.queue_id)
      const visible = queue.groups.filter((group) => context.access.allows(caller, 'GetGroups', queue, group))
      const redrive = queue.maxConsumeCount === null ? 'disable' : 'enable'
      return jsonResponse(200, {
        queue_id: queue.id,
        queue_name: queue.name,
        redrive_policy: query.include_deadletter ? redrive : undefined,
        groups: await Promise.all(pageOf(visible, query).map((group) => show(context, queue, group, query))),
      })
    },
  }),
  route({
    method: 'DELETE',
    paths: paths(GROUP),
    summary: 'Deletes a consumer group with its dead letters',
    access: 'full',
    params: GroupParams,
    responses: { 204: null },
    audit: { name: 'deleteGroup', resources: auditedGroup },
    handle: async ({ caller, params }) => {
      await deleteGroup(context, caller, groupIds(params))
      return NO_CONTENT
    },
  }),
  route({
    method: 'POST',
    paths: paths(`${GROUP}/reset-message-offset`),
    summary: 'Moves a consumer group to the beginning, the end, a time or an offset',
    access: 'user',
    params: GroupParams,
    body: Reset,
    responses: { 204: null },
    audit: {
      name: 'resetGroupOffset',
      resources: ({ params, body }) =>
        auditedGroup({ params }).flatMap((group) => auditedMoves(body).map((move) => ({ ...group, ...move }))),
    },
    handle: async ({ caller, params, body }) => {
      const found = await context.access.group(caller, 'ResetOffsets', groupIds(params))
      await reset(context, found, targetOf(body))
      return NO_CONTENT
    },
  }),
  route({
    method: 'POST',
    paths: ownPaths(`${GROUP}/reset-message-offset/preview`),
    summary: 'Shows where a reset would move a consumer group, and changes nothing',
    access: 'read-only',
    params: GroupParams,
    body: Reset,
    responses: { 200: Type.Object({ partitions: Type.Array(PlannedMove) }) },
    audit: null,
    handle: async ({ caller, params, body }) => {
      const found = await context.access.group(caller, 'GetGroups', groupIds(params))
      const partitions = (await previewReset(context, found, targetOf(body))).map((move) => ({
        partition: move.partition,
        message_offset: move.offset,
        new_message_offset: move.newOffset,
        available_messages: move.lag,
        new_available_messages: move.newLag,
      }))
      return jsonResponse(200, { partitions })
    },
  }),
]

function pageOf(groups: readonly Group[], query: Static<typeof ListQuery>): readonly Group[] {
  const [size, page] = [Number(query.page_size), Number(query.current_page)]
  const isPaged = [size, page].every((number) => Number.isInteger(number) && number > 0)
  return isPaged ? groups.slice((page - 1) * size, page * size) : groups
}

async function show(context: QueueContext, queue: Queue, group: Group, query: Static<typeof ListQuery>) {
  const counters = query.include_messages_num === false ? null : await groupCounters(context, queue, group)
  const pressure = counters && (await pressureOf(context, { queue, group }))
  const pausedUntilMs = pauseEndMs(context, group)
  const { id, name, isBroadcast, labelRule, deadLetters } = group
  return {
    id,
    name,
    mode: isBroadcast ? 'broadcast' : 'shared',
    ...(labelRule !== null && labelRule.labels.length > 0 && { tags: labelRule.labels, tag_type: labelRule.match }),
    tags_fixed: labelRule !== null || group.isUnlabelled === true,
    paused: pausedUntilMs !== null || undefined,
    paused_until: Number.isFinite(pausedUntilMs) ? pausedUntilMs : undefined,
    limits: group.limits,
    limited: pressure?.isLimited,
    limited_keys: pressure?.limitedKeyCount,
    oldest_waiting_seconds:
      query.include_oldest && counters
        ? await oldestWaitingSeconds(context, { queue, group }, counters.available)
        : undefined,
    produced_messages: counters?.produced,
    consumed_messages: counters?.consumed,
    available_messages: counters?.available,
    available_by_priority: counters?.availableByPriority,
    expired_messages: counters?.expired,
    ...(query.include_deadletter && {
      produced_deadletters: counters?.producedDeadLetters,
      available_deadletters: counters?.availableDeadLetters,
      expired_deadletters: counters?.expiredDeadLetters,
      deadletter_topic: deadLetters ?? undefined,
    }),
  }
}

function auditedMoves({ position, timestamp, partitions, ...one }: Static<typeof Reset>) {
  return (partitions ?? [one]).map(({ message_offset: offset = null, partition = -1 }) => {
    return { position: position ?? null, timestamp: timestamp ?? null, offset, partition }
  })
}

function targetOf(request: Static<typeof Reset>): ResetTarget {
  const { position, timestamp, message_offset: offset, partition: asked, partitions } = request
  if ([position, timestamp, offset, partitions].filter((member) => member !== undefined).length !== 1) {
    throw invalid('Give exactly one of position, timestamp, message_offset and partitions.')
  }
  if (partitions !== undefined) {
    const offsetsByPartition = new Map(partitions.map((one) => [one.partition, one.message_offset]))
    if (asked === undefined && offsetsByPartition.size === partitions.length) return { offsetsByPartition }
    throw invalid('Name each partition once, and only in partitions.')
  }
  const partition = asked === undefined || asked < 0 ? null : asked
  if (timestamp !== undefined) return { partition, timestamp }
  return { partition, offset: offset ?? (position === 'begin' ? 0 : Number.MAX_SAFE_INTEGER) }
}
