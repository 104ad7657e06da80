// Reads a project's series from the node that samples them.

import type { ServicePort } from '../../broker/api/service-port.ts'
import { CATALOG_TOPIC } from '../../protocol/internal-topics.ts'
import { unavailable } from '../errors.ts'
import { isMetricName, type MetricName } from './metrics.ts'
import { ListSeries, ReadSeries } from './on-demand.ts'

export interface NamedSeries {
  readonly metric: MetricName
  readonly labels: readonly string[]
}

const noSampler = () =>
  unavailable(`The metrics are at the leader of ${CATALOG_TOPIC}, which does not respond or has no service listener.`)

export async function listSeries({ privateCalls }: ServicePort, projectId: string): Promise<NamedSeries[]> {
  const response = await privateCalls.toLeader(CATALOG_TOPIC, 0, ListSeries, { projectId })
  if (!response?.isLeader) throw noSampler()
  // The leader may run a later release, with more metrics.
  return response.series.flatMap(({ metric, labels }) => (isMetricName(metric) ? { metric, labels } : []))
}

/** Oldest first. */
export async function readSeries({ privateCalls }: ServicePort, projectId: string, { metric, labels }: NamedSeries) {
  const response = await privateCalls.toLeader(CATALOG_TOPIC, 0, ReadSeries, { projectId, metric, labels: [...labels] })
  if (!response?.isLeader) throw noSampler()
  return response.points
}
