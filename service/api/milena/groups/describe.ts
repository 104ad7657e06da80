// What the routes say about groups of all four types.

import { Access } from '../../../../broker/api/service-port.ts'
import { mapConcurrently } from '../../../../client/admin/batches.ts'
import { describeGroup, findGroup, type GroupListing } from '../../../../client/admin/groups.ts'
import { type GroupLag, groupLag, groupLags, isCaughtUp } from '../../../../client/admin/lag.ts'
import { blockingTransactions } from '../../../../client/admin/transactions.ts'
import { ClientError } from '../../../../client/errors.ts'
import type { KafkaClient } from '../../../../client/kafka-client.ts'
import { byTopic } from '../../../../client/partitions.ts'
import type { GroupType } from '../../../../protocol/group-types.ts'
import type { Caller } from '../../../caller.ts'
import { type Paging, sortedPageOf } from '../../../http/paging.ts'
import type { AdminContext } from '../context.ts'
import { type FoldingQuery, foldQueues } from '../queue-folding.ts'
import { Ownership } from '../topics/ownership.ts'
import { Visibility } from '../visibility.ts'
import { knownGroups } from './listing.ts'

export const SORT_KEYS = ['id', 'type', 'state', 'lag'] as const

export interface GroupQuery extends Paging<(typeof SORT_KEYS)[number]>, FoldingQuery {
  readonly search?: string
  readonly type?: GroupType
  readonly topic?: string
  readonly counts?: boolean
}

/** The age of a partition's oldest unconsumed message costs a Fetch. */
const MAX_TIMED_PARTITIONS = 100

export const decimal = (value: bigint | null | undefined): string | null => value?.toString() ?? null

export async function groupPage({ services, localClient }: AdminContext, caller: Caller, query: GroupQuery) {
  const { search, type, topic, counts = true } = query
  const kafka = localClient.as(caller)
  const ownership = new Ownership(services)
  const { groups, unavailableBrokers } = await knownGroups(services, kafka)
  const visibility = new Visibility(services, caller, ownership)
  const found = groups.filter(
    (group) =>
      ownership.matches(group.id, search) &&
      (type === undefined || group.type === type) &&
      !visibility.isDeniedByPolicy('group', group.id),
  )
  const { listed: named, folded } = foldQueues(found, query, ({ id }) => ownership.shownQueue('group', id))
  const chosen = topic === undefined || visibility.isDeniedByPolicy('topic', topic) ? [] : [topic]
  const topics = topic === undefined ? visibility.topicsOfOffsets() : new Set(chosen)
  const lagsOf = async (wanted: readonly GroupListing[]): Promise<Map<string, GroupLag>> => {
    const lags = await groupLags(kafka, wanted, { topics })
    return new Map(lags.map((lag) => [lag.id, lag]))
  }
  const allLags = topic !== undefined || query.sort === 'lag' ? await lagsOf(named) : null
  const matches = named.filter(({ id }) => topic === undefined || allLags?.get(id)?.partitions.length)
  const sortable = matches.map((group) => ({ ...group, lag: allLags?.get(group.id)?.lag }))
  const { total, items } = sortedPageOf(sortable, query, 'id')
  const counted = counts ? items : []
  const [lags, memberCounts] = await Promise.all([
    allLags ?? lagsOf(counted),
    mapConcurrently(counted, (group) => memberCountOf(kafka, group)),
  ])
  const rows = items.map(({ id, type, state }, index) => ({
    id,
    type,
    state,
    queue: ownership.shownQueue('group', id),
    lag: decimal(lags.get(id)?.lag),
    lag_complete: lags.get(id)?.lagComplete ?? false,
    member_count: memberCounts[index] ?? null,
    topics: [...new Set(lags.get(id)?.partitions.map((one) => one.topic))],
  }))
  const labels = ownership.labelsOf(rows.flatMap((row) => [row.id, ...row.topics]))
  return { total, groups: rows, unavailable_brokers: unavailableBrokers, ...folded, ...labels }
}

/** null if the group's coordinator does not tell, which must not fail the list. */
async function memberCountOf(kafka: KafkaClient, { id, type, state }: GroupListing): Promise<number | null> {
  if (state === 'Empty') return 0
  try {
    return (await findGroup(kafka, id, type))?.members.length ?? null
  } catch (error) {
    if (error instanceof ClientError) return null
    throw error
  }
}

export async function groupDetails({ services, localClient }: AdminContext, caller: Caller, id: string) {
  const kafka = localClient.as(caller)
  const access = new Access(services, caller, 'REST')
  const ownership = new Ownership(services)
  const group = await describeGroup(kafka, id)
  const measured = await groupLag(kafka, group, {
    topics: new Visibility(services, caller, ownership).topicsOfOffsets(),
    inSeconds: (topic) => access.allows('read', 'topic', topic),
    maxTimedPartitions: MAX_TIMED_PARTITIONS,
  })
  const { lag, lagSeconds, lagComplete, partitions } = measured
  return {
    id,
    type: group.type,
    state: group.state,
    queue: ownership.shownQueue('group', id),
    ...ownership.labelsOf([id, ...new Set(partitions.map(({ topic }) => topic))]),
    lag: decimal(lag),
    lag_complete: lagComplete,
    lag_seconds: lagSeconds,
    caught_up: isCaughtUp(measured),
    open_transactions: (await blockingTransactions(kafka, group, partitions)).map((one) => ({
      transactional_id: one.transactionalId,
      producer_id: String(one.producerId),
      start_time: one.startTime,
      partitions: one.partitions.map((place) => ({ ...place, offset: String(place.offset) })),
    })),
    assignor: group.assignor,
    members: group.members.map((member) => ({
      id: member.id,
      instance_id: member.instanceId,
      client_id: member.clientId,
      host: member.host,
      assignment: byTopic(member.assignment).map(([topic, own]) => ({
        topic,
        partitions: own.map(({ partition }) => partition),
      })),
    })),
    partitions: partitions.map((one) => ({
      topic: one.topic,
      partition: one.partition,
      offset: decimal(one.offset),
      start_offset: decimal(one.start),
      end_offset: decimal(one.end),
      lag: decimal(one.lag),
      lag_seconds: one.lagSeconds,
      client_ids: one.members.map(({ clientId }) => clientId),
    })),
  }
}
