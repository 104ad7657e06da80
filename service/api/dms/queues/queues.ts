// Creates, lists, shows, changes and deletes queues, and reports the quota.

import { type Static, type TString, Type } from 'typebox'
import { MAX_QUEUE_NAME_LENGTH, modeOfName, nameMistake } from '../../../../protocol/queue-name.ts'
import { DEFAULT_SETS } from '../../../../protocol/queue-settings.ts'
import { badRequest } from '../../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { type Route, route } from '../../../http/route.ts'
import { InstanceStore } from '../../../instances/store.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { backlogOf, queueCounters } from '../../../queues/counters.ts'
import { deadLetterTargets } from '../../../queues/dead-letter-targets.ts'
import { changedAtMsOf, QUEUE_MODES, type Queue, topicOf } from '../../../queues/definition.ts'
import { changeQueue, createQueue, deleteQueue, listQueues } from '../../../queues/manage-queues.ts'
import { pauseEndMs } from '../../../queues/pause.ts'
import { STORAGE_QUOTA } from '../../../queues/storage-quota.ts'
import { QUEUE_ERROR } from './errors.ts'
import { NamedGroup, NewGroups, newGroupsOf } from './groups.ts'
import { refuseFixedFields } from './ignored-fields.ts'
import { auditedQueue, Counter, name, ownPaths, paths, QUEUE, QueueParams } from './schemas.ts'
import { changeOf, OwnSettings, Settings, ShownBackoff, showSettings } from './settings.ts'

const MAX_QUEUES = 5000
const MAX_INSTANCES = 500
const MAX_DMS_NAME_LENGTH = 64
const MAX_REQUEST_ID_LENGTH = 128
const MIB = 1024 * 1024
const MAX_INT32 = 2 ** 31 - 1

/** The characters of a queue's name depend on its mode, so `nameMistake` checks them. */
const { pattern: _, ...QueueName }: TString & { pattern?: string } = name(
  MAX_QUEUE_NAME_LENGTH,
  QUEUE_ERROR.queueNameLength,
)

export const NewQueue = Type.Object({
  name: Type.Unsafe<string>(QueueName),
  queue_mode: Type.Optional(oneOf(QUEUE_MODES)),
  defaults: Type.Optional({
    ...oneOf(DEFAULT_SETS),
    description:
      "rest: with dead letters and a back-off; sqs: as from SQS's CreateQueue. " +
      `If absent, as in DMS, where a name has at most ${MAX_DMS_NAME_LENGTH} characters`,
  }),
  partition_count: Type.Optional(Type.Integer({ minimum: 1, description: 'At most milena.queues.partitions' })),
  ...Settings.properties,
  groups: Type.Optional(NewGroups),
  request_id: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: MAX_REQUEST_ID_LENGTH,
      description: 'A repeat of the request that has created the queue succeeds too',
    }),
  ),
})

const Created = Type.Object({ id: Type.String(), name: Type.String(), kafka_topic: Type.String() })

const ShownQueue = Type.Object({
  ...Created.properties,
  description: Type.String(),
  queue_mode: oneOf(QUEUE_MODES),
  reservation: Type.Integer({ description: 'The retention in minutes' }),
  created: Type.Integer(),
  eff_date: Type.Integer(),
  updated: Type.Integer({ description: 'When the settings were last changed' }),
  produced_messages: Counter,
  delayed_messages: Counter,
  cancelled_messages: Counter,
  group_count: Type.Integer(),
  redrive_policy: Type.String(),
  max_consume_count: Type.Optional(Type.Integer()),
  retention_hours: Type.Optional(Type.Integer()),
  ...OwnSettings.properties,
  max_msg_size_byte: Type.Integer(),
  backoff: Type.Optional(ShownBackoff),
  partition_count: Type.Integer(),
  available_messages: Type.Optional(Type.Integer({ description: 'Of the shared group that has the most' })),
  available_deadletters: Type.Optional(Type.Integer({ description: 'Of all groups together' })),
  expired_messages: Type.Optional(Type.Integer({ description: 'Of all groups together' })),
  paused_groups: Type.Optional(Type.Array(Type.String(), { description: 'Their names, if any. Only in the list' })),
  is_dead_letter_queue: Type.Optional(
    Type.Boolean({ description: 'True if another queue sends its dead letters here. Only in the GET of one queue' }),
  ),
})
export type ShownQueue = Static<typeof ShownQueue>

