// Metrics of mirrors. Each broker counts what it fetches, and the catalog's leader reports the rest for the cluster.

import { type Family, family } from '../../host/metrics/exposition.ts'
import type { MirroredPartitionStatus, MirrorState } from '../../protocol/mirrors.ts'
import type { Mirrors } from '../mirror/mirrors.ts'

type Figure = (partition: MirroredPartitionStatus, state: MirrorState) => number | boolean | null

export function mirrorFamilies(mirrors: Mirrors | null): Family[] {
  if (mirrors === null) return []
  const statuses = mirrors.supervisors.lastStatuses
  const perTopic = (name: string, help: string, figureOf: Figure): Family =>
    family(name, 'gauge', help, function* () {
      for (const { name: mirror, topics } of statuses) {
        for (const { name: topic, state, partitions } of topics) {
          const value = partitions.reduce((sum, one) => sum + Number(figureOf(one, state) ?? Number.NaN), 0)
          if (!Number.isNaN(value)) yield { labels: { mirror, topic }, value }
        }
      }
    })
  const errors = (name: string, help: string, isCounted: (subject: string) => boolean): Family =>
    family(name, 'gauge', help, () =>
      statuses.map(({ name: mirror, findings }) => ({
        labels: { mirror },
        value: findings.filter(({ level, subject }) => level === 'error' && isCounted(subject)).length,
      })),
    )
  return [
    family(
      'milena_mirror_fetched_bytes_total',
      'counter',
      "Bytes that this broker has fetched from a mirror's source.",
      () => Array.from(mirrors.copiers.fetchedSizes, ([mirror, value]) => ({ labels: { mirror }, value })),
    ),
    family('milena_mirror_state', 'gauge', 'Always 1. One node reports the gauges of all mirrors.', () =>
      statuses.map(({ name: mirror, state }) => ({ labels: { mirror, state }, value: 1 })),
    ),
    errors(
      'milena_mirror_source_unreachable',
      '1 while a mirror needs its source and cannot read it.',
      (subject) => subject === 'source',
    ),
    errors(
      'milena_mirror_errors',
      'Topics and other things that a mirror should copy and cannot.',
      (subject) => subject !== 'source',
    ),
    perTopic('milena_mirror_lag_offsets', 'Offsets that remain to be copied; absent while unknown.', (one) => one.lag),
    perTopic('milena_mirror_failed_partitions', 'Mirrored partitions that need an operator.', (one) => one.isFailed),
    perTopic(
      'milena_mirror_stalled_partitions',
      'Mirrored partitions that copy nothing because of an error that may pass.',
      ({ problem, isFailed }, state) => problem !== null && !isFailed && state !== 'paused',
    ),
    perTopic(
      'milena_mirror_lost_offsets',
      'Offsets that the source deleted before they were copied.',
      (one) => one.lostCount,
    ),
    perTopic(
      'milena_mirror_missed_tombstones_partitions',
      'Partitions whose copy has been more than delete.retention.ms behind.',
      (one) => one.mayLackTombstones,
    ),
    perTopic(
      'milena_mirror_late_offsets',
      'Offsets at the source beyond the cut of a promoted topic.',
      (one) => one.lateCount,
    ),
  ]
}
