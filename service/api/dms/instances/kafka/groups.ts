// Creates, describes and deletes the groups of an instance, and resets their offsets.

import { type Static, Type } from 'typebox'
import { deleteGroup } from '../../../../../client/admin/groups.ts'
import { applyReset, planReset, type ResetTarget } from '../../../../../client/admin/reset.ts'
import { hasCode } from '../../../../../client/errors.ts'
import type { KafkaClient } from '../../../../../client/kafka-client.ts'
import { ErrorCode } from '../../../../../protocol/error-codes.ts'
import { ServiceError } from '../../../../errors.ts'
import { badRequest } from '../../../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../../../http/json-response.ts'
import { failsWith, matching, type Route, route } from '../../../../http/route.ts'
import { type InstanceContext, openInstance } from '../../../../instances/context.ts'
import { INSTANCE_ERROR } from '../errors.ts'
import { INSTANCE, InstanceParams, v2Paths } from '../schemas.ts'
import {
  audited,
  GroupId,
  GroupParams,
  integer,
  invalidParameter,
  requirePartition,
  requireTopic,
  ShortDescription,
  Timestamp,
  TopicName,
} from './common.ts'
import { declaredGroupIds, declareGroup, findAnyGroup, forgetGroup, requireGroup } from './declared-groups.ts'
import type { InstanceLocks } from './instance-locks.ts'

const GROUP = `${INSTANCE}/groups/{group}`
const MAX_DECLARED_GROUPS = 1000
const ALL_PARTITIONS = -1

const NewGroup = Type.Object({
  group_name: Type.String({
    ...matching('^[\\w.-]{1,249}$', 'must be 1 to 249 letters, digits, dots, _ and -'),
    ...failsWith(INSTANCE_ERROR.parameter),
  }),
  group_desc: ShortDescription,
})

const Reset = Type.Object({
  topic: Type.Optional(Type.Union([TopicName, Type.Literal('')], failsWith(INSTANCE_ERROR.topicName))),
  // gophertelekomcloud sends a string.
  partition: Type.Optional(
    Type.Union(
      [Type.Integer({ minimum: ALL_PARTITIONS }), Type.String({ pattern: '^(-1|\\d{1,9})$' })],
      failsWith(INSTANCE_ERROR.partitions),
    ),
  ),
  message_offset: Type.Optional(integer(-Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER)),
  timestamp: Type.Optional(Timestamp),
})

const Failures = Type.Object({
  failed_groups: Type.Array(Type.Object({ group_id: Type.String(), error_message: Type.String() })),
  total: Type.Integer({ description: 'The groups that were not deleted' }),
})

const auditedGroup = ({ params }: { params: Static<typeof GroupParams> }) => audited(params, 'group', [params.group])

