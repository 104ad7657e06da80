// The audit trail, the newest first, with filters that are kept in the URL.

import { useState } from 'preact/hooks'
import { formatNumber, formatTime, NONE } from '../../core/format.ts'
import type { Query } from '../../core/http.ts'
import { href, queryParam, setQuery } from '../../core/location.ts'
import { currentSession } from '../../core/session.ts'
import { Button, LinkButton } from '../../ui/button.tsx'
import { Progress, Time } from '../../ui/display.tsx'
import { Checkbox, SearchBox, SelectField, TextField } from '../../ui/fields.tsx'
import { Page, Toolbar } from '../../ui/layout.tsx'
import { EmptyState, ErrorNotice, Loading, Notice } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { type Labels, labelOf } from '../topics/queue-resources.tsx'
import { causeOf, EventDetails, OUTCOMES, OutcomeBadge } from './event.tsx'
import { ExportDialog } from './export.tsx'
import { type AuditEvent, useSearch } from './search.ts'

const PAGE_SIZE = 50
const FILTERS = ['user', 'operation', 'resource', 'outcome', 'project_id', 'from', 'to'] as const
/** A failed login can have any name. */
const MAX_NAME_LENGTH = 24
const MINUTE_MS = 60_000

const isFolded = (): boolean => queryParam('fold') !== 'false'

export function Trail() {
  const filter = Object.fromEntries(FILTERS.map((name) => [name, queryParam(name)]))
  const [refreshCount, setRefreshCount] = useState(0)
  const [isExporting, setExporting] = useState(false)
  const actions = (
    <>
      <Button icon="refresh" onClick={() => setRefreshCount(refreshCount + 1)}>
        Refresh
      </Button>
      <Button icon="download" onClick={() => setExporting(true)}>
        Export
      </Button>
    </>
  )
  return (
    <Page
      title="Audit trail"
      description="Who changed what, and who was refused, over Kafka and REST."
      actions={actions}
    >
      <Filters />
      <Events key={JSON.stringify([filter, isFolded(), refreshCount])} filter={filter} />
      {isExporting && <ExportDialog filter={filter} onClose={() => setExporting(false)} />}
    </Page>
  )
}

function Filters() {
  const field = (name: string) => ({
    value: queryParam(name),
    onChange: (value: string) => setQuery({ [name]: value }),
  })
  const timeField = (name: string, addedMs: number) => ({
    value: queryParam(name) && formatTime(queryParam(name)).replace(' ', 'T').slice(0, -3),
    onChange: (text: string) => setQuery({ [name]: text && new Date(text).getTime() + addedMs }),
  })
  const projects = currentSession().projects.map(({ id, name }) => ({ value: id, label: name }))
  const outcomes = Object.entries(OUTCOMES).map(([value, [label]]) => ({ value, label }))
  return (
    <>
      <Toolbar>
        <SearchBox label="Resource contains" {...field('resource')} />
        <SearchBox label="Operation contains" {...field('operation')} />
        <SearchBox label="User is" {...field('user')} />
      </Toolbar>
      <Toolbar>
        <SelectField label="Outcome" options={[{ value: '', label: 'Any' }, ...outcomes]} {...field('outcome')} />
        <SelectField
          label="Project"
          options={[{ value: '', label: 'Any or none' }, ...projects]}
          {...field('project_id')}
        />
        <TimeField label="From" {...timeField('from', 0)} />
        <TimeField label="Until" {...timeField('to', MINUTE_MS - 1)} />
        <Checkbox
          label="Fold repetitions"
          value={isFolded()}
          onChange={(isOn) => setQuery({ fold: isOn ? null : false })}
        />
      </Toolbar>
    </>
  )
}

/** While its year is being typed, a time lies before 1970 and must not be reported. */
function TimeField({ label, value, onChange }: { label: string; value: string; onChange(text: string): void }) {
  const [unfinished, setUnfinished] = useState<string | null>(null)
  const change = (text: string) => {
    const isUsable = text === '' || new Date(text).getTime() >= 0
    setUnfinished(isUsable ? null : text)
    if (isUsable) onChange(text)
  }
  return <TextField label={label} type="datetime-local" value={unfinished ?? value} onChange={change} />
}

function Events({ filter }: { filter: Query }) {
  const { found, isRunning, error, more, stop } = useSearch({ ...filter, fold: isFolded() }, PAGE_SIZE)
  if (found === null) return error ? <ErrorNotice error={error} /> : <Loading />
  const isFiltered = Object.values(filter).some(Boolean)
  const footer = isRunning ? (
    <>
      <Progress label="Searching">{formatNumber(found.remaining_records)} records left to search</Progress>
      <Button small onClick={stop}>
        Stop
      </Button>
    </>
  ) : (
    found.cursor !== null && (
      <Button small onClick={more}>
        Load older events
      </Button>
    )
  )
  const clear = isFiltered && <LinkButton href={href('/audit')}>Clear the filters</LinkButton>
  const title = found.cursor !== null ? 'No match so far' : isFiltered ? 'No event matches' : 'No events'
  return (
    <>
      {!found.audit_enabled && (
        <Notice tone="warning" title="This node records nothing">
          It was started with <span class="mono">milena.audit.enable=false</span>.
        </Notice>
      )}
      <Table
        label="Audit events"
        rows={found.events}
        rowKey={({ offset }) => `event ${offset}`}
        details={(event) => <EventDetails event={event} />}
        footer={footer}
        empty={
          <EmptyState icon="audit" title={title} action={clear}>
            Changes, refusals and failed logins are recorded. Reads and messages are not.
          </EmptyState>
        }
        columns={[
          { title: 'Time', kind: 'narrow', cell: ({ time }) => <Time value={time} /> },
          { title: 'User', kind: 'narrow', cell: userCell },
          { title: 'Operation', kind: 'narrow', cell: ({ operation }) => operation },
          { title: 'Outcome', kind: 'narrow', cell: outcomeCell },
          {
            title: 'Resource',
            kind: 'fill',
            cell: ({ summary }) => <span title={summary}>{withQueueNames(summary, found.queue_labels)}</span>,
          },
        ]}
      />
      <ErrorNotice error={error} />
    </>
  )
}

const withQueueNames = (summary: string, labels: Labels): string =>
  summary.replace(/[^\s,]+/g, (word) => labelOf(word, labels))

function userCell({ user }: AuditEvent) {
  if (user === null) return NONE
  return user.length > MAX_NAME_LENGTH ? <span title={user}>{user.slice(0, MAX_NAME_LENGTH)}…</span> : user
}

function outcomeCell(event: AuditEvent) {
  const cause = causeOf(event)
  return (
    <span class="nowrap">
      <OutcomeBadge {...event} /> {cause && <a href={cause.href}>{cause.label}</a>}
    </span>
  )
}
