// Moves the replicas of an instance's topics between its brokers, by a given plan or by one that is computed here.

import { type Static, Type } from 'typebox'
import { describeCluster } from '../../../../../client/admin/cluster.ts'
import { replicaSizes } from '../../../../../client/admin/log-dirs.ts'
import { planDrain, planRebalance, planReplicationFactor } from '../../../../../client/admin/plans.ts'
import { listUserReassignments } from '../../../../../client/admin/reassignments.ts'
import type { TopicDescription } from '../../../../../client/admin/topics.ts'
import type { KafkaClient } from '../../../../../client/kafka-client.ts'
import { addedReplicas, type Layout, type Move } from '../../../../../client/planner/layout.ts'
import { badRequest } from '../../../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../../../http/json-response.ts'
import { failsWith, type Route, route } from '../../../../http/route.ts'
import { type InstanceContext, openInstance } from '../../../../instances/context.ts'
import type { Instance } from '../../../../instances/definition.ts'
import { INSTANCE_ERROR, notSupported } from '../errors.ts'
import { INSTANCE, InstanceParams, v2Paths } from '../schemas.ts'
import {
  audited,
  BrokerIds,
  checkDistinct,
  integer,
  invalidParameter,
  PartitionIndex,
  requirePartition,
  requireTopics,
  TopicName,
  TopicParams,
} from './common.ts'
import { settleReassignments, startReassignment, stillRunning } from './reassignment-tasks.ts'
import { checkBrokers } from './topics.ts'

const MAX_REPLICAS = 3
const MIN_THROTTLE = 1024
const MEGABYTE = 1024 * 1024
const some = (maxItems: number) => ({ maxItems, ...failsWith(INSTANCE_ERROR.parameter) })

const TopicPlan = Type.Object({
  topic: TopicName,
  brokers: Type.Optional(BrokerIds),
  // Go clients send 0 to keep the topic's factor.
  replication_factor: Type.Optional(integer(0, MAX_REPLICAS, INSTANCE_ERROR.replicas)),
  assignment: Type.Optional(
    // Go clients leave out a partition number of 0.
    Type.Array(Type.Object({ partition: Type.Optional(PartitionIndex), partition_brokers: BrokerIds }), some(1000)),
  ),
})
type TopicPlan = Static<typeof TopicPlan>

const Plan = Type.Object({
  reassignments: Type.Array(TopicPlan, { minItems: 1, ...some(20) }),
  throttle: Type.Optional(integer(-1, Number.MAX_SAFE_INTEGER)),
  is_schedule: Type.Optional(Type.Boolean()),
  time_estimate: Type.Optional(Type.Boolean()),
})

const Replicas = Type.Object({
  partitions: Type.Array(Type.Object({ partition: Type.Optional(PartitionIndex), replicas: BrokerIds }), {
    minItems: 1,
    ...some(1000),
  }),
})

const Started = Type.Object({
  job_id: Type.Optional(Type.String()),
  reassignment_time: Type.Optional(Type.Integer({ description: 'Seconds, with time_estimate; -1: a size is unknown' })),
})

export function reassignmentRoutes(context: InstanceContext): Route[] {
  const stop = new AbortController()
  context.shutdownHooks.push(() => stop.abort())
  return [
    route({
      method: 'POST',
      paths: v2Paths(`${INSTANCE}/reassign`),
      summary: 'Moves the replicas of topics in a background task, or estimates how long that takes',
      access: 'full',
      params: InstanceParams,
      body: Plan,
      responses: { 200: Started },
      audit: {
        name: 'kafka_reassignment',
        resources: ({ params, body }) => audited(params, 'topic', namesOf(body.reassignments)),
      },
      handle: async ({ caller, params, body }) => {
        const opened = await openInstance(context, caller, params.instance_id)
        if (body.is_schedule) throw notSupported('A scheduled reassignment', 'send the request when it is due')
        const throttle = throttleOf(body.throttle)
        const { topics, moves } = await planMoves(context, opened, body.reassignments)
        if (body.time_estimate) {
          const rate = throttle ?? (opened.instance.bandwidthMb * MEGABYTE) / opened.instance.brokers.length
          return jsonResponse(200, { reassignment_time: await estimateSeconds(opened.client, moves, rate) })
        }
        const id = await startReassignment(context, opened, caller.user, { topics, moves, throttle }, stop.signal)
        return jsonResponse(200, { job_id: id })
      },
    }),
    route({
      method: 'POST',
      paths: v2Paths(`${INSTANCE}/management/topics/{topic}/replicas-reassignment`),
      summary: "Sets the replicas of a topic's partitions, in a background task",
      access: 'full',
      params: TopicParams,
      body: Replicas,
      responses: { 204: null },
      audit: { name: 'kafka_reassignment', resources: ({ params }) => audited(params, 'topic', [params.topic]) },
      handle: async ({ caller, params, body }) => {
        const opened = await openInstance(context, caller, params.instance_id)
        const assignment = body.partitions.map(({ replicas, ...rest }) => ({ ...rest, partition_brokers: replicas }))
        const planned = await planMoves(context, opened, [{ topic: params.topic, assignment }])
        await startReassignment(context, opened, caller.user, { ...planned, throttle: null }, stop.signal)
        return NO_CONTENT
      },
    }),
  ]
}

