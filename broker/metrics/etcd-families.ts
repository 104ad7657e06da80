// The voters, or the members of a separate etcd, as this node last found them.

import { type Family, family } from '../../host/metrics/exposition.ts'
import type { MemberState } from '../controller/backends/etcd/status-poll.ts'
import type { MetricSources } from './sources.ts'

export function etcdFamilies({ etcdMembers }: Pick<MetricSources, 'etcdMembers'>): Family[] {
  const perMember = (name: string, help: string, read: (member: MemberState) => number): Family =>
    family(name, 'gauge', help, () =>
      etcdMembers()
        .filter(({ voterId }) => voterId === undefined)
        .map((member) => ({ labels: { member: member.address }, value: read(member) }))
        .filter(({ value }) => value >= 0),
    )
  return [
    family('milena_voter_up', 'gauge', '1 while a voter serves reads to this node, else 0.', () =>
      etcdMembers().flatMap(({ voterId, problem }) =>
        voterId === undefined ? [] : { labels: { voter: String(voterId) }, value: Number(problem === null) },
      ),
    ),
    perMember('milena_etcd_member_up', '1 while a member of etcd serves reads to this node, else 0.', ({ problem }) =>
      Number(problem === null),
    ),
    perMember('milena_etcd_database_bytes', 'Size of the database of a member of etcd.', ({ size }) => size),
    perMember('milena_etcd_quota_bytes', 'Size at which a member of etcd refuses writes.', ({ quota }) => quota),
  ]
}
