// What the lists of jobs and a job's panel share: its body, id, error and attempts, and retrying it.

import type { ComponentChildren } from 'preact'
import type { JsonSource } from '../../../client/records/json-source.ts'
import type { Job, Retried } from '../../../service/api/dms/queues/jobs.ts'
import { api, apiResponse } from '../../core/api.ts'
import { formatCount } from '../../core/format.ts'
import { path } from '../../core/http.ts'
import { here, href } from '../../core/location.ts'
import type { Column } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { type Group, groupUrl, type Queue, type QueueMessage, queueUrl } from './queue.ts'

/** The characters of a body that a list shows. */
export const BODY_LENGTH = 160
const ID_LENGTH = 36

export type JobStatus = Omit<Job['groups'][number], 'id' | 'name'>

/** The body as it was sent, because JSON.parse rounds large numbers. */
export const bodyOf = (job: JsonSource): string => job.member('message')?.member('body')?.text ?? ''

/** Resolves to the JSON text of a `Job`. */
export const loadJob = async (queue: Queue, id: string, signal: AbortSignal): Promise<string> =>
  (await apiResponse('GET', queueUrl(queue, path`/jobs/${id}`), { signal })).text()

/** Opens the job's panel over the current tab. */
export function JobLink({ id }: { id: string }) {
  const { path, query } = here.value
  return (
    <a class="mono" href={href(path, { ...Object.fromEntries(query), job: id })}>
      {id}
    </a>
  )
}

/** For a list of messages, in place of the partition and the offset. */
export const ID_COLUMN: Column<QueueMessage> = {
  title: 'Id',
  kind: 'shrinks',
  length: ID_LENGTH,
  cell: ({ message_id: id }) => <JobLink id={id} />,
}

export const JobError = ({ text }: { text: string }) => <div class="job-error mono">{text}</div>

/** `children` are the body. The error has no column of its own, because only a wide screen has room for two texts. */
export const JobSummary = (props: { id: string; error: string | undefined; children: ComponentChildren }) => (
  <div class="job-summary">
    <JobLink id={props.id} />
    <div class="muted">{props.children}</div>
    {props.error && <JobError text={props.error} />}
  </div>
)

/** For a job that is still open. A dead one may have had another limit. */
export const attemptsText = ({ max_consume_count: limit }: Queue, attempts: number): string =>
  limit === undefined ? String(attempts) : `${attempts} of ${limit}`

/** Ends the wait of one job, or without an id of all that wait for a retry. */
export async function retryNow(queue: Queue, group: Pick<Group, 'id'>, id?: string): Promise<void> {
  const body = id === undefined ? { all: true } : { ids: [id] }
  const { retried } = await api<Retried>('POST', groupUrl(queue, group, '/jobs/retry'), { body })
  if (retried > 0) toast(`Ended the wait of ${formatCount(retried, 'job')}`)
  else toast(id === undefined ? 'No job waits for a retry.' : 'The job no longer waits for a retry.', 'warning')
}
