// Finds a job by its id, and shows its body and its state in each group in a panel at the side.

import { useState } from 'preact/hooks'
import { JsonSource } from '../../../client/records/json-source.ts'
import type { Resent } from '../../../service/api/dms/queues/consume.ts'
import type { Job } from '../../../service/api/dms/queues/jobs.ts'
import { api } from '../../core/api.ts'
import { setQuery } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { Button } from '../../ui/button.tsx'
import { Dialog } from '../../ui/dialog.tsx'
import { Badge, CodeBlock, Facts, Time, type Tone } from '../../ui/display.tsx'
import { Icon } from '../../ui/icon.tsx'
import { Stack, Toolbar } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { Labels } from '../messages/message-panel.tsx'
import { indentJson } from '../messages/payload.ts'
import { MAX_SHOWN } from '../messages/payload-view.tsx'
import { reportOutcome } from './dead-letters.tsx'
import { attemptsText, bodyOf, JobError, type JobStatus, loadJob, retryNow } from './job.tsx'
import { groupUrl, POLL_MS, type Queue } from './queue.ts'

const STATES: Readonly<Record<JobStatus['state'], readonly [string, Tone]>> = {
  delayed: ['Delayed', 'neutral'],
  waiting: ['Waiting', 'neutral'],
  running: ['Running', 'info'],
  retrying: ['Failing', 'warning'],
  done: ['Done', 'success'],
  cancelled: ['Cancelled', 'neutral'],
  expired: ['Expired', 'danger'],
  dead: ['Dead', 'danger'],
  skipped: ['Skipped', 'neutral'],
  unknown: ['Unknown', 'warning'],
}

/** It searches on Enter and not while the user types, because the search for an unknown id reads the whole queue. */
export function JobSearch() {
  const [id, setId] = useState('')
  const submit = (event: Event) => {
    event.preventDefault()
    setQuery({ job: id.trim(), message: null })
  }
  return (
    <form class="search-box" onSubmit={submit}>
      <Icon name="search" />
      <input
        class="input"
        aria-label="Find a job by its id"
        placeholder="Find a job by its id"
        spellcheck={false}
        value={id}
        onInput={(event) => setId(event.currentTarget.value)}
      />
    </form>
  )
}

const indented = (json: string): string => (json.length <= MAX_SHOWN && indentJson(json)) || json

export function JobPanel({ queue, id, onChange }: { queue: Queue; id: string; onChange(): void }) {
  // A search that finds nothing reads the whole queue, so only a job that was found is loaded again and again.
  const [isFound, setFound] = useState(false)
  const load = async (signal: AbortSignal) => {
    const text = await loadJob(queue, id, signal)
    setFound(true)
    const job: Job = JSON.parse(text)
    const source = new JsonSource(text)
    // As they were sent, because JSON.parse rounds large numbers.
    const reports = source
      .member('groups')!
      .items()
      .map((one) => (one.member('result') ?? one.member('progress'))?.text)
    return { ...job, body: indented(bodyOf(source)), reports: reports.map((report) => report && indented(report)) }
  }
  const job = useResource(load, [id], { pollMs: isFound ? POLL_MS : undefined })
  const changed = () => {
    job.reload()
    onChange()
  }
  const cancel = job.data?.cancellable && (
    <Button icon="close" onClick={() => setQuery({ job: null, cancel: id })}>
      Cancel this job
    </Button>
  )
  return (
    <Dialog
      title="Job"
      description={<span class="mono">{id}</span>}
      size="side"
      footer={cancel}
      onClose={() => setQuery({ job: null })}
    >
      <Loaded resource={job}>
        {({ groups, message, timestamp, body, reports }) => (
          <>
            {groups.map((group, at) => (
              <InGroup key={group.id} {...{ queue, id, group }} report={reports[at]} onChange={changed} />
            ))}
            <Stack tight>
              <h3>Message</h3>
              <Facts
                facts={[
                  ['Time', <Time value={timestamp} millis />],
                  message.key !== undefined && ['Key', <span class="mono">{message.key}</span>],
                  message.priority !== undefined && ['Priority', message.priority],
                  message.tags.length > 0 && ['Labels', <Labels labels={message.tags} />],
                ]}
              />
              {message.body_encoding === 'base64' && <Notice>The body is binary, and is shown in base64.</Notice>}
              {(message.truncated || body.length > MAX_SHOWN) && <Notice>Only the beginning is shown.</Notice>}
              <CodeBlock text={body.slice(0, MAX_SHOWN)} label="the body" />
            </Stack>
          </>
        )}
      </Loaded>
    </Dialog>
  )
}

/** `report` is the result of a job that is done, or the progress of a running one. */
function InGroup(props: {
  queue: Queue
  id: string
  group: Job['groups'][number]
  report: string | undefined
  onChange(): void
}) {
  const { queue, id, group, report, onChange } = props
  const reportName = group.state === 'done' ? 'Result' : 'Progress'
  const { state, attempts, next_at: nextAt, last_error: error, deadletter_offset: offset } = group
  const removed = [queue.dead_letter_queue_id === undefined ? 'Discarded' : 'Forwarded', 'neutral'] as const
  const [label, tone] = group.deadletter_removed ? removed : STATES[state]
  const redrive = async () => {
    const body = { messages: [{ message_offset: offset }] }
    reportOutcome(await api<Resent>('POST', groupUrl(queue, group, '/deadletters/resend'), { body }), 1)
  }
  const canRetry = offset !== undefined || (state === 'retrying' && nextAt !== undefined)
  const retry = canRetry && (
    <Button
      small
      icon="undo"
      onClick={() => (state === 'dead' ? redrive() : retryNow(queue, group, id)).finally(onChange)}
    >
      Retry
    </Button>
  )
  return (
    <Stack tight>
      <Toolbar end={retry}>
        <h3>
          In the group {group.name}{' '}
          <Badge tone={tone} dot>
            {label}
          </Badge>
        </h3>
      </Toolbar>
      <p class="muted">{group.detail}</p>
      <Facts
        facts={[
          Boolean(attempts) && ['Attempts', state === 'dead' ? attempts : attemptsText(queue, attempts!)],
          nextAt !== undefined && [state === 'running' ? 'Lock ends' : 'Due', <Time value={nextAt} relative />],
          error !== undefined && ['Last error', <JobError text={error} />],
          group.result_error !== undefined && ['Result', <JobError text={group.result_error} />],
        ]}
      />
      {report !== undefined && (
        <>
          <p class="muted">{reportName}</p>
          {report.length > MAX_SHOWN && <Notice>Only the beginning is shown.</Notice>}
          <CodeBlock text={report.slice(0, MAX_SHOWN)} label={`the ${reportName.toLowerCase()}`} />
        </>
      )}
    </Stack>
  )
}
