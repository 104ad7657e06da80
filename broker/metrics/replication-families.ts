// The health of replication, under the names of Kafka's own metrics.

import { type Family, family, single } from '../../host/metrics/exposition.ts'
import { FAULT_NAMES, hasFault } from '../metadata/broker-health.ts'
import type { Leader } from '../replication/leader.ts'
import type { Partition } from '../replication/partition.ts'
import type { MetricSources } from './sources.ts'

export function replicationFamilies({ replicas, health, metadata }: MetricSources): Family[] {
  const leaders = (name: string, help: string, isCounted: (leader: Leader, partition: Partition) => boolean) =>
    single(`kafka_server_replicamanager_${name}`, 'gauge', help, () => {
      let count = 0
      for (const partition of replicas.partitions()) {
        if (partition.leader !== null && isCounted(partition.leader, partition)) count++
      }
      return count
    })
  const counter = (name: string, help: string, value: () => number) => single(name, 'counter', help, value)
  return [
    family('milena_broker_unhealthy', 'gauge', '1 if this fault keeps this broker from committing, else 0.', () =>
      FAULT_NAMES.map((fault) => ({ labels: { fault }, value: Number(health.faults.includes(fault)) })),
    ),
    single(
      'milena_unhealthy_brokers',
      'gauge',
      'Number of unfenced brokers of the cluster that have reported that they cannot commit.',
      () => [...metadata.image.brokers.values()].filter((broker) => !broker.fenced && hasFault(broker)).length,
    ),
    leaders(
      'underreplicatedpartitions',
      'Number of partitions led by this broker that have replicas out of sync.',
      ({ isr }) => isr.members.length < isr.replicas.length,
    ),
    leaders(
      'underminisrpartitioncount',
      'Number of partitions led by this broker that refuse acks=all, having fewer in-sync replicas than the minimum.',
      ({ isBelowMinIsr }) => isBelowMinIsr,
    ),
    leaders(
      'atminisrpartitioncount',
      'Number of partitions led by this broker that have exactly min.insync.replicas in-sync replicas.',
      ({ isr }, { log }) => isr.members.length === Math.min(log.config.minInsyncReplicas, isr.replicas.length),
    ),
    counter(
      'kafka_server_replicamanager_isrshrinks_total',
      'Times that a partition led by this broker lost in-sync replicas.',
      () => replicas.isrCounts.shrinks,
    ),
    counter(
      'kafka_server_replicamanager_isrexpands_total',
      'Times that a partition led by this broker gained in-sync replicas.',
      () => replicas.isrCounts.expands,
    ),
    counter(
      'kafka_server_replicamanager_failedisrupdates_total',
      'ISR changes that the controller did not accept or did not respond to.',
      () => replicas.isrChanges.failedCount,
    ),
    counter(
      'kafka_server_brokertopicmetrics_replicationbytesin_total',
      'Record bytes that this broker has copied from leaders.',
      () => replicas.fetchers.bytesIn,
    ),
    single(
      'kafka_server_replicafetchermanager_maxlag',
      'gauge',
      "Largest number of committed records that a follower on this broker lacks, as of its leader's last response.",
      () => {
        let lag = 0
        for (const follower of replicas.fetchers.followers()) lag = Math.max(lag, follower.lag)
        return lag
      },
    ),
    family(
      'kafka_server_fetcherlagmetrics_consumerlag',
      'gauge',
      "Committed records that a follower on this broker lacks, as of its leader's last response.",
      function* () {
        for (const { topic, index, lag } of [...replicas.fetchers.followers()]) {
          yield { labels: { topic, partition: index }, value: lag }
        }
      },
    ),
  ]
}
