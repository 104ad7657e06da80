// All metrics of a broker.

import type { ClientSeries } from '../telemetry/client-metrics.ts'
import { type Family, family, metricName, type Sample, single } from './exposition.ts'
import { groupFamilies } from './group-families.ts'
import { logFamilies } from './log-families.ts'
import { requestFamilies } from './request-families.ts'
import type { MetricSources } from './sources.ts'

/** Kafka's BrokerState.RUNNING. */
const RUNNING = 3

export function brokerFamilies(sources: MetricSources): Family[] {
  return [
    family('milena_info', 'gauge', 'Which node of which cluster it is.', () => [
      { labels: { cluster_id: sources.clusterId, node_id: sources.nodeId }, value: 1 },
    ]),
    single('kafka_server_kafkaserver_brokerstate', 'gauge', '3: it runs.', () => RUNNING),
    ...processFamilies(sources),
    ...requestFamilies(sources),
    ...logFamilies(sources),
    ...groupFamilies(sources),
  ]
}

function processFamilies({ host }: MetricSources): Family[] {
  const { usage } = host
  if (usage === undefined) return []
  return [
    single('process_cpu_seconds_total', 'counter', 'CPU time, all threads.', () => usage().cpuSeconds),
    single('milena_event_loop_busy_seconds_total', 'counter', 'Of the one thread.', () => usage().busySeconds),
    single('process_resident_memory_bytes', 'gauge', 'Resident memory.', () => usage().residentBytes),
    single('process_start_time_seconds', 'gauge', 'Since the epoch.', () => usage().startedAtSeconds),
  ]
}

/** What clients have pushed (KIP-714), by their own names: org_apache_kafka_producer_… */
export function clientFamilies({ telemetry }: MetricSources): Family[] {
  const byName = new Map<string, ClientSeries[]>()
  for (const series of telemetry.metrics) {
    const found = byName.get(series.name)
    if (found === undefined) byName.set(series.name, [series])
    else found.push(series)
  }
  // Two of a client's names may be one here.
  const shown = Map.groupBy(byName, ([name]) => metricName(name))
  return [...shown].map(([name, named]) =>
    family(name, named[0]?.[1][0]?.kind ?? 'gauge', 'Pushed by clients.', function* () {
      for (const [, all] of named) for (const series of all) yield sampleOf(series)
    }),
  )
}

function sampleOf({ labels, value }: ClientSeries): Sample {
  const shown: Record<string, string> = {}
  for (const [label, text] of labels) shown[metricName(label)] = text
  return { labels: shown, value }
}
