// Loads the sampler when this node leads the catalog and there is an instance or a queue, and serves its history to the
// other nodes.

import { loadOnDemand, privateCall } from '../../broker/api/service-port.ts'
import { array, bool, float64, string, versions } from '../../protocol/schema.ts'
import { INSTANCES } from '../instances/definition.ts'
import type { QueueContext } from '../queues/context.ts'
import { QUEUES } from '../queues/definition.ts'

const V0 = versions(0, 0, { flexible: 0 })
const series = { metric: string(), labels: array(string()) }

export const ListSeries = privateCall(
  'ListSeries',
  V0,
  { projectId: string() },
  { isLeader: bool(), series: array(series) },
)

export const ReadSeries = privateCall(
  'ReadSeries',
  V0,
  { projectId: string(), ...series },
  { isLeader: bool(), points: array({ timeMs: float64(), value: float64() }) },
)

/** Returns the function that stops sampling. */
export function sampleOnDemand(context: QueueContext): () => Promise<void> {
  const { catalog, privateCalls } = context.services
  const { part: sampler, stop } = loadOnDemand(context.services, {
    kinds: [INSTANCES, QUEUES],
    isForLeaderOnly: true,
    load: async () => {
      const { Sampler } = await import('./sampler.ts')
      return () => new Sampler(context)
    },
    failure: 'Cloud Eye: the sampler cannot be loaded',
  })
  privateCalls.serve(ListSeries, ({ projectId }) => ({
    isLeader: catalog.isLeader,
    series: sampler()?.list(projectId) ?? [],
  }))
  privateCalls.serve(ReadSeries, ({ projectId, metric, labels }) => ({
    isLeader: catalog.isLeader,
    points: sampler()?.read(projectId, metric, labels) ?? [],
  }))
  return stop
}