const namesOf = (plans: readonly TopicPlan[]): string[] => plans.map(({ topic }) => topic)

function throttleOf(bytesPerSecond = 0): number | null {
  if (bytesPerSecond <= 0) return null
  if (bytesPerSecond >= MIN_THROTTLE) return bytesPerSecond
  throw invalidParameter(`throttle is in bytes per second, and at least ${MIN_THROTTLE}; -1 means no limit.`)
}

async function planMoves(
  context: InstanceContext,
  { instance, client }: { readonly instance: Instance; readonly client: KafkaClient },
  plans: readonly TopicPlan[],
) {
  checkDistinct(namesOf(plans), 'topic')
  await settleReassignments(context, instance)
  if ((await listUserReassignments(client)).length > 0) throw stillRunning()
  const [topics, { brokers }] = await Promise.all([requireTopics(client, namesOf(plans)), describeCluster(client)])
  const moves = plans.flatMap((plan, index) => {
    const topic = topics[index]!
    const { assignment = [], brokers: targets = [] } = plan
    if (assignment.length > 0 === targets.length > 0) {
      throw invalidParameter(`Give either brokers or assignment for the topic ${topic.name}.`)
    }
    checkBrokers(instance, [...targets, ...assignment.flatMap((one) => one.partition_brokers)])
    if (assignment.length > 0) return givenMoves(topic, plan)
    const layout = brokers.map(({ id, rack }) => ({ id, rack, isTarget: targets.includes(id) }))
    return computedMoves(topic, layout, plan.replication_factor || topic.replicationFactor)
  })
  return { topics, moves: moves.filter(({ from, to }) => from.join() !== to.join()) }
}

function givenMoves(topic: TopicDescription, { assignment = [] }: TopicPlan): Move[] {
  checkDistinct(
    assignment.map(({ partition = 0 }) => partition),
    'partition',
  )
  return assignment.map(({ partition = 0, partition_brokers: to }) => {
    if (to.length < 1 || to.length > MAX_REPLICAS) {
      throw badRequest(INSTANCE_ERROR.replicas, `A partition has 1 to ${MAX_REPLICAS} replicas.`)
    }
    return { topic: topic.name, partition, from: requirePartition(topic, partition).replicas, to }
  })
}

/** Puts `factor` replicas of each partition on the target brokers, evenly and with few copies. */
function computedMoves(topic: TopicDescription, brokers: Layout['brokers'], factor: number): Move[] {
  if (brokers.filter(({ isTarget }) => isTarget).length < factor) {
    const message = `The topic ${topic.name} needs ${factor} brokers for its ${factor} replicas.`
    throw badRequest(INSTANCE_ERROR.replicasExceedBrokers, message)
  }
  const steps = [
    (layout: Layout) => planReplicationFactor(layout, factor),
    ...brokers
      .filter(({ isTarget }) => !isTarget)
      .map(
        ({ id }) =>
          (layout: Layout) =>
            planDrain(layout, id),
      ),
    planRebalance,
  ]
  const partitions = [...topic.partitions]
  for (const step of steps) {
    for (const { partition, to } of step({ brokers, partitions })) {
      partitions[partition] = { ...partitions[partition]!, replicas: to }
    }
  }
  return partitions.map(({ partition, replicas: to }) => {
    return { topic: topic.name, partition, from: topic.partitions[partition]!.replicas, to }
  })
}

/** The time that the broker with the most to send or to receive needs at this rate. */
async function estimateSeconds(client: KafkaClient, moves: readonly Move[], bytesPerSecond: number): Promise<number> {
  const sizes = await replicaSizes(client, moves)
  if (moves.some((move) => addedReplicas(move).length > 0 && sizes.of(move) === null)) return -1
  const loads = new Map<string, number>()
  for (const move of moves) {
    const directions = addedReplicas(move).flatMap((brokerId) => [`from ${move.from[0]}`, `to ${brokerId}`])
    for (const key of directions) loads.set(key, (loads.get(key) ?? 0) + (sizes.of(move) ?? 0))
  }
  return Math.ceil(Math.max(0, ...loads.values()) / bytesPerSecond)
}
