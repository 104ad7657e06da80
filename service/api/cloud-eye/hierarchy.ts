// The dimensions in which an instance is measured, and their values.

import { Type } from 'typebox'
import { jsonResponse } from '../../http/json-response.ts'
import { type Route, route } from '../../http/route.ts'
import type { InstanceContext } from '../../instances/context.ts'
import { METRICS } from '../../monitoring/metrics.ts'
import { listSeries } from '../../monitoring/series.ts'
import { INSTANCE, InstanceParams, v2Paths } from '../dms/instances/schemas.ts'

const Names = Type.Array(Type.String())
const Named = Type.Object({ name: Type.String() })
const Dimension = { name: Type.String(), metrics: Names, key_name: Names, dim_router: Names }
const Topics = Type.Array(Type.Object({ name: Type.String(), partitions: Type.Array(Named) }))

const Hierarchy = Type.Object({
  dimensions: Type.Array(Type.Object({ ...Dimension, children: Type.Array(Type.Object(Dimension)) })),
  instance_ids: Type.Array(Named),
  nodes: Type.Array(Named),
  queues: Topics,
  groups: Type.Array(Type.Object({ name: Type.String(), queues: Topics })),
})

/** `keyName` is the path to the dimension's values in the response. */
function dimension(name: string, keyName: readonly string[], children: readonly object[] = []) {
  const own = Object.entries(METRICS).filter(([, { dimensions }]) => dimensions.at(-1) === name)
  const metrics = own.map(([metric]) => metric)
  return { name, metrics, key_name: keyName, dim_router: own[0]![1].dimensions, children }
}

const DIMENSIONS = [
  dimension('kafka_instance_id', ['instance_ids']),
  dimension('kafka_broker', ['nodes']),
  dimension('kafka_topics', ['queues']),
  dimension('kafka_groups', ['groups'], [dimension('kafka_groups_topics', ['groups', 'queues'])]),
]

export const hierarchyRoute = ({ services, store }: InstanceContext): Route =>
  route({
    method: 'GET',
    paths: v2Paths(`${INSTANCE}/ces-hierarchy`),
    summary: 'Lists the brokers, topics and groups of an instance that have metrics in Cloud Eye',
    access: 'read-only',
    params: InstanceParams,
    responses: { 200: Hierarchy },
    audit: null,
    handle: async ({ caller, params }) => {
      const { id, brokers } = await store.require(caller.project.id, params.instance_id)
      const series = (await listSeries(services, caller.project.id)).filter(({ labels }) => labels[0] === id)
      const labelsOf = (name: string) =>
        series.filter(({ metric }) => METRICS[metric].dimensions.at(-1) === name).map(({ labels }) => labels)
      const distinct = (all: readonly (readonly string[])[]) => [...new Set(all.map((one) => one.at(-1)!))].sort()
      const topics = (all: readonly (readonly string[])[]) => distinct(all).map((name) => ({ name, partitions: [] }))
      const byGroup = Map.groupBy(labelsOf('kafka_groups_topics'), (labels) => labels[1])
      return jsonResponse(200, {
        dimensions: DIMENSIONS,
        instance_ids: [{ name: id }],
        nodes: brokers.map((broker) => ({ name: String(broker.id) })),
        queues: topics(labelsOf('kafka_topics')),
        groups: distinct(labelsOf('kafka_groups')).map((name) => ({ name, queues: topics(byGroup.get(name) ?? []) })),
      })
    },
  })
