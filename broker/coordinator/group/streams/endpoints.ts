// Lists the partitions that each endpoint serves for interactive queries. They are the inputs of the tasks of the
// endpoint's member. Source: EndpointToPartitionsManager of Apache Kafka.

import type { TopicLookup } from '../model/topic-lookup.ts'
import type { ConfiguredTopology } from './configured-topology.ts'
import type { HeartbeatResponse } from './heartbeat-response.ts'
import type { MemberUpdate } from './progress.ts'
import type { StreamsMember } from './streams-member.ts'
import { sorted, type TaskPartitions } from './tasks.ts'

type EndpointPartitions = NonNullable<HeartbeatResponse['partitionsByUserEndpoint']>[number]
type TopicPartitions = NonNullable<EndpointPartitions['activePartitions']>[number]

/** Covers every member that has an endpoint. The member being updated comes last. */
export function partitionsByEndpoint(
  topics: TopicLookup,
  { group, replaces }: MemberUpdate,
  update: StreamsMember,
  configured: ConfiguredTopology,
): EndpointPartitions[] {
  const others = [...group.members.values()].filter(
    ({ memberId }) => memberId !== update.memberId && memberId !== replaces?.memberId,
  )
  return [...others, update].flatMap(({ userEndpoint, assigned: { active, standby, warmup } }) => {
    if (userEndpoint === null) return []
    const partitionsOf = (tasks: ReadonlyMap<string, TaskPartitions>) => inputsOf(topics, configured, tasks)
    const standbyPartitions = [...partitionsOf(standby), ...partitionsOf(warmup)]
    return [{ userEndpoint, activePartitions: partitionsOf(active), standbyPartitions }]
  })
}

function inputsOf(
  topics: TopicLookup,
  { subtopologies }: ConfiguredTopology,
  tasks: ReadonlyMap<string, TaskPartitions>,
): TopicPartitions[] {
  return [...tasks].flatMap(([subtopologyId, partitions]) => {
    const configured = subtopologies.get(subtopologyId)
    if (configured === undefined) return []
    const { sourceTopics, repartitionSourceTopics } = configured.subtopology
    const names = new Set([...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)])
    return [...names].flatMap((topic) => {
      const count = topics.partitionCount(topic)
      const own = sorted(partitions).filter((partition) => partition < count)
      return own.length === 0 ? [] : [{ topic, partitions: own }]
    })
  })
}
