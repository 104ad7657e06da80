// Loads the sampler when this node leads the catalog and there is an instance or a queue, and serves its history to the
// other nodes.

import { privateCall } from '../../broker/api/service-port.ts'
import { array, bool, float64, string, versions } from '../../protocol/schema.ts'
import { INSTANCES } from '../instances/definition.ts'
import type { QueueContext } from '../queues/context.ts'
import { QUEUES } from '../queues/definition.ts'
import type { Sampler } from './sampler.ts'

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
export function sampleOnDemand(context: QueueContext): () => void {
  const { catalog, host, privateCalls } = context.services
  let sampler: Sampler | null = null
  let isStopped = false
  const load = async (): Promise<void> => {
    try {
      const { Sampler } = await import('./sampler.ts')
      if (isStopped) return
      sampler ??= new Sampler(context)
      sampler.wake()
    } catch (error) {
      host.logger.error('Cloud Eye: the sampler cannot be loaded', { error: String(error) })
    }
  }
  const wake = (): void => {
    if (sampler !== null) sampler.wake()
    else if (catalog.isLeader && catalog.list(INSTANCES).length + catalog.list(QUEUES).length > 0) void load()
  }
  catalog.subscribe(INSTANCES, wake)
  catalog.subscribe(QUEUES, wake)
  catalog.onStatusChange(wake)
  wake()
  privateCalls.serve(ListSeries, ({ projectId }) => ({
    isLeader: catalog.isLeader,
    series: sampler?.list(projectId) ?? [],
  }))
  privateCalls.serve(ReadSeries, ({ projectId, metric, labels }) => ({
    isLeader: catalog.isLeader,
    points: sampler?.read(projectId, metric, labels) ?? [],
  }))
  return () => {
    isStopped = true
    sampler?.stop()
  }
}
