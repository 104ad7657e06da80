// Shows the delivery state of a queue: locks, keys, the causes of dead letters, due times, and a message's fate.

import { type Static, Type } from 'typebox'
import { BROKER } from '../../../../broker/api/service-port.ts'
import { ApiFailure, DMS_ERROR } from '../../../http/failure.ts'
import { jsonResponse } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { type Route, route } from '../../../http/route.ts'
import { scan } from '../../../messages/scan.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { topicOf } from '../../../queues/definition.ts'
import { countCauses, countDueTimes } from '../../../queues/inspect/counts.ts'
import { FATES, fateOf } from '../../../queues/inspect/fate.ts'
import { largestKeys } from '../../../queues/inspect/keys.ts'
import { BLOCKERS, describeLocks } from '../../../queues/inspect/locks.ts'
import { CAUSES } from '../../../queues/inspect/sources.ts'
import { messageParams } from '../../milena/messages/schemas.ts'
import { showRecord } from './present.ts'
import { GROUP, GroupParams, groupIds, ownPaths, QUEUE, QueueParams, StoredMessage } from './schemas.ts'

const place = { partition: Type.Integer(), subscriber: Type.Optional(Type.String()) }

const GroupLocks = Type.Object({
  locks: Type.Array(
    Type.Object({
      ...place,
      first_offset: Type.Integer(),
      last_offset: Type.Integer(),
      holder: Type.String(),
      locked_until: Type.Integer(),
      delivery_count: Type.Integer(),
    }),
  ),
  retries: Type.Array(
    Type.Object({
      ...place,
      first_offset: Type.Integer(),
      last_offset: Type.Integer(),
      due: Type.Integer(),
      delivery_count: Type.Integer(),
    }),
  ),
  complete: Type.Boolean(),
  partitions: Type.Array(
    Type.Object({
      ...place,
      message_offset: Type.Integer({ description: 'Everything before it is completed' }),
      next_offset: Type.Integer({ description: 'Nothing from here on has been delivered' }),
      locked: Type.Integer(),
      returned: Type.Integer({ description: 'Messages between the two that wait for a delivery' }),
      waiting: Type.Integer({ description: 'Messages whose retry is not due yet' }),
      max_locks: Type.Integer(),
      blocked_by: Type.Optional(oneOf(BLOCKERS)),
    }),
  ),
})
export type GroupLocks = Static<typeof GroupLocks>

const KeyBacklogs = Type.Object({
  keys: Type.Array(
    Type.Object({
      key: Type.String(),
      backlog: Type.Integer({ description: 'Messages that are not acknowledged, including those in flight' }),
      in_flight: Type.Integer(),
    }),
  ),
  complete: Type.Boolean({ description: 'false: the counts are lower bounds' }),
})
export type KeyBacklogs = Static<typeof KeyBacklogs>

const Causes = Type.Object({
  causes: Type.Array(Type.Object({ cause: oneOf(CAUSES), count: Type.Integer() })),
  complete: Type.Boolean({ description: 'false: the counts are lower bounds' }),
})
export type Causes = Static<typeof Causes>

const DueTimes = Type.Object({
  count: Type.Integer(),
  exact: Type.Boolean({ description: 'false: the counts are lower bounds' }),
  bucket_minutes: Type.Integer(),
  buckets: Type.Array(Type.Object({ start: Type.Integer(), count: Type.Integer() })),
})
export type DueTimes = Static<typeof DueTimes>

const MessageFate = Type.Object({
  ...StoredMessage.properties,
  groups: Type.Array(
    Type.Object({
      id: Type.String(),
      name: Type.String(),
      state: oneOf(FATES),
      detail: Type.String(),
      delivery_count: Type.Optional(Type.Integer()),
      holder: Type.Optional(Type.String()),
      locked_until: Type.Optional(Type.Integer()),
      deadletter_offset: Type.Optional(Type.Integer()),
    }),
  ),
})
export type MessageFate = Static<typeof MessageFate>

export const inspectionRoutes = (context: QueueContext): Route[] => [
  route({
    method: 'GET',
    paths: ownPaths(`${GROUP}/locks`),
    summary: "Shows who holds which of a group's messages, and what blocks its partitions",
    access: 'read-only',
    params: GroupParams,
    responses: { 200: GroupLocks },
    audit: null,
    handle: async ({ caller, params }) => {
      const found = await context.access.readyGroup(caller, 'GetGroups', groupIds(params))
      return jsonResponse(200, await describeLocks(context, found))
    },
  }),
  route({
    method: 'GET',
    paths: ownPaths(`${GROUP}/keys`),
    summary: 'Lists the keys with the largest backlog in a group of a fair queue',
    access: 'user',
    params: GroupParams,
    pool: 'searches',
    responses: { 200: KeyBacklogs },
    audit: null,
    handle: async ({ caller, params }) => {
      // Keys are a part of the messages.
      const found = await context.access.readyGroup(caller, 'ConsumeMessages', groupIds(params))
      return jsonResponse(200, await largestKeys(context, found))
    },
  }),
  route({
    method: 'GET',
    paths: ownPaths(`${GROUP}/deadletters/causes`),
    summary: "Counts a group's dead letters by cause",
    access: 'read-only',
    params: GroupParams,
    pool: 'searches',
    responses: { 200: Causes },
    audit: null,
    handle: async ({ caller, params }) => {
      const found = await context.access.readyGroup(caller, 'GetGroups', groupIds(params))
      return jsonResponse(200, await countCauses(context, found))
    },
  }),
  route({
    method: 'GET',
    paths: ownPaths(`${QUEUE}/delayed`),
    summary: "Counts a queue's delayed messages by due time",
    access: 'read-only',
    params: QueueParams,
    responses: { 200: DueTimes },
    audit: null,
    handle: async ({ caller, params }) => {
      const queue = await context.access.queue(caller, 'GetQueue', params.queue_id)
      return jsonResponse(200, await countDueTimes(context, topicOf(queue)))
    },
  }),
  route({
    method: 'GET',
    paths: ownPaths(`${QUEUE}/messages/{partition}/{offset}/fate`),
    summary: 'Shows a message, and what has become of it in each group',
    access: 'user',
    params: Type.Object({ ...QueueParams.properties, ...messageParams }),
    pool: 'searches',
    responses: { 200: MessageFate },
    audit: null,
    handle: async ({ caller, params: { queue_id: id, partition, offset }, request: { signal } }) => {
      const { access, localClient } = context
      const queue = await access.readyQueue(caller, 'ConsumeMessages', id)
      const request = { partition: Number(partition), from_offset: offset, to_offset: offset, limit: 1 }
      const step = await scan(localClient.as(BROKER), topicOf(queue), request, { present: (one) => one, signal })
      const [record] = step.messages
      if (record === undefined) {
        const message = `Partition ${partition} has no message at ${offset}: it has expired, or has not been sent.`
        throw new ApiFailure(404, DMS_ERROR.unknownUrl, message)
      }
      const groups = []
      // One after the other, because a node runs only so many searches at once.
      for (const group of queue.groups.filter((one) => access.allows(caller, 'GetGroups', queue, one))) {
        await access.whenReady(queue, group)
        const maySeeLetters = access.allows(caller, 'ConsumeDeadLetters', queue, group)
        const fate = await fateOf(context, { queue, group }, record, maySeeLetters)
        groups.push({ id: group.id, name: group.name, ...fate })
      }
      return jsonResponse(200, { ...showRecord(record), groups })
    },
  }),
]
