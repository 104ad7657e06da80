// The health of replication, under the names of Kafka's own metrics.

import { type Family, family, single } from '../../host/metrics/exposition.ts'
import { FAULT_NAMES, hasFault } from '../metadata/broker-health.ts'
import type { PartitionImage } from '../metadata/image.ts'
import { isBelowMinimum } from '../replication/leader/isr.ts'
import type { Leader } from '../replication/leader/leader.ts'
import type { Partition } from '../replication/partition.ts'
import type { MetricSources } from './sources.ts'

export function replicationFamilies({ replicas, health, metadata }: MetricSources): Family[] {
  // An elected replica that does not serve yet has no Leader, so its ISR is that of the metadata.
  const leaders = (
    name: string,
    help: string,
    isCounted: (leader: Leader, partition: Partition) => boolean,
    isUnservedCounted: (state: PartitionImage, partition: Partition | undefined) => boolean = () => false,
  ) =>
    single(`kafka_server_replicamanager_${name}`, 'gauge', help, () => {
      let count = 0
      for (const partition of replicas.partitions()) {
        if (partition.leader !== null && isCounted(partition.leader, partition)) count++
      }
      for (const { state, partition } of replicas.unservedPartitions()) if (isUnservedCounted(state, partition)) count++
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
      'Number of partitions that this broker is elected to lead and that have replicas out of sync.',
      ({ isr }) => isr.members.length < isr.replicas.length,
      (state) => state.isr.length < state.replicas.length,
    ),
    leaders(
      'underminisrpartitioncount',
      'Number of partitions that this broker is elected to lead and that refuse acks=all for lack of in-sync replicas.',
      ({ isBelowMinIsr }) => isBelowMinIsr,
      (state, partition) => partition !== undefined && isBelowMinimum(state, partition.log.config.minInsyncReplicas),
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
