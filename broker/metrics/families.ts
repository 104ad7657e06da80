// All metrics of a broker. The prefixes of its own families are reserved in broker/metrics/telemetry/series-names.ts.

import { type Family, family, single } from '../../host/metrics/exposition.ts'
import { balanceFamilies } from './balance-families.ts'
import { clientListFamilies } from './client-list-families.ts'
import { clockFamilies } from './clock-families.ts'
import { controllerFamilies } from './controller-families.ts'
import { deadLetterFamilies } from './dead-letter-families.ts'
import { delayFamilies } from './delay-families.ts'
import { etcdFamilies } from './etcd-families.ts'
import { groupFamilies } from './group-families.ts'
import type { LogRanges } from './group-positions.ts'
import { logFamilies } from './log-families.ts'
import { loginFamilies } from './login-families.ts'
import { mirrorFamilies } from './mirror-families.ts'
import { partitionFamilies } from './partition-families.ts'
import { processFamilies } from './process-families.ts'
import { recoveryFamilies } from './recovery-families.ts'
import { replicationFamilies } from './replication-families.ts'
import { requestFamilies } from './request-families.ts'
import { scrubFamilies } from './scrub-families.ts'
import type { MetricSources } from './sources.ts'
import { stateFamilies } from './state-families.ts'
import { tieringFamilies } from './tiering-families.ts'

/** Kafka's BrokerState.RUNNING. */
const RUNNING = 3

export function brokerFamilies(sources: MetricSources, ranges: LogRanges): Family[] {
  return [
    family('milena_info', 'gauge', 'Always 1; the labels hold the cluster id and the node id.', () => [
      { labels: { cluster_id: sources.clusterId, node_id: sources.nodeId }, value: 1 },
    ]),
    family('kafka_broker_info', 'gauge', "Always 1; the labels hold this broker's id and first address.", () => {
      const endPoint = sources.metadata.image.brokers.get(sources.nodeId)?.endPoints[0]
      return endPoint
        ? [{ labels: { id: sources.nodeId, address: `${endPoint.host}:${endPoint.port}` }, value: 1 }]
        : []
    }),
    single(
      'kafka_server_kafkaserver_brokerstate',
      'gauge',
      "The broker's state as Kafka numbers it; 3 is running.",
      () => RUNNING,
    ),
    ...processFamilies(sources),
    certificateFamily(sources),
    ...requestFamilies(sources),
    family(
      'milena_schema_refused_batches_total',
      'counter',
      'Batches that schema validation has refused, by topic and reason.',
      () =>
        sources.schemaValidation.refusals
          .all()
          .map(({ topic, reason, total }) => ({ labels: { topic, reason }, value: total })),
    ),
    ...loginFamilies(sources),
    ...clientListFamilies(sources),
    single(
      'milena_audit_dropped_records_total',
      'counter',
      'Audit records that were dropped because the spool file was full.',
      () => sources.audit.droppedTotal,
    ),
    ...logFamilies(sources),
    ...partitionFamilies(sources),
    ...stateFamilies(sources),
    ...scrubFamilies(sources),
    ...tieringFamilies(sources.tiering),
    ...mirrorFamilies(sources.mirrors.loaded),
    ...replicationFamilies(sources),
    ...recoveryFamilies(sources),
    ...clockFamilies(sources.clockWatch),
    ...balanceFamilies(sources),
    ...etcdFamilies(sources),
    ...groupFamilies(sources, ranges),
    ...deadLetterFamilies(sources),
    ...delayFamilies(sources.delay, () => sources.host.clock.monotonic()),
  ]
}

export async function serviceFamilies(sources: MetricSources): Promise<Family[]> {
  const collected = sources.serviceFamilies.map(async (one) => (typeof one === 'function' ? one() : [one]))
  return (await Promise.all(collected)).flat()
}

/** For a node that is only a controller. */
export function controllerOnlyFamilies(
  sources: Pick<MetricSources, 'host' | 'metadata' | 'controller' | 'nodeId' | 'certificates' | 'activeController'>,
): Family[] {
  return [
    ...processFamilies(sources),
    certificateFamily(sources),
    ...controllerFamilies(sources, () => 0),
    ...balanceFamilies(sources),
  ]
}

function certificateFamily({ certificates }: Pick<MetricSources, 'certificates'>): Family {
  const help = 'When the certificate in use or one of its issuers expires, in seconds since the Unix epoch.'
  return family('milena_certificate_expiry_timestamp_seconds', 'gauge', help, function* () {
    for (const [listener, expiry] of certificates) {
      const atMs = expiry()
      if (atMs !== null) yield { labels: { listener }, value: atMs / 1000 }
    }
  })
}

/** What clients have pushed (KIP-714). Where clients disagree on the type of a name, the first one decides. */
export function clientFamilies({ telemetry }: MetricSources): Family[] {
  return Array.from(
    Map.groupBy(telemetry.metrics, ({ name }) => name),
    ([name, series]) => family(name, series[0]!.kind, 'Metric pushed by Kafka clients (KIP-714).', () => series),
  )
}
