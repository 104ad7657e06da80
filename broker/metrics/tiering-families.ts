// Metrics of tiered storage. Those of a partition come from its leader.

import { type Family, family, single, total } from '../../host/metrics/exposition.ts'
import type { PartitionStatus, TieringStatus } from '../tiering/status.ts'

const KAFKA = 'kafka_server_brokertopicmetrics'

const inSeconds = (ms: number | null) => (ms === null ? [] : [{ labels: {}, value: ms / 1000 }])

export function tieringFamilies(tiering: TieringStatus | null): Family[] {
  if (tiering === null) return []
  const perPartition = (name: string, help: string, value: (status: PartitionStatus) => number): Family =>
    family(name, 'gauge', help, function* () {
      for (const one of tiering.partitions())
        yield { labels: { topic: one.topic, partition: one.index }, value: value(one) }
    })
  return [
    perPartition(
      `${KAFKA}_remotelogsizebytes`,
      "Size of a partition's records in the bucket, in bytes.",
      (one) => one.remoteSize,
    ),
    perPartition(
      `${KAFKA}_remotecopylagbytes`,
      'Size of the closed segments that are not completely uploaded, in bytes.',
      (one) => one.pendingSize,
    ),
    perPartition(
      `${KAFKA}_remotecopylagsegments`,
      'Closed segments that are not completely uploaded.',
      (one) => one.pendingCount,
    ),
    perPartition(
      'milena_remote_upload_lag_seconds',
      'Time for which the oldest record that is not in the bucket has waited at this leader.',
      (one) => one.waitedMs / 1000,
    ),
    single(
      'milena_remote_written_bytes_total',
      'counter',
      'Bytes written to the bucket.',
      () => tiering.counts.putSize,
    ),
    single('milena_remote_read_bytes_total', 'counter', 'Bytes read from the bucket.', () => tiering.counts.gotSize),
    family('milena_remote_errors_total', 'counter', 'Failures of tiered storage, by the work that has failed.', () =>
      Object.entries(tiering.errorCounts).map(([work, value]) => ({ labels: { work }, value })),
    ),
    total(
      'milena_remote_failing',
      'Partitions whose last upload or retention has failed, plus 1 if the bucket cannot be maintained.',
      function* () {
        yield* tiering.partitions()
        yield { problem: tiering.bucketProblem }
      },
      ({ problem }) => Number(problem !== null),
    ),
    family(
      'milena_remote_snapshot_age_seconds',
      'gauge',
      'Age of the last complete restore point, or the time spent without one. Only the leader of the catalog has it.',
      () => inSeconds(tiering.snapshotAgeMs),
    ),
    family(
      'milena_remote_snapshot_age_limit_seconds',
      'gauge',
      'The age that a healthy cluster with these settings stays below. Every node has it while a topic is to be saved.',
      () => inSeconds(tiering.backups?.expectedAgeMs ?? null),
    ),
  ]
}
