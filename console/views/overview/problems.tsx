// The cluster's list of problems, with a link to each subject. The broker decides what is wrong, and words it.

import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { brokersText, type Entry, entriesOf } from '../../../protocol/problem-entries.ts'
import type { ClusterOverview } from '../../../service/api/milena/overview/schemas.ts'
import type { Finding, Problem, ProblemList, Subject } from '../../../service/api/milena/problems/schemas.ts'
import { api } from '../../core/api.ts'
import { formatCount, formatNumber } from '../../core/format.ts'
import { useResource } from '../../core/resource.ts'
import { Button } from '../../ui/button.tsx'
import { Time } from '../../ui/display.tsx'
import { Icon } from '../../ui/icon.tsx'
import { Card } from '../../ui/layout.tsx'
import { isInOtherProject, linkTo, POLL_MS } from './model.ts'

const FIRST_COUNT = 4
const NAMED_COUNT = 3
const UNCHECKED = 'This page may be out of date. Run `milena problems`, which needs only one running broker.'

export function SubjectLink({ subject, queueTab }: { subject: Subject; queueTab?: string }) {
  const link = linkTo(subject, queueTab)
  if (link === null) return <strong>{subject.name}</strong>
  return (
    <a href={link}>
      {subject.name}
      {isInOtherProject(subject) && <span class="muted"> in {subject.project}</span>}
    </a>
  )
}

type Risks = ClusterOverview['backup']['risks']

interface ProblemsProps {
  /** The route of the list. */
  readonly path: string
  /** Says what has been checked. */
  readonly allClear: string
  /** What a restore would lack because of the cluster's settings. */
  readonly risks?: Risks | undefined
}

export function Problems({ path, allClear, risks = [] }: ProblemsProps) {
  const { data, error } = useResource((signal) => api<ProblemList>('GET', path, { signal }), [path], {
    pollMs: POLL_MS,
  })
  return (
    <Card flush>
      {error ? (
        <Row tone="warning" title="The problems could not be checked" text={UNCHECKED} />
      ) : data === undefined ? (
        <Row tone="info" title="Checking for problems" text="Every broker is being asked." />
      ) : (
        data.problems.length + risks.length === 0 && <Row tone="success" title="No problems found" text={allClear} />
      )}
      {entriesOf(data?.problems ?? []).map((entry) => (
        <EntryRow key={entry.cause.name} entry={entry} />
      ))}
      {risks.map(riskRow)}
    </Card>
  )
}

export function BackupRisks({ risks, allClear }: { risks: Risks; allClear: string }) {
  return (
    <Card flush>
      {risks.length === 0 ? <Row tone="success" title="No problems found" text={allClear} /> : risks.map(riskRow)}
    </Card>
  )
}

function riskRow({ status, message, cure: remedy }: Risks[number]) {
  const title = message.charAt(0).toUpperCase() + message.slice(1)
  return <Row key={message} tone={status === 'problem' ? 'danger' : 'warning'} title={title} text={remedy} />
}

interface RowProps {
  readonly tone: 'danger' | 'warning' | 'info' | 'success'
  readonly title: string
  /** With code in backticks. */
  readonly text: string
  readonly children?: ComponentChildren
}

function Row({ tone, title, text, children }: RowProps) {
  return (
    <div class={`problem tone-${tone}`}>
      <div class="problem-heading">
        <span class="problem-icon">
          <Icon name={tone} />
        </span>
        <div>
          <h2>{title}</h2>
          <Advice text={text} />
        </div>
      </div>
      {children}
    </div>
  )
}

/** `text` has code in backticks. */
function Advice({ text }: { text: string }) {
  return (
    <p class="muted">{text.split('`').map((piece, at) => (at % 2 === 0 ? piece : <code key={at}>{piece}</code>))}</p>
  )
}

const toneOf = ({ severity }: Problem) => (severity === 'critical' ? 'danger' : 'warning')

function subjectsOf({ findings }: Problem): string {
  const names = [...new Set(findings.map(({ subject }) => subject.name))]
  const hiddenCount = names.length - NAMED_COUNT
  return names.slice(0, NAMED_COUNT).join(', ') + (hiddenCount > 0 ? ` and ${formatNumber(hiddenCount)} more` : '')
}

/** The heading names the brokers, because the machine at fault is what an operator looks for first. */
function EntryRow({ entry: { cause, consequences } }: { entry: Entry<Problem> }) {
  const isOfBrokers = cause.findings.every(({ subject }) => subject.type === 'broker')
  const title = isOfBrokers ? `${cause.title}: ${subjectsOf(cause)}` : cause.title
  return (
    <Row tone={toneOf(cause)} title={title} text={`${cause.meaning} ${cause.remedy}`}>
      <Findings problem={cause} />
      {consequences.length > 0 && (
        <div class="consequences">
          <h3 class="muted">Consequences</h3>
          {consequences.map((problem) => (
            <Consequence key={problem.name} problem={problem} />
          ))}
        </div>
      )}
    </Row>
  )
}

/** A critical consequence is open from the start, because clients feel it. */
function Consequence({ problem }: { problem: Problem }) {
  const { severity, title, meaning, remedy } = problem
  return (
    <details class={`tone-${toneOf(problem)}`} open={severity === 'critical'}>
      <summary>
        <Icon name={toneOf(problem)} />
        <strong>{title}</strong>
        <span class="muted">{subjectsOf(problem)}</span>
      </summary>
      <div class="consequence-body">
        <Advice text={severity === 'critical' ? `${meaning} ${remedy}` : meaning} />
        <Findings problem={problem} />
      </div>
    </details>
  )
}

function Findings({ problem }: { problem: Problem }) {
  const { findings } = problem
  const [showsAll, setShowsAll] = useState(false)
  return (
    <ul>
      {(showsAll ? findings : findings.slice(0, FIRST_COUNT)).map((finding, index) => (
        <FindingItem key={index} problem={problem} finding={finding} />
      ))}
      {findings.length > FIRST_COUNT && (
        <li>
          <Button small onClick={() => setShowsAll(!showsAll)}>
            {showsAll ? 'Show fewer' : `Show all ${formatNumber(findings.length)}`}
          </Button>
        </li>
      )}
    </ul>
  )
}

function FindingItem({ problem: { name, unit }, finding }: { problem: Problem; finding: Finding }) {
  const { subject, topic, part, count, detail, since, observers } = finding
  const facts = [
    topic && `in ${topic}`,
    detail.includes(part) ? '' : part,
    unit && formatCount(count, unit),
    observers.length > 0 && `seen by ${brokersText(observers)}`,
  ]
  return (
    <li>
      <SubjectLink subject={subject} queueTab={name.startsWith('dead_letters_') ? '/dead-letters' : ''} />
      <span class="muted">
        {facts.map((fact) => fact && `${fact} · `)}
        began <Time value={since} relative />
      </span>
      {detail !== '' && <span class="problem-detail muted">{detail}</span>}
    </li>
  )
}
