// The jobs of a group that are running or failing, and the choice between those and the dead ones.

import { useState } from 'preact/hooks'
import { JsonSource } from '../../../client/records/json-source.ts'
import type { JobList } from '../../../service/api/dms/queues/jobs.ts'
import { apiResponse } from '../../core/api.ts'
import { navigate, queryParam, setQuery } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { FormDialog } from '../../ui/dialog.tsx'
import { Badge, Time } from '../../ui/display.tsx'
import { Segmented } from '../../ui/fields.tsx'
import { Disclosure, Row, Toolbar } from '../../ui/layout.tsx'
import { EmptyState, Loaded, Notice } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { chosenGroup, GroupSelect, NoGroups } from './group-choice.tsx'
import { attemptsText, BODY_LENGTH, bodyOf, JobSummary, retryNow } from './job.tsx'
import { Locks } from './locks.tsx'
import { PauseButton } from './pause.tsx'
import { type Group, groupUrl, isKafkaMode, POLL_MS, type Queue, type QueueProps, queueHref } from './queue.ts'

const PAGE_LENGTH = 20

/** Each is the last part of a URL. */
export const JOB_VIEWS = [
  { value: 'running', label: 'Running' },
  { value: 'failing', label: 'Failing' },
  { value: 'dead-letters', label: 'Dead' },
]

type ListedJob = JobList['jobs'][number] & { readonly body: string }
type JobsProps = QueueProps & { view: string; version: number }

export function JobViews({ queue, view }: { queue: Queue; view: string }) {
  return (
    <Segmented
      label="State of the jobs"
      options={JOB_VIEWS.filter(({ value }) => value !== 'dead-letters' || !isKafkaMode(queue.queue_mode))}
      value={view}
      onChange={(chosen) => navigate(queueHref(queue, chosen, { group: queryParam('group') }))}
    />
  )
}

export function Jobs(props: JobsProps) {
  const { queue, groups, view } = props
  const group = chosenGroup(groups, ({ mode }) => mode === 'shared')
  if (group === undefined) return <NoGroups queue={queue} />
  const locks = <Locks key={group.id} {...{ queue, group }} />
  if (canInProject('user') && group.mode === 'shared') {
    return (
      <>
        <GroupJobs key={`${group.id}/${view}`} {...props} group={group} />
        <Disclosure summary="Locks and partitions">{locks}</Disclosure>
      </>
    )
  }
  const why =
    group.mode === 'shared' ? 'Reading jobs needs the role user' : 'Each subscriber of this group has its own jobs'
  return (
    <>
      <Toolbar>
        <GroupSelect {...{ groups, group }} />
      </Toolbar>
      <Notice>{why}, so only their locks and retries are shown.</Notice>
      {locks}
    </>
  )
}

/** A response can be empty although the list goes on. */
async function loadPage(url: string, state: string, start: string | undefined, signal: AbortSignal) {
  for (let cursor = start; ;) {
    const query = { state, cursor, limit: PAGE_LENGTH }
    const text = await (await apiResponse('GET', url, { query, signal })).text()
    const page: JobList = JSON.parse(text)
    const bodies = new JsonSource(text).member('jobs')!.items().map(bodyOf)
    const jobs = page.jobs.map((job, index): ListedJob => ({ ...job, body: bodies[index]! }))
    if (jobs.length > 0 || page.cursor === null) return { jobs, next: page.cursor }
    cursor = page.cursor
  }
}

const shortened = (body: string): string =>
  body.length > BODY_LENGTH ? `${body.slice(0, BODY_LENGTH).toWellFormed()}…` : body

function GroupJobs({ queue, groups, group, reload, view, version }: JobsProps & { group: Group }) {
  const isFailing = view === 'failing'
  /** The cursors of the pages after the first, up to the one that is shown. */
  const [cursors, setCursors] = useState<readonly string[]>([])
  const [isConfirming, setConfirming] = useState(false)
  const page = useResource(
    (signal) => loadPage(groupUrl(queue, group, '/jobs'), isFailing ? 'retrying' : 'running', cursors.at(-1), signal),
    [cursors, version],
    { pollMs: POLL_MS },
  )
  const retry = (id?: string) => retryNow(queue, group, id).then(page.reload)
  const actions = (
    <>
      {groups.length > 1 && <PauseButton {...{ queue, group, reload }} noun="group" />}
      {isFailing && (
        <Button icon="undo" disabled={!page.data?.jobs.length} onClick={() => setConfirming(true)}>
          Retry all
        </Button>
      )}
    </>
  )
  const buttons = ({ message_id: id, next_at: dueAt }: ListedJob) => (
    <Row>
      <Button small disabled={dueAt === undefined} onClick={() => retry(id)}>
        Retry
      </Button>
      {/* Another group may be done with the job. Its panel shows that, and offers to cancel it otherwise. */}
      {!isKafkaMode(queue.queue_mode) && groups.length === 1 && (
        <Button small onClick={() => setQuery({ cancel: id })}>
          Cancel
        </Button>
      )}
    </Row>
  )
  const pager = (next: string | null) => (
    <Row>
      <Button small disabled={page.isLoading || cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
        Previous
      </Button>
      <Button small disabled={page.isLoading || next === null} onClick={() => setCursors([...cursors, next!])}>
        Next
      </Button>
    </Row>
  )
  const empty = (
    <EmptyState icon={isFailing ? 'success' : 'clock'} title={`No ${cursors.length > 0 ? 'more ' : ''}${view} jobs`}>
      {isFailing
        ? 'A job that has failed or is postponed waits here for its next attempt.'
        : 'A job runs from its delivery until its worker reports an outcome, or its lock ends.'}
    </EmptyState>
  )
  return (
    <>
      <Toolbar end={actions}>
        <GroupSelect {...{ groups, group }} />
      </Toolbar>
      <Loaded resource={page}>
        {({ jobs, next }) => (
          <Table<ListedJob>
            label={isFailing ? 'Failing jobs' : 'Running jobs'}
            rows={jobs}
            rowKey={(job) => `${job.partition}:${job.message_offset}`}
            empty={empty}
            footer={(next !== null || cursors.length > 0) && pager(next)}
            columns={[
              {
                title: 'Job and last error',
                kind: 'wraps',
                cell: (job) => (
                  <JobSummary id={job.message_id} error={job.last_error}>
                    {job.message.body_encoding === 'base64' && <Badge>base64</Badge>}{' '}
                    <span class="mono">{shortened(job.body)}</span>
                  </JobSummary>
                ),
              },
              !isFailing && { title: 'Worker', cell: (job) => <div class="job-holder">{job.holder}</div> },
              { title: 'Attempts', kind: 'number', cell: (job) => attemptsText(queue, job.attempts ?? 0) },
              {
                title: isFailing ? 'Next attempt' : 'Lock ends',
                kind: 'narrow',
                cell: ({ next_at: time }) => (time === undefined ? 'Due' : <Time value={time} relative />),
              },
              isFailing && { title: 'Actions', kind: 'actions', cell: buttons },
            ]}
          />
        )}
      </Loaded>
      {isConfirming && (
        <FormDialog
          title="Retry all failing jobs"
          submitLabel="Retry"
          onSubmit={() => retry()}
          onClose={() => setConfirming(false)}
        >
          <p>
            All jobs of the group {group.name} that wait for a retry or are postponed become due at once. They keep
            their counts of attempts.
          </p>
        </FormDialog>
      )}
    </>
  )
}
