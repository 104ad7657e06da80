// The voters, as this node last found them.

import { type Family, family } from '../../host/metrics/exposition.ts'
import type { MetricSources } from './sources.ts'

export function etcdFamilies({ etcdMembers }: Pick<MetricSources, 'etcdMembers'>): Family[] {
  return [
    family('milena_voter_up', 'gauge', '1 while a voter serves reads to this node, else 0.', () =>
      etcdMembers().flatMap(({ voterId, problem }) =>
        voterId === undefined ? [] : { labels: { voter: String(voterId) }, value: Number(problem === null) },
      ),
    ),
  ]
}
