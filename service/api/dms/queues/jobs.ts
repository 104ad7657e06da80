// Shows a job's state by its id, waits for its end, lists a group's jobs by their state, and retries jobs at once.

import { type Static, Type } from 'typebox'
import { invalid } from '../../../errors.ts'
import { jsonResponse, RawJson } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { type Route, route } from '../../../http/route.ts'
import { DEFAULT_PAGE_SIZE } from '../../../messages/request.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { describeJob } from '../../../queues/jobs/describe.ts'
import { LISTED_STATES, listJobs } from '../../../queues/jobs/list.ts'
import { RETRY_RESULTS, retryJobs } from '../../../queues/jobs/retry.ts'
import { JOB_STATES } from '../../../queues/jobs/states.ts'
import { waitForJob } from '../../../queues/results/wait.ts'
import { showRecord, toStoredMessage } from './present.ts'
import {
  auditedGroup,
  GROUP,
  GroupParams,
  groupIds,
  MessageId,
  MessageIds,
  ownPaths,
  QUEUE,
  QueueParams,
  StoredMessage,
} from './schemas.ts'

const MAX_PAGE_LENGTH = 100
const DEFAULT_WAIT_SECONDS = 20

const JobStatus = Type.Object({
  state: oneOf(JOB_STATES),
  detail: Type.String(),
  attempts: Type.Optional(Type.Integer({ description: 'Those that are used, including a running one' })),
  next_at: Type.Optional(Type.Integer({ description: 'When the job is due, or when the lock of a running one ends' })),
  last_error: Type.Optional(Type.String({ description: 'The last reason that a worker gave' })),
  cause: Type.Optional(Type.String({ description: 'Why the job is dead' })),
  holder: Type.Optional(Type.String()),
  deadletter_offset: Type.Optional(Type.Integer({ description: 'While the dead letter can be resent' })),
  deadletter_removed: Type.Optional(Type.Boolean({ description: 'The dead letter was discarded or forwarded' })),
  result: Type.Optional(Type.Unknown({ description: 'What the worker gave with its success' })),
  result_error: Type.Optional(Type.String({ description: 'Why the result of a job that is done is not stored' })),
  progress: Type.Optional(Type.Unknown({ description: 'What the worker of a running job has reported last' })),
})
export type JobStatus = Static<typeof JobStatus>

const WaitQuery = Type.Object({
  time_wait: Type.Optional(
    Type.Number({ minimum: 0, maximum: 60, description: `In seconds; ${DEFAULT_WAIT_SECONDS} by default` }),
  ),
})

const Job = Type.Object({
  ...StoredMessage.properties,
  cancellable: Type.Boolean({ description: 'false: a cancellation would be refused' }),
  groups: Type.Array(Type.Object({ id: Type.String(), name: Type.String(), ...JobStatus.properties })),
})
export type Job = Static<typeof Job>

const ListQuery = Type.Object({
  state: oneOf(LISTED_STATES),
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: MAX_PAGE_LENGTH })),
  cursor: Type.Optional(Type.String()),
})

const JobList = Type.Object({
  jobs: Type.Array(Type.Object({ ...StoredMessage.properties, ...JobStatus.properties })),
  cursor: Type.Union([Type.String(), Type.Null()], { description: 'For the next page; null after the last one' }),
})
export type JobList = Static<typeof JobList>

const RetryRequest = Type.Object({
  ids: Type.Optional(MessageIds),
  all: Type.Optional(Type.Boolean({ description: 'Instead of ids: all jobs that wait for a retry' })),
})

const Retried = Type.Object({
  retried: Type.Integer(),
  jobs: Type.Array(Type.Object({ id: Type.String(), result: oneOf(RETRY_RESULTS) })),
})
export type Retried = Static<typeof Retried>

const withRawReports = <Status extends { result?: string | undefined; progress?: string | undefined }>(
  status: Status,
) => ({
  ...status,
  result: status.result && new RawJson(status.result),
  progress: status.progress && new RawJson(status.progress),
})

export const jobRoutes = (context: QueueContext): Route[] => [
  route({
    method: 'GET',
    paths: ownPaths(`${QUEUE}/jobs/{job_id}`),
    summary: 'Shows a job by the id of its message, with its state in each group',
    access: 'user',
    params: Type.Object({ ...QueueParams.properties, job_id: MessageId }),
    pool: 'job_lookups',
    responses: { 200: Job },
    audit: null,
    handle: async ({ caller, params }) => {
      const { record, cancellable, groups } = await describeJob(context, caller, params.queue_id, params.job_id)
      return jsonResponse(200, {
        ...toStoredMessage(record, params.job_id),
        cancellable,
        groups: groups.map(withRawReports),
      })
    },
  }),
  route({
    method: 'GET',
    paths: ownPaths(`${GROUP}/jobs/{job_id}/wait`),
    summary: 'Waits for a job to end in a group, and shows its state with its result, or else its state after the wait',
    access: 'user',
    params: Type.Object({ ...GroupParams.properties, job_id: MessageId }),
    query: WaitQuery,
    pool: 'job_waits',
    responses: { 200: JobStatus },
    audit: null,
    handle: async ({ caller, params, query, request }) => {
      const waiting = { waitMs: 1000 * (query.time_wait ?? DEFAULT_WAIT_SECONDS), signal: request.waitSignal }
      const status = await waitForJob(context, caller, groupIds(params), params.job_id, waiting)
      return jsonResponse(200, withRawReports(status))
    },
  }),
  route({
    method: 'GET',
    paths: ownPaths(`${GROUP}/jobs`),
    summary: "Lists a group's jobs that are running, wait for a retry, or are dead",
    access: 'user',
    params: GroupParams,
    query: ListQuery,
    pool: 'searches',
    responses: { 200: JobList },
    audit: null,
    handle: async ({ caller, params, query }) => {
      const request = { ...query, limit: query.limit ?? DEFAULT_PAGE_SIZE }
      const { jobs, cursor } = await listJobs(context, caller, groupIds(params), request)
      return jsonResponse(200, {
        jobs: jobs.map(({ record, status }) => ({ ...showRecord(record), ...status })),
        cursor,
      })
    },
  }),
  route({
    method: 'POST',
    paths: ownPaths(`${GROUP}/jobs/retry`),
    summary: "Ends the wait of a group's jobs that wait for a retry or are postponed",
    access: 'user',
    params: GroupParams,
    body: RetryRequest,
    pool: 'job_lookups',
    responses: { 200: Retried },
    audit: { name: 'retryJobs', resources: auditedGroup },
    handle: async ({ caller, params, body: { ids, all = false } }) => {
      if (all === (ids !== undefined)) throw invalid('Give either ids, or all as true.')
      return jsonResponse(200, await retryJobs(context, caller, groupIds(params), ids ?? []))
    },
  }),
]