const Quota = Type.Object({
  type: Type.String(),
  quota: Type.Integer(),
  used: Type.Integer(),
  min: Type.Integer(),
  max: Type.Integer(),
})

/** Accepted for the SDKs' sake; the members that it asks for are always sent. */
const query = Type.Object({ include_deadletter: Type.Optional(Type.Boolean()) })

const ListQuery = Type.Object({
  ...query.properties,
  name: Type.Optional(Type.String({ description: 'Only the queue with exactly this name' })),
  include_backlog: Type.Optional(
    Type.Boolean({ description: 'Adds available_messages, available_deadletters and expired_messages' }),
  ),
})

export const definitionRoutes = (context: QueueContext): Route[] => [
  route({
    method: 'POST',
    paths: paths('/queues'),
    summary: 'Creates a queue',
    access: 'full',
    body: NewQueue,
    responses: {
      201: Type.Object({
        ...Created.properties,
        groups: Type.Optional(Type.Array(NamedGroup)),
        max_attempts: Type.Optional(Type.Integer({ description: 'Only if the request has defaults' })),
      }),
    },
    audit: { name: 'createQueue', resources: ({ body }) => [{ type: 'queue', name: body.name }] },
    handle: async ({ caller, body }) => {
      const queue = await createQueue(context, caller, newQueueOf(body), body.request_id)
      const groups = queue.groups.length === 0 ? undefined : queue.groups.map(({ id, name }) => ({ id, name }))
      const max_attempts = body.defaults && (queue.maxConsumeCount ?? undefined)
      return jsonResponse(201, { id: queue.id, name: queue.name, kafka_topic: topicOf(queue), groups, max_attempts })
    },
  }),
  route({
    method: 'GET',
    paths: paths('/queues'),
    summary: "Lists the project's queues",
    access: 'read-only',
    query: ListQuery,
    responses: { 200: Type.Object({ total: Type.Integer(), queues: Type.Array(ShownQueue) }) },
    audit: null,
    handle: async ({ caller, query }) => {
      const named = (await listQueues(context, caller)).filter(({ name }) => name === (query.name ?? name))
      const queues = await Promise.all(
        named.map(async (queue) => {
          const counting = query.include_backlog ? backlogOf(context, caller, queue) : null
          const [shown, backlog] = await Promise.all([show(context, queue), counting])
          const paused = queue.groups.filter(
            (group) => pauseEndMs(context, group) !== null && context.access.allows(caller, 'GetGroups', queue, group),
          )
          return {
            ...shown,
            paused_groups: paused.length > 0 ? paused.map(({ name }) => name) : undefined,
            available_messages: backlog?.available,
            available_deadletters: backlog?.availableDeadLetters,
            expired_messages: backlog?.expired,
          }
        }),
      )
      return jsonResponse(200, { total: queues.length, queues })
    },
  }),
  route({
    method: 'GET',
    paths: paths(QUEUE),
    summary: 'Shows a queue',
    access: 'read-only',
    params: QueueParams,
    query,
    responses: { 200: ShownQueue },
    audit: null,
    handle: async ({ caller, params }) => {
      await context.services.catalog.sync()
      const queue = await context.access.queue(caller, 'GetQueue', params.queue_id)
      const isTarget = deadLetterTargets(context.services.catalog).has(topicOf(queue))
      return jsonResponse(200, { ...(await show(context, queue)), is_dead_letter_queue: isTarget || undefined })
    },
  }),
  route({
    method: 'PATCH',
    paths: ownPaths(QUEUE),
    summary: "Changes a queue's settings",
    access: 'full',
    params: QueueParams,
    body: Settings,
    responses: { 200: ShownQueue },
    audit: { name: 'updateQueue', resources: auditedQueue },
    handle: async ({ caller, params, body, source }) => {
      const current = await context.access.queue(caller, 'ChangeSettings', params.queue_id)
      refuseFixedFields(source, current)
      const queue = await changeQueue(context, caller, current.id, changeOf(current.mode, body))
      return jsonResponse(200, await show(context, queue, context.access.allows(caller, 'GetQueue', queue)))
    },
  }),
  route({
    method: 'DELETE',
    paths: paths(QUEUE),
    summary: 'Deletes a queue with its messages and its groups',
    access: 'full',
    params: QueueParams,
    responses: { 204: null },
    audit: { name: 'deleteQueue', resources: auditedQueue },
    handle: async ({ caller, params }) => {
      await deleteQueue(context, caller, params.queue_id)
      return NO_CONTENT
    },
  }),
  route({
    method: 'GET',
    paths: ['/v1.0/{project_id}/quotas/dms', '/v2/{project_id}/quotas'],
    summary: "Shows the project's quotas of queues, instances and queue storage",
    access: 'read-only',
    responses: { 200: Type.Object({ quotas: Type.Object({ resources: Type.Array(Quota) }) }) },
    audit: null,
    handle: async ({ caller }) => {
      const { catalog, config, queueStorage } = context.services
      await catalog.sync()
      const { id } = caller.project
      const resource = (type: string, quota: number, max: number, { length: used }: readonly unknown[]) => ({
        type,
        quota,
        used,
        min: 0,
        max,
      })
      const instances = new InstanceStore(context.services).ofProject(id)
      const resources = [
        resource('queue', config.get('milena.queues.max.per.project'), MAX_QUEUES, context.store.ofProject(id)),
        resource('kafkaInstance', config.get('milena.instances.max.per.project'), MAX_INSTANCES, instances),
        storageQuota(config.get(STORAGE_QUOTA), await queueStorage.usedBy(id)),
      ]
      return jsonResponse(200, { quotas: { resources } })
    },
  }),
]

