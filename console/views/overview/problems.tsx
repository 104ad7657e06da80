// What is wrong, most severe first, with a link to each subject.

import type { ClusterOverview, Finding, Problem, Subject } from '../../../service/api/milena/overview/schemas.ts'
import { formatCount, formatDuration, formatNumber } from '../../core/format.ts'
import { Icon } from '../../ui/icon.tsx'
import { Card } from '../../ui/layout.tsx'
import { isInOtherProject, linkTo } from './model.ts'

interface Wording {
  readonly tone: 'danger' | 'warning' | 'info'
  readonly title: string
  readonly advice: string
  detail?(finding: Finding): string
  readonly queueTab?: string
}

const partitions = ({ value }: Finding) => formatCount(value, 'partition')
const deadLetters = { detail: ({ value }: Finding) => `${formatNumber(value)} waiting`, queueTab: '/dead-letters' }

const WORDING: Readonly<Record<string, Wording>> = {
  offline_partitions: {
    tone: 'danger',
    title: 'Partitions are offline',
    advice: 'They cannot be read or written until a broker with an in-sync replica returns.',
    detail: partitions,
  },
  below_min_isr: {
    tone: 'danger',
    title: 'Partitions refuse writes',
    advice: 'They have fewer in-sync replicas than min.insync.replicas, so writes with acks=all fail.',
    detail: partitions,
  },
  broker_down: {
    tone: 'danger',
    title: 'Brokers are down',
    advice: 'They are stopped, or cannot reach the controller.',
  },
  broker_unhealthy: {
    tone: 'danger',
    title: 'Brokers are unhealthy',
    advice: 'They cannot commit, so healthy replicas lead in their place. Their logs have the details.',
    detail: ({ faults = [] }) => faults.join('; '),
  },
  log_dir_offline: {
    tone: 'danger',
    title: 'Disks have failed',
    advice: 'Repair or replace the disk, and restart the broker.',
    detail: ({ path = '' }) => path,
  },
  disk_full: {
    tone: 'warning',
    title: 'Disks are nearly full',
    advice: 'Writes fail on a full disk. Add space, shorten retention or move partitions.',
    detail: ({ value, path }) => `${Math.floor(value * 100)} % used, ${path}`,
  },
  uploads_failing: {
    tone: 'warning',
    title: 'Uploads to the bucket fail',
    advice: 'Records stay on disk meanwhile, and a restore would lack them.',
    detail: (finding) => `${partitions(finding)}: ${finding.error}`,
  },
  bucket_failing: {
    tone: 'warning',
    title: 'The bucket is not maintained',
    advice: "The cluster's state is not saved for a restore, or expired objects are not deleted.",
    detail: ({ error = '' }) => error,
  },
  broker_silent: {
    tone: 'warning',
    title: 'Brokers do not respond',
    advice: 'Their traffic and groups are missing from this page.',
  },
  under_replicated: {
    tone: 'warning',
    title: 'Partitions are under-replicated',
    advice: 'Some replicas are down or behind their leader.',
    detail: partitions,
  },
  dead_letters_growing: {
    tone: 'warning',
    title: 'Dead letters are growing',
    advice: 'Consumers keep failing. See the causes, then redrive the messages.',
    ...deadLetters,
  },
  group_stalled: {
    tone: 'warning',
    title: 'Groups are stalled',
    advice: 'Messages are waiting, but the consumers make no progress.',
    detail: ({ value, stalled_ms }) =>
      `${formatCount(value, 'offset')} behind, stalled for ${formatDuration(stalled_ms, 1)}`,
  },
  group_held_back: {
    tone: 'warning',
    title: 'Transactions hold groups back',
    advice: "A transaction has been open for more than 15 minutes. The group's page names it.",
    detail: ({ value }) => formatCount(value, 'partition'),
  },
  dead_letters_waiting: {
    tone: 'info',
    title: 'Dead letters are waiting',
    advice: 'They stay until they are redriven, acknowledged or expired.',
    ...deadLetters,
  },
}

export function SubjectLink({ subject, queueTab }: { subject: Subject; queueTab?: string }) {
  return (
    <a href={linkTo(subject, queueTab)}>
      {subject.name}
      {isInOtherProject(subject) && <span class="muted"> in {subject.project}</span>}
    </a>
  )
}

interface ProblemsProps {
  readonly problems: readonly Problem[]
  /** What a restore would lack. */
  readonly risks?: ClusterOverview['backup']['risks']
  /** Says what has been checked. */
  readonly allClear: string
}

export function Problems({ problems, risks = [], allClear }: ProblemsProps) {
  return (
    <Card flush>
      {problems.length + risks.length === 0 && (
        <div class="problem tone-success">
          <Heading tone="success" title="No problems found" advice={allClear} />
        </div>
      )}
      {problems.map((problem) => (
        <ProblemRow key={problem.kind} problem={problem} />
      ))}
      {risks.map(({ status, message, cure }, index) => {
        const tone = status === 'problem' ? 'danger' : 'warning'
        return (
          <div key={index} class={`problem tone-${tone}`}>
            <Heading tone={tone} title={message.charAt(0).toUpperCase() + message.slice(1)} advice={cure} />
          </div>
        )
      })}
    </Card>
  )
}

function Heading({ tone, title, advice }: { tone: Wording['tone'] | 'success'; title: string; advice: string }) {
  return (
    <div class="problem-heading">
      <span class="problem-icon">
        <Icon name={tone} />
      </span>
      <div>
        <h2>{title}</h2>
        <p class="muted">{advice}</p>
      </div>
    </div>
  )
}

function ProblemRow({ problem: { kind, count, findings } }: { problem: Problem }) {
  // During an upgrade, a newer node can report a kind that this page does not know.
  const wording: Wording = WORDING[kind] ?? { tone: 'warning', title: kind, advice: '' }
  return (
    <div class={`problem tone-${wording.tone}`}>
      <Heading {...wording} />
      <ul>
        {findings.map((finding, index) => (
          <li key={index}>
            <SubjectLink subject={finding.subject} queueTab={wording.queueTab} />
            <span class="muted">{wording.detail?.(finding)}</span>
          </li>
        ))}
        {count > findings.length && <li class="muted">and {formatNumber(count - findings.length)} more</li>}
      </ul>
    </div>
  )
}
