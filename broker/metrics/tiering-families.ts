// Metrics of tiered storage. Those of a partition come from its leader.

import { type Family, family, single } from '../../host/metrics/exposition.ts'
import type { PartitionStatus, TieringStatus } from '../tiering/status.ts'

const KAFKA = 'kafka_server_brokertopicmetrics'

export function tieringFamilies(tiering: TieringStatus | null): Family[] {
  if (tiering === null) return []
  const perPartition = (name: string, help: string, value: (status: PartitionStatus) => number): Family =>
    family(name, 'gauge', help, function* () {
      for (const one of tiering.partitions())
        yield { labels: { topic: one.topic, partition: one.index }, value: value(one) }
    })
  const failing = () => [...tiering.partitions()].filter(({ problem }) => problem !== null).length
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
    single(
      'milena_remote_failing',
      'gauge',
      'Partitions whose last upload or retention has failed, plus 1 if the bucket cannot be maintained.',
      () => failing() + Number(tiering.bucketProblem !== null),
    ),
    family(
      'milena_remote_snapshot_age_seconds',
      'gauge',
      'Age of the state that a restore would bring back. Only the node that writes the snapshots has it.',
      () => (tiering.snapshotAgeMs === null ? [] : [{ labels: {}, value: tiering.snapshotAgeMs / 1000 }]),
    ),
  ]
}