export const groupRoutes = (context: InstanceContext, locks: InstanceLocks): Route[] => [
  route({
    method: 'POST',
    paths: v2Paths(`${INSTANCE}/group`),
    summary: 'Creates a group in an instance',
    access: 'full',
    params: InstanceParams,
    body: NewGroup,
    responses: { 200: Type.Object({ group_id: Type.String() }) },
    audit: { name: 'Kafka_create_group', resources: ({ params, body }) => audited(params, 'group', [body.group_name]) },
    handle: async ({ caller, confirm, params, body: { group_name: id, group_desc: description = '' } }) => {
      const { instance, client } = await openInstance(context, caller, params.instance_id)
      await locks.run(instance.id, confirm, async () => {
        if ((await findAnyGroup(client, id)) !== null) throw invalidParameter(`The group ${id} exists already.`)
        await checkRoomFor(client, id)
        await declareGroup(client, id, { description, createdAtMs: client.host.clock.now() })
      })
      return jsonResponse(200, { group_id: id })
    },
  }),
  route({
    method: 'PUT',
    paths: v2Paths(GROUP),
    summary: "Changes a group's description",
    access: 'full',
    params: GroupParams,
    body: Type.Object({ group_desc: ShortDescription }),
    responses: { 204: null },
    audit: { name: 'Kafka_update_group', resources: auditedGroup },
    handle: async ({ caller, confirm, params, body: { group_desc: description = '' } }) => {
      const { instance, client } = await openInstance(context, caller, params.instance_id)
      await locks.run(instance.id, confirm, async () => {
        const { id, annotations } = await requireGroup(client, params.group)
        await checkRoomFor(client, id)
        await declareGroup(client, id, { ...annotations, description })
      })
      return NO_CONTENT
    },
  }),
  route({
    method: 'DELETE',
    paths: v2Paths(GROUP),
    summary: 'Deletes a group without members, with its offsets',
    access: 'full',
    params: GroupParams,
    responses: { 204: null },
    audit: { name: 'Kafka_batch_delete_group', resources: auditedGroup },
    handle: async ({ caller, params }) => {
      await remove((await openInstance(context, caller, params.instance_id)).client, params.group)
      return NO_CONTENT
    },
  }),
  route({
    method: 'POST',
    paths: v2Paths(`${INSTANCE}/groups/batch-delete`),
    summary: 'Deletes groups without members; the response has a body only if some were not deleted',
    access: 'full',
    params: InstanceParams,
    body: Type.Object({
      group_ids: Type.Array(GroupId, { minItems: 1, maxItems: 50, ...failsWith(INSTANCE_ERROR.parameter) }),
    }),
    responses: { 200: Failures, 204: null },
    audit: {
      name: 'Kafka_batch_delete_group',
      resources: ({ params, body }) => audited(params, 'group', body.group_ids),
    },
    handle: async ({ caller, params, body }) => {
      const { client } = await openInstance(context, caller, params.instance_id)
      const failed: Static<typeof Failures>['failed_groups'] = []
      for (const id of new Set(body.group_ids)) {
        try {
          await remove(client, id)
        } catch (error) {
          if (!(error instanceof ServiceError)) throw error
          failed.push({ group_id: id, error_message: error.message })
        }
      }
      return failed.length === 0 ? NO_CONTENT : jsonResponse(200, { failed_groups: failed, total: failed.length })
    },
  }),
  resetRoute(context, 'POST', `${INSTANCE}/management/groups/{group}/reset-message-offset`),
  resetRoute(context, 'PUT', `${GROUP}/reset-message-offset`),
]

async function checkRoomFor(client: KafkaClient, id: string): Promise<void> {
  const declared = await declaredGroupIds(client)
  if (declared.length < MAX_DECLARED_GROUPS || declared.includes(id)) return
  throw badRequest(INSTANCE_ERROR.quota, `At most ${MAX_DECLARED_GROUPS} groups can be created or described here.`)
}

/** For a rejection with NON_EMPTY_GROUP, a 400. */
function refuseIfActive(id: string, error: unknown): never {
  throw hasCode(error, ErrorCode.NON_EMPTY_GROUP)
    ? invalidParameter(`The group ${id} has active members. Stop them first.`)
    : error
}

async function remove(client: KafkaClient, id: string): Promise<void> {
  const { isOnlyDeclared } = await requireGroup(client, id)
  if (!isOnlyDeclared) await deleteGroup(client, id).catch((error: unknown) => refuseIfActive(id, error))
  await forgetGroup(client, id)
}

function resetRoute(context: InstanceContext, method: 'POST' | 'PUT', path: string): Route {
  return route({
    method,
    paths: v2Paths(path),
    summary: 'Moves the offsets of a group without members to an offset or a time',
    access: 'full',
    params: GroupParams,
    body: Reset,
    responses: { 204: null },
    audit: { name: 'Kafka_reset_consumer_offset', resources: auditedGroup },
    handle: async ({ caller, params, body }) => {
      const { client } = await openInstance(context, caller, params.instance_id)
      const target = targetOf(body)
      const { id, type } = await requireGroup(client, params.group)
      const plan = await planReset(client, id, target, { ...(await scopeOf(client, body)), createAs: type })
      await applyReset(client, plan).catch((error: unknown) => refuseIfActive(id, error))
      return NO_CONTENT
    },
  })
}

/** Go clients send 0 for the one of the two members that is not set. */
function targetOf({ message_offset: offset, timestamp }: Static<typeof Reset>): ResetTarget {
  if (timestamp !== undefined && !offset) return { to: 'time', timestamp }
  if (offset !== undefined && !timestamp) return { to: 'offset', offset: BigInt(offset) }
  throw invalidParameter('Give either message_offset or timestamp.')
}

/** Without a topic, all in which the group has offsets. */
async function scopeOf(client: KafkaClient, { topic, partition = ALL_PARTITIONS }: Static<typeof Reset>) {
  const index = Number(partition)
  if (!topic) {
    if (index === ALL_PARTITIONS) return {}
    throw invalidParameter('A partition needs its topic.')
  }
  const described = await requireTopic(client, topic)
  const partitions = index === ALL_PARTITIONS ? undefined : [requirePartition(described, index).partition]
  return { topics: [{ topic, partitions }] }
}
