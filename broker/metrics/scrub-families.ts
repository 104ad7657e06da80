// Metrics of the scrub, and of damage in logs however it was found.

import { type Family, single, total } from '../../host/metrics/exposition.ts'
import type { MetricSources } from './sources.ts'

export function scrubFamilies({ scrubber, environment, replicas }: MetricSources): Family[] {
  const { totals } = scrubber
  const { damage } = environment
  return [
    single('milena_scrub_bytes_total', 'counter', 'Bytes of segments that the scrub has read.', () => totals.bytes),
    single('milena_scrub_passes_total', 'counter', 'Passes of the scrub over all logs.', () => totals.passes),
    single(
      'milena_scrub_failures_total',
      'counter',
      'Segments that the scrub could not check, because of an error of the disk.',
      () => totals.failures,
    ),
    single(
      'milena_scrub_unchecked_seconds',
      'gauge',
      'Time since the last complete pass of the scrub began. No segment has gone unchecked for longer.',
      () => scrubber.uncheckedMs / 1000,
    ),
    single(
      'milena_scrub_behind',
      'gauge',
      '1 if the scrub has not covered all logs within milena.scrub.period.ms, or cannot at its rate.',
      () => Number(scrubber.isBehind),
    ),
    total(
      'milena_log_damage_outstanding',
      'Damaged or missing ranges of logs that are not repaired yet. Their records cannot be read here.',
      () => replicas.partitions(),
      ({ log }) => log.damage.length,
    ),
    single(
      'milena_log_damage_found_total',
      'counter',
      'Damaged or missing ranges of logs, wrong leader epochs and wrong indexes that were found.',
      () => damage.found,
    ),
    single('milena_log_damage_repaired_total', 'counter', 'Damage in logs that was repaired.', () => damage.repaired),
  ]
}
