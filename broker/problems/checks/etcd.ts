// Whether a separate etcd serves this node, has room, and would survive the loss of a member.

import type { Host } from '../../../host/host.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import type { EtcdStatusPoll, MemberState } from '../../controller/backends/etcd/status-poll.ts'
import { type Condition, check, type Finding, type Subject } from '../condition.ts'
import { etcdMemberAt, itsEtcd, membersMachine, SERVICES } from '../resources.ts'

const FULL_SHARE = 0.8
/** The result of a slower status poll is used by the next check. */
const POLL_WAIT_MS = 500
const MIB = 1024 * 1024
const ETCD: Subject = { type: 'etcd', id: '' }
const ETCDCTL = 'After `milena init`, source `admin/etcdctl.env` to give `etcdctl` its certificates.'
const COMMON = { section: 'etcd is failing', manual: 'guides/etcd.md#faults', hasPlainDetail: true }

const conditions = {
  etcd_unavailable: {
    ...COMMON,
    severity: 'critical',
    title: 'etcd cannot be used',
    meaning: 'It has no quorum, is out of reach, or refuses requests. Without it no leader can fail over.',
    remedy: "Start a majority of etcd's members, or correct what the error names. Do not restart nodes meanwhile.",
    unit: 'broker',
    afterMs: 5000,
    isObservation: true,
    service: () => SERVICES.etcd,
    breaks: [itsEtcd],
    needs: [itsEtcd],
  },
  etcd_alarm: {
    ...COMMON,
    manual: 'guides/etcd.md#a-full-database',
    severity: 'critical',
    title: 'etcd has raised an alarm',
    meaning: 'It refuses writes, so the metadata cannot change and no leader can fail over.',
    remedy: `For CORRUPT, replace the member. For NOSPACE, compact, defragment and disarm etcd. ${ETCDCTL}`,
    isSeenByAll: true,
    breaks: [itsEtcd],
  },
  etcd_member_down: {
    ...COMMON,
    manual: 'guides/deploy.md#replacing-a-machine',
    alerts: ['MilenaEtcdMemberDown'],
    severity: 'warning',
    title: 'A member of etcd does not serve',
    meaning: 'If etcd loses its majority, the next failure of a node stops writes.',
    remedy:
      'If other nodes reach the member, repair the network of those that do not. Otherwise start it, repair its ' +
      'disk, or replace it if its data is lost. Stop no other member until all of them serve again.',
    afterMs: 5000,
    isSeenByAll: true,
    isObservation: true,
    service: ({ subject }) => etcdMemberAt(subject.id),
    needs: [membersMachine, itsEtcd],
  },
  etcd_nearly_full: {
    ...COMMON,
    manual: 'guides/etcd.md#a-full-database',
    alerts: ['MilenaEtcdAlmostFull'],
    severity: 'warning',
    title: 'A member of etcd has used 80 % of its quota',
    meaning: 'At its quota etcd refuses all writes.',
    remedy: `Compact and defragment etcd, and check that it has \`auto-compaction-retention\`. ${ETCDCTL}`,
    isSeenByAll: true,
  },
  etcd_unchecked: {
    ...COMMON,
    severity: 'warning',
    title: 'A member of etcd cannot be checked',
    meaning: 'It could fail or fill up unnoticed.',
    remedy:
      "List each member's own client URL in `milena.etcd.endpoints`, and restart the nodes one by one. " +
      'A load balancer will do instead, if it also passes on `POST /metrics`.',
    afterMs: 30_000,
    isSeenByAll: true,
    isObservation: true,
  },
} satisfies Record<string, Condition>

type Found = Finding<keyof typeof conditions>

export const etcd = check({
  what: 'etcd',
  conditions,
  start:
    ({ host, metadata, control }) =>
    async () => {
      if (control.etcd === undefined || control.etcd.voters.length > 0) return []
      const { statusPoll, problem } = control.etcd
      await refreshPoll(host, statusPoll)
      const found = statusPoll.members.flatMap((member) => [...ofMember(member)])
      for (const id of statusPoll.unreached) {
        found.push({ name: 'etcd_unchecked', subject: { type: 'etcd', id }, detail: 'no endpoint leads to it' })
      }
      // A node that has refused the metadata no longer polls etcd, and is listed for that.
      const error = metadata.haltReason === null ? problem() : null
      if (error === null) return found
      const disks = statusPoll.members.flatMap(({ address, diskFault }) =>
        diskFault ? `${address}: ${diskFault}` : [],
      )
      found.push({ name: 'etcd_unavailable', subject: ETCD, count: 1, detail: [error, ...disks].join('; ') })
      return found
    },
})

function* ofMember({ address, problem, diskFault, alarms, size, quota }: MemberState): Generator<Found> {
  const subject: Subject = { type: 'etcd', id: address }
  for (const part of alarms) yield { name: 'etcd_alarm', subject: ETCD, part }
  if (problem !== null) yield { name: 'etcd_member_down', subject, detail: diskFault ?? problem }
  else if (Number.isNaN(size + quota)) yield { name: 'etcd_unchecked', subject, detail: 'it does not serve /metrics' }
  const detail = fullness({ size, quota })
  if (detail !== null) yield { name: 'etcd_nearly_full', subject, detail }
}

export const refreshPoll = ({ timers }: Host, statusPoll: EtcdStatusPoll): Promise<void> =>
  within(timers, POLL_WAIT_MS, statusPoll.refresh(), undefined)

/** null unless the database is nearly full. A negative quota turns the limit off. */
export const fullness = ({ size, quota }: Pick<MemberState, 'size' | 'quota'>): string | null =>
  quota > 0 && size >= FULL_SHARE * quota ? `${Math.round(size / MIB)} of ${Math.round(quota / MIB)} MiB` : null
