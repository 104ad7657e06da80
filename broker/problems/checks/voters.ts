// Whether the voters serve this node, have room, and would survive the loss of one. They maintain their etcd members
// themselves, so no text here mentions etcd.

import { formatAddress } from '../../../host/network.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import type { MemberState } from '../../controller/backends/etcd/status-poll.ts'
import type { KnownVoters } from '../../controller/backends/voters/known-voters.ts'
import { type Condition, check, type Finding, nodeSubject, type Subject } from '../condition.ts'
import { itsEtcd, SERVICES, voterService, votersDisks, votersMachine, votersNetwork } from '../resources.ts'

const FULL_SHARE = 0.8
/** The result of a slower status poll is used by the next check. */
const POLL_WAIT_MS = 500
const MIB = 1024 * 1024
const QUORUM: Subject = { type: 'quorum', id: '' }
const COMMON = {
  section: 'Voters are failing',
  manual: 'guides/cluster.md#what-a-voter-repairs',
  hasPlainDetail: true,
}

const conditions = {
  quorum_unavailable: {
    ...COMMON,
    severity: 'critical',
    title: "The voters' quorum cannot be used",
    meaning: 'It has no majority, is out of reach, or refuses requests. Without it no leader can fail over.',
    remedy:
      'Start a majority of the voters, or correct what the error names. Restart no running node meanwhile. If most ' +
      'voters are lost for good, recover the metadata as docs/guides/recover.md says.',
    unit: 'broker',
    afterMs: 5000,
    isObservation: true,
    service: () => SERVICES.voters,
    breaks: [itsEtcd],
    needs: [itsEtcd],
  },
  quorum_read_only: {
    ...COMMON,
    severity: 'critical',
    title: 'The voters refuse changes',
    meaning: "A voter's database is full or damaged, so the metadata cannot change and no leader can fail over.",
    remedy:
      'The voters shrink a full database by themselves. If the problem persists, check their free disk space and ' +
      'logs.',
    isSeenByAll: true,
    breaks: [itsEtcd],
  },
  voter_down: {
    ...COMMON,
    alerts: ['MilenaVoterDown'],
    severity: 'warning',
    title: 'Voters do not serve',
    meaning: 'If the voters lose their majority, the next failure of a node stops writes.',
    remedy:
      'Start them, or correct what the reason names, such as their disks or the way to their controller listeners. ' +
      'A voter whose metadata is lost or damaged copies it from the others by itself. If its machine is gone for ' +
      'good, replace its node. Stop no other voter until all of them serve again.',
    afterMs: 5000,
    isSeenByAll: true,
    isObservation: true,
    service: ({ subject }) => voterService(subject.id),
    needs: [votersMachine, votersDisks, itsEtcd, votersNetwork],
  },
  voter_copies_differ: {
    ...COMMON,
    severity: 'warning',
    title: "The voters' copies of the metadata differ",
    meaning: 'A copy is damaged, and has not been replaced. A voter with a new disk could copy the damage.',
    remedy:
      'Start every voter and upgrade it to this release, and the damaged one takes a new copy. If the problem stays, ' +
      'most copies are damaged or a machine keeps damaging its copy: replace no disk, and recover the metadata.',
    afterMs: 30_000,
    isSeenByAll: true,
  },
  voter_settings_stale: {
    ...COMMON,
    manual: 'guides/replace.md#update-the-files',
    severity: 'warning',
    title: "Nodes' settings do not name the current voters",
    meaning:
      'These nodes find the voters by the list that they have saved. With a new disk, or after a recovery of the ' +
      'metadata, they have only their settings.',
    remedy:
      'Put the addresses that `milena cluster voters` shows in `controller.quorum.bootstrap.servers`, or in ' +
      '`controller.quorum.voters` if the file has that. The change counts from the next start, which is not urgent.',
    afterMs: 60_000,
  },
  voter_nearly_full: {
    ...COMMON,
    severity: 'warning',
    title: "A voter's database has reached 80 % of its limit",
    meaning: 'The voter has not been able to shrink it. At the limit the metadata cannot change.',
    remedy: "Read the voter's log. Shrinking needs free disk space for a copy of the database.",
    afterMs: 120_000,
    isSeenByAll: true,
  },
} satisfies Record<string, Condition>

function staleSettingsOf({ staleSettings, namesOnlyItself }: KnownVoters): string | null {
  if (namesOnlyItself) return 'it names only itself, so with a new disk it would begin a cluster of its own'
  return staleSettings.length === 0 ? null : `nothing responds at ${staleSettings.map(formatAddress).join(', ')}`
}

export const voters = check({
  what: 'the voters',
  conditions,
  start:
    ({ host, metadata, control, nodeId }) =>
    async () => {
      if (control.etcd === undefined || control.etcd.voters.length === 0) return []
      const { statusPoll, problem } = control.etcd
      await within(host.timers, POLL_WAIT_MS, statusPoll.refresh(), undefined)
      const found: Finding<keyof typeof conditions>[] = []
      const disks: string[] = []
      for (const member of statusPoll.members) {
        const { voterId, diskFault } = member
        if (voterId === undefined) continue
        const subject: Subject = { type: 'voter', id: String(voterId) }
        for (const alarm of member.alarms) {
          found.push({ name: 'quorum_read_only', subject: QUORUM, part: alarm === 'NOSPACE' ? 'full' : 'damaged' })
        }
        if (member.problem !== null) found.push({ name: 'voter_down', subject, detail: diskFault ?? member.problem })
        if (diskFault !== undefined) disks.push(`voter ${voterId}: ${diskFault}`)
        const detail = fullness(member)
        if (detail !== null) found.push({ name: 'voter_nearly_full', subject, detail })
      }
      const difference = statusPoll.members.find((member) => member.difference)?.difference
      if (difference) found.push({ name: 'voter_copies_differ', subject: QUORUM, detail: difference })
      const stale = staleSettingsOf(control.etcd.voterAccess!.known)
      if (stale !== null) found.push({ name: 'voter_settings_stale', subject: nodeSubject(nodeId), detail: stale })
      // A node that has refused the metadata no longer polls the quorum, and is listed for that.
      const error = metadata.haltReason === null ? problem() : null
      if (error === null) return found
      return [...found, { name: 'quorum_unavailable', subject: QUORUM, count: 1, detail: [error, ...disks].join('; ') }]
    },
})

/** null unless the database is nearly full. A negative quota turns the limit off. */
const fullness = ({ size, quota }: MemberState): string | null =>
  quota > 0 && size >= FULL_SHARE * quota ? `${Math.round(size / MIB)} of ${Math.round(quota / MIB)} MiB` : null
