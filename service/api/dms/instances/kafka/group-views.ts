// Lists and shows the groups of an instance.

import { type Static, Type } from 'typebox'
import { mapConcurrently } from '../../../../../client/admin/batches.ts'
import { type GroupLag, groupLag, groupLags } from '../../../../../client/admin/lag.ts'
import { listTopics } from '../../../../../client/admin/topics.ts'
import type { KafkaClient } from '../../../../../client/kafka-client.ts'
import { byTopic, compareText, type TopicPartition } from '../../../../../client/partitions.ts'
import { jsonResponse } from '../../../../http/json-response.ts'
import { pageOf } from '../../../../http/paging.ts'
import { type Route, route } from '../../../../http/route.ts'
import { type InstanceContext, openInstance } from '../../../../instances/context.ts'
import { firstGroups, MAX_LISTED_GROUPS } from '../../../../instances/reports.ts'
import { INSTANCE, InstanceParams, v2Paths } from '../schemas.ts'
import { GroupId, GroupParams, Paging } from './common.ts'
import { declaredGroupIds, groupAnnotations, requireGroup } from './declared-groups.ts'

const UNKNOWN = -1

const Summary = Type.Object({
  group_id: Type.String(),
  group_type: Type.String({ description: 'classic, consumer, share or streams' }),
  state: Type.String(),
  coordinator_id: Type.Integer(),
  lag: Type.Integer({ description: '-1: unknown' }),
  lag_complete: Type.Boolean({ description: 'false: a partition has no commit or is offline; lag is a lower bound' }),
  group_desc: Type.String(),
  createdAt: Type.Optional(Type.Integer()),
})
export type GroupSummary = Static<typeof Summary>

const Group = Type.Object({
  ...Summary.properties,
  assignment_strategy: Type.String(),
  members: Type.Array(
    Type.Object({
      host: Type.String(),
      member_id: Type.String(),
      client_id: Type.String(),
      assignment: Type.Array(Type.Object({ topic: Type.String(), partitions: Type.Array(Type.Integer()) })),
    }),
  ),
  group_message_offsets: Type.Array(
    Type.Object({
      topic: Type.String(),
      partition: Type.Integer(),
      lag: Type.Integer(),
      message_current_offset: Type.Integer(),
      message_log_start_offset: Type.Integer(),
      message_log_end_offset: Type.Integer(),
    }),
  ),
})
export type ShownGroup = Static<typeof Group>

export const groupViewRoutes = (context: InstanceContext): Route[] => [
  route({
    method: 'GET',
    paths: v2Paths(`${INSTANCE}/groups`),
    summary: 'Lists the groups of an instance, with their lag',
    access: 'read-only',
    params: InstanceParams,
    query: Type.Object({ ...Paging.properties, group: Type.Optional(GroupId) }),
    responses: { 200: Type.Object({ total: Type.Integer(), groups: Type.Array(Summary) }) },
    audit: null,
    handle: async ({ caller, params, query }) => {
      const { client } = await openInstance(context, caller, params.instance_id)
      const [{ groups, matchCount }, declared] = await Promise.all([
        firstGroups(client, MAX_LISTED_GROUPS, query.group),
        declaredGroupIds(client),
      ])
      const listed = new Map(groups.map((group) => [group.id, group]))
      const ids = [...new Set([...listed.keys(), ...declared])].filter((id) => id.includes(query.group ?? ''))
      const page = pageOf(ids.sort(compareText).slice(0, MAX_LISTED_GROUPS), query)
      const known = page.flatMap((id) => listed.get(id) ?? [])
      const lags = await groupLags(client, known)
      const lagById = new Map(lags.map((lag) => [lag.id, lag]))
      const summaries = await mapConcurrently(page, async (id) => {
        const group = listed.get(id)
        const annotations = declared.includes(id) ? await groupAnnotations(client, id) : null
        return {
          group_id: id,
          group_type: group?.type ?? 'classic',
          state: group?.state ?? 'Empty',
          coordinator_id: group?.coordinator ?? (await coordinatorOf(client, id)),
          ...lagView(lagById.get(id) ?? (await unlistedLag(client, id))),
          group_desc: annotations?.description ?? '',
          createdAt: annotations?.createdAtMs,
        }
      })
      return jsonResponse(200, { total: ids.length + matchCount - groups.length, groups: summaries })
    },
  }),
  route({
    method: 'GET',
    paths: [...v2Paths(`${INSTANCE}/groups/{group}`), ...v2Paths(`${INSTANCE}/management/groups/{group}`)],
    summary: "Shows a group's members and offsets",
    access: 'read-only',
    params: GroupParams,
    responses: { 200: Type.Object({ ...Group.properties, group: Group }) },
    audit: null,
    handle: async ({ caller, params }) => {
      const { client } = await openInstance(context, caller, params.instance_id)
      const group = await groupView(client, params.group)
      // Some clients read the members at the top level, and others under `group`.
      return jsonResponse(200, { ...group, group })
    },
  }),
]

/** A group that has neither offsets nor partitions with records has no lag. */
const lagView = ({ lag, lagComplete }: Pick<GroupLag, 'lag' | 'lagComplete'>) => ({
  lag: lag ?? (lagComplete ? 0 : UNKNOWN),
  lag_complete: lagComplete,
})

/** A declared group is not listed before its first use, nor while its coordinator does not respond. */
const unlistedLag = async (client: KafkaClient, id: string): Promise<GroupLag> =>
  (await groupLags(client, [{ id, type: 'classic', members: [] }]))[0]!

async function coordinatorOf(client: KafkaClient, id: string): Promise<number> {
  const { coordinators } = await client.send('FindCoordinator', { coordinatorKeys: [id] }, { minVersion: 4 })
  return coordinators[0]?.nodeId ?? UNKNOWN
}

async function groupView(client: KafkaClient, id: string) {
  const [found, topics] = await Promise.all([requireGroup(client, id), listTopics(client, { includeInternal: true })])
  // The leader of a classic group can assign any number of partitions that do not exist.
  const counts = new Map(topics.map(({ name, partitions }) => [name, partitions.length]))
  const exists = ({ topic, partition }: TopicPartition) => partition >= 0 && partition < (counts.get(topic) ?? 0)
  const members = found.members.map((member) => ({ ...member, assignment: member.assignment.filter(exists) }))
  const group = { ...found, members }
  const [{ partitions, ...lag }, coordinator] = await Promise.all([groupLag(client, group), coordinatorOf(client, id)])
  return {
    group_id: id,
    group_type: group.type,
    state: group.state,
    coordinator_id: coordinator,
    ...lagView(lag),
    group_desc: group.annotations.description ?? '',
    createdAt: group.annotations.createdAtMs,
    assignment_strategy: group.assignor ?? '',
    members: group.members.map(({ host, id, clientId, assignment }) => ({
      host,
      member_id: id,
      client_id: clientId,
      assignment: byTopic(assignment).map(([topic, own]) => ({ topic, partitions: own.map((one) => one.partition) })),
    })),
    group_message_offsets: partitions.map((one) => ({
      topic: one.topic,
      partition: one.partition,
      lag: one.lag ?? UNKNOWN,
      message_current_offset: one.offset ?? UNKNOWN,
      message_log_start_offset: one.start ?? UNKNOWN,
      message_log_end_offset: one.end ?? UNKNOWN,
    })),
  }
}
