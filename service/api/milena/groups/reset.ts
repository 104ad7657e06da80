// Previews and applies a reset of a group's offsets.

import { type Static, Type } from 'typebox'
import type { Outcome } from '../../../../broker/api/service-port.ts'
import { clamp } from '../../../../client/admin/lag.ts'
import { applyReset, planReset, type ResetPlan, type ResetTarget } from '../../../../client/admin/reset.ts'
import { asClientError, type ClientError } from '../../../../client/errors.ts'
import type { KafkaClient } from '../../../../client/kafka-client.ts'
import { partitionKey } from '../../../../client/partitions.ts'
import type { Caller } from '../../../caller.ts'
import { invalid } from '../../../errors.ts'
import { ApiFailure, DMS_ERROR } from '../../../http/failure.ts'
import { type AdminContext, authorize } from '../context.ts'
import { PartitionIndex, Timestamp } from '../messages/schemas.ts'
import { TopicName } from '../topics/schemas.ts'
import { Decimal } from '../values.ts'
import { decimal } from './describe.ts'

export const ResetRequest = Type.Object({
  to: Type.Enum(['earliest', 'latest', 'time', 'offset']),
  timestamp: Type.Optional(Timestamp),
  offset: Type.Optional(Decimal),
  partitions: Type.Optional(
    Type.Array(
      Type.Object({ topic: TopicName, partition: Type.Optional(PartitionIndex), offset: Type.Optional(Decimal) }),
      {
        minItems: 1,
        maxItems: 10_000,
        description: 'Absent: the topics in which the group has offsets. An entry may have an offset of its own.',
      },
    ),
  ),
  dry_run: Type.Optional(Type.Boolean({ default: false })),
})
type ResetRequest = Static<typeof ResetRequest>

export async function reset(context: AdminContext, caller: Caller, groupId: string, request: ResetRequest) {
  const kafka = context.localClient.as(caller)
  const authorizeTopics = (partitions: readonly { topic: string }[]) => {
    for (const topic of new Set(partitions.map((one) => one.topic))) authorize(context, caller, 'read', 'topic', topic)
  }
  authorizeTopics(request.partitions ?? [])
  const plan = await planOf(kafka, groupId, request)
  authorizeTopics(plan.partitions)
  if (!request.dry_run) await apply(context, caller, plan)
  const partitions = plan.partitions.map(({ topic, partition, current, target, end }) => {
    return { topic, partition, old_offset: decimal(current), new_offset: String(target), end_offset: String(end) }
  })
  return { applied: !request.dry_run, member_count: plan.memberCount, partitions }
}

async function planOf(kafka: KafkaClient, groupId: string, request: ResetRequest): Promise<ResetPlan> {
  const { partitions: entries } = request
  const topics = [...Map.groupBy(entries ?? [], ({ topic }) => topic)].map(([topic, own]) => {
    const indexes = own.flatMap(({ partition }) => partition ?? [])
    return { topic, partitions: indexes.length < own.length ? undefined : indexes }
  })
  const plan = await planReset(kafka, groupId, targetOf(request), entries === undefined ? {} : { topics })
  // -1 stands for all partitions of the topic.
  const offsets = new Map(
    entries?.map(({ topic, partition = -1, offset }) => [partitionKey({ topic, partition }), offset]),
  )
  const partitions = plan.partitions.map((one) => {
    const offset = offsets.get(partitionKey(one)) ?? offsets.get(partitionKey({ ...one, partition: -1 }))
    return offset === undefined ? one : { ...one, target: clamp(BigInt(offset), one.start, one.end) }
  })
  return { ...plan, partitions }
}

function targetOf({ to, timestamp, offset, partitions = [] }: ResetRequest): ResetTarget {
  const ownCount = partitions.filter((entry) => entry.offset !== undefined).length
  if (to !== 'offset' && (offset !== undefined || ownCount > 0)) throw invalid('An offset needs "to": "offset".')
  if (to === 'time' && timestamp !== undefined) return { to, timestamp }
  if (to === 'time' || timestamp !== undefined) throw invalid('"to": "time" and a timestamp need each other.')
  if (to !== 'offset') return { to }
  if (offset === undefined && (ownCount === 0 || ownCount < partitions.length)) {
    throw invalid('A reset to an offset needs one, in the request or in every entry of partitions.')
  }
  return { to, offset: BigInt(offset ?? 0) }
}

async function apply({ services, localClient }: AdminContext, caller: Caller, plan: ResetPlan): Promise<void> {
  const { groupId: group, memberCount, partitions } = plan
  if (memberCount > 0) {
    throw new ApiFailure(409, DMS_ERROR.invalidField, `The group ${group} has active members. Stop them first.`)
  }
  const kafka = localClient.as(caller)
  // The handler of AlterShareGroupOffsets audits the change. That of OffsetCommit cannot tell a reset from a commit.
  if (plan.type === 'share') return await applyReset(kafka, plan)
  const resources = partitions.map(({ topic, partition, target }) => ({
    group,
    topic,
    partition,
    offset: Number(target),
  }))
  const attempt = () => applyReset(kafka, plan).then(() => null, asClientError)
  const error = await services.audit.operation(caller, { api: 'resetGroupOffsets', resources }, attempt, outcomeOf)
  if (error !== null) throw error
}

function outcomeOf(error: ClientError | null): Outcome {
  if (error === null) return { outcome: 'success', errors: [] }
  return { outcome: error.mayHaveTakenEffect ? 'unknown' : 'failure', errors: [{ error: error.errorName }] }
}