function newQueueOf(body: Static<typeof NewQueue>) {
  const { name, defaults, queue_mode: mode = modeOfName(name), partition_count: partitionCount, groups } = body
  if (defaults === undefined && name.length > MAX_DMS_NAME_LENGTH) {
    const message = `A name of more than ${MAX_DMS_NAME_LENGTH} characters needs the field defaults.`
    throw badRequest(QUEUE_ERROR.queueNameLength, message)
  }
  const mistake = nameMistake(name, mode)
  if (mistake !== null) throw badRequest(QUEUE_ERROR.nameCharacters, mistake)
  return { name, mode, defaults, partitionCount, groups: groups && newGroupsOf(groups, true), ...changeOf(mode, body) }
}

/** In MiB, because the SDKs read these numbers as 32-bit integers. */
function storageQuota(quotaSize: number, usedSize: number): Static<typeof Quota> {
  const inMib = (size: number) => Math.min(MAX_INT32, Math.ceil(size / MIB))
  return { type: 'queueStorageMiB', quota: inMib(quotaSize), used: inMib(usedSize), min: 0, max: MAX_INT32 }
}

async function show(context: QueueContext, queue: Queue, hasCounters = true) {
  const counters = hasCounters ? await queueCounters(context, queue) : null
  return {
    id: queue.id,
    name: queue.name,
    queue_mode: queue.mode,
    ...showSettings(context, queue),
    created: queue.createdAtMs,
    eff_date: queue.createdAtMs,
    updated: changedAtMsOf(queue),
    produced_messages: counters?.produced,
    delayed_messages: counters?.delayed,
    cancelled_messages: counters?.cancelled,
    group_count: queue.groups.length,
    kafka_topic: topicOf(queue),
    partition_count: queue.partitionCount,
  }
}
