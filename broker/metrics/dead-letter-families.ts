// Dead letters that wait or have lost their content, for the source partitions that this node leads.

import { type Family, family } from '../../host/metrics/exposition.ts'
import type { MetricSources } from './sources.ts'

export function deadLetterFamilies({ shares }: Pick<MetricSources, 'shares'>): Family[] {
  return [
    family(
      'milena_share_uncopied_records',
      'gauge',
      'Records that wait to be written as dead letters, or to be moved. They hold back retention.',
      () => Array.from(shares.leavingCounts(), ([topic, value]) => ({ labels: { topic }, value })),
    ),
    family(
      'milena_share_empty_dead_letters_total',
      'counter',
      'Dead letters written without their content, because the original was gone.',
      () => [{ labels: {}, value: shares.emptyLetterCount }],
    ),
  ]
}
