// Lists and cancels reassignments, and elects preferred leaders. The Kafka handlers write the audit records.

import { Type } from 'typebox'
import {
  cancelReassignments,
  electPreferredLeaders,
  listReassignments,
  type PartitionFailure,
  reassignmentProgress,
} from '../../../../client/admin/reassignments.ts'
import { partitionKey } from '../../../../client/partitions.ts'
import { invalid } from '../../../errors.ts'
import { jsonResponse } from '../../../http/json-response.ts'
import { pageSchema, pagingQuery, sortedPageOf } from '../../../http/paging.ts'
import { type Route, route } from '../../../http/route.ts'
import { type AdminContext, authorize, catchUp } from '../context.ts'
import { Ownership } from '../topics/ownership.ts'
import { QueueLabels } from '../topics/schemas.ts'
import { nullable } from '../values.ts'
import { partitionsOf } from './layout.ts'
import { MAX_SHOWN_FAILURES, Reassignment, Result } from './schemas.ts'
import { THROTTLE_KEY, THROTTLES } from './throttle-cleaner.ts'

export const REASSIGNMENTS = '/milena/v1/reassignments'

export const failuresView = (succeeded: number, failures: readonly PartitionFailure[]) => ({
  succeeded,
  failed: failures.length,
  errors: failures.slice(0, MAX_SHOWN_FAILURES).map(({ error }) => error.message),
})

const Progress = Type.Object({
  ...pageSchema('reassignments', Reassignment).properties,
  queue_labels: QueueLabels,
  remaining_bytes: Type.Integer(),
  bytes_complete: Type.Boolean({ description: 'false: remaining_bytes leaves out partitions of unknown size' }),
  throttle: nullable(Type.Integer({ description: 'Bytes per second, if it was set through this API' })),
})

export const reassignmentRoutes = (context: AdminContext): Route[] => [
  route({
    method: 'GET',
    paths: [REASSIGNMENTS],
    summary: 'Lists the reassignments in progress',
    access: 'admin',
    query: Type.Object(pagingQuery(['topic', 'total_bytes'])),
    responses: { 200: Progress },
    audit: null,
    handle: async ({ caller, query }) => {
      authorize(context, caller, 'describe', 'cluster')
      const all = (await reassignmentProgress(context.localClient.as(caller))).map((one) => {
        const { topic, partition, from, to, totalBytes, copiedBytes } = one
        return { topic, partition, from, to, total_bytes: totalBytes, copied_bytes: copiedBytes }
      })
      const ownership = new Ownership(context.services)
      const found = all.filter(({ topic }) => ownership.matches(topic, query.search))
      const { total, items } = sortedPageOf(found, query, 'topic')
      return jsonResponse(200, {
        total,
        reassignments: items,
        ...ownership.labelsOf(items.map(({ topic }) => topic)),
        remaining_bytes: found.reduce((sum, one) => sum + Math.max(0, (one.total_bytes ?? 0) - one.copied_bytes), 0),
        bytes_complete: found.every((one) => one.total_bytes !== null),
        throttle: context.services.catalog.get(THROTTLES, THROTTLE_KEY)?.value.bytesPerSecond ?? null,
      })
    },
  }),
  route({
    method: 'POST',
    paths: [`${REASSIGNMENTS}/cancel`],
    summary: 'Cancels the reassignments of the given partitions, or all; they return to their old replicas',
    access: 'admin',
    body: Type.Object({
      all: Type.Optional(Type.Boolean()),
      partitions: Type.Optional(Type.Array(Type.Object({ topic: Type.String(), partition: Type.Integer() }))),
    }),
    responses: { 200: Result },
    audit: null,
    isAuditedByHandler: true,
    handle: async ({ caller, body: { all = false, partitions } }) => {
      authorize(context, caller, 'alter', 'cluster')
      if (all === (partitions !== undefined)) throw invalid('Give either partitions, or all as true.')
      const client = context.localClient.as(caller)
      const named = new Set(partitions?.map(partitionKey))
      const chosen = (await listReassignments(client)).filter((one) => all || named.has(partitionKey(one)))
      const failures = await cancelReassignments(client, chosen)
      return jsonResponse(200, failuresView(chosen.length - failures.length, failures))
    },
  }),
  route({
    method: 'POST',
    paths: ['/milena/v1/leader-elections'],
    summary: 'Hands each partition to its preferred leader, the first of its replicas',
    access: 'admin',
    responses: { 200: Result },
    audit: null,
    isAuditedByHandler: true,
    handle: async ({ caller }) => {
      authorize(context, caller, 'alter', 'cluster')
      const misled = partitionsOf(context.services.metadata.image).filter(
        ({ leader, replicas }) => leader !== replicas[0],
      )
      const { elected, failures } = await electPreferredLeaders(context.localClient.as(caller), misled)
      await catchUp(context)
      return jsonResponse(200, failuresView(elected.length, failures))
    },
  }),
]
