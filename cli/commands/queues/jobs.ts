// milena queues jobs | job | retry

import { type Command, Option } from 'commander'
import { JsonSource } from '../../../client/records/json-source.ts'
import type { Resent } from '../../../service/api/dms/queues/consume.ts'
import type { Job, JobList, Retried } from '../../../service/api/dms/queues/jobs.ts'
import { UsageError } from '../../arguments.ts'
import type { Context } from '../../context.ts'
import { CommandFailure, ExitCode } from '../../failure.ts'
import { examples, integer } from '../../options.ts'
import { toJson } from '../../output/json.ts'
import type { Column } from '../../output/table.ts'
import { countOf } from '../../output/units.ts'
import { findGroup, findQueue, type GroupRef, groupOption, MAX_IDS, type QueueRef } from './api.ts'
import { bodyColumn, contentFields, type Message, noteTruncated, timeText, withSources } from './messages.ts'
import { withReports } from './wait.ts'

const STATES = ['running', 'retrying', 'dead']
/** The limit of one request. */
const MAX_PAGE_LENGTH = 100

type Status = Omit<Job['groups'][number], 'id' | 'name'>
type ListedJob = Omit<Message, 'state'> & Status

const STATUS_COLUMNS: readonly Column<Status>[] = [
  ['STATE', (one) => one.state],
  ['ATTEMPTS', (one) => one.attempts],
  ['NEXT', (one) => (one.next_at === undefined ? null : timeText(one.next_at))],
]
/** It is never cut, so it comes last. */
const ERROR_COLUMN: Column<Status> = ['ERROR', (one) => one.last_error]

export function registerJobs(queues: Command, context: Context): void {
  examples(queues.command('jobs'), 'milena queues jobs orders', 'milena queues jobs orders --state failing')
    .description("List a group's jobs that are running, wait for a retry, or are dead, each with its last error")
    .argument('<queue>')
    .addOption(groupOption())
    .addOption(
      new Option('--state <state>', 'Only this state; failing is the same as retrying').choices([...STATES, 'failing']),
    )
    .option('-n, --max <count>', 'Show at most this many in each state', integer(1, 100_000), 50)
    .action(async (queue: string, { group, state, max }: { group?: string; state?: string; max: number }) => {
      const states = state === undefined ? STATES : [state === 'failing' ? 'retrying' : state]
      await list(context, await findGroup(context, queue, group), states, max)
    })

  queues
    .command('job')
    .description('Show a job by its id, with its state in each group')
    .argument('<queue>')
    .argument('<id>', 'From send --ids, or from jobs')
    .action(async (queue: string, id: string) => show(context, await findQueue(context, queue), id))

  examples(queues.command('retry'), 'milena queues retry orders --all')
    .description(
      'Retry jobs now: end their wait, or redrive them if they are dead. Exits with 1 unless all are retried',
    )
    .argument('<queue>')
    .argument('[ids...]', 'From send --ids, or from jobs')
    .addOption(groupOption())
    .option('--all', 'All that wait for a retry. For all dead ones, use redrive')
    .action(async (queue: string, ids: string[], { group, all = false }: { group?: string; all?: boolean }) => {
      if (all === ids.length > 0) throw new UsageError('give either ids or --all')
      const target = await findGroup(context, queue, group)
      await (all ? retryAll(context, target) : retry(context, target, [...new Set(ids)]))
    })
}

async function list(context: Context, target: GroupRef, states: readonly string[], max: number): Promise<void> {
  const { output } = context
  let jobs: ListedJob[] = []
  for (const state of states) {
    const found = await firstJobs(target, state, max + 1)
    if (found.length > max) output.note(`Only the first ${max} ${state} jobs are shown; raise --max for more.`)
    jobs = jobs.concat(found.slice(0, max))
  }
  noteTruncated(context, jobs)
  const columns: Column<ListedJob>[] = [
    ['ID', (job) => job.message_id],
    ...STATUS_COLUMNS,
    bodyColumn(context),
    ERROR_COLUMN,
  ]
  const none = `No job of the group ${target.group.name} is ${states.join(' or ')}.`
  output.result(jobs, () => output.table(jobs, columns, none))
}

async function firstJobs({ rest, path }: GroupRef, state: string, max: number): Promise<ListedJob[]> {
  type Page = { jobs: ListedJob[]; cursor: JobList['cursor'] }
  const jobs: ListedJob[] = []
  let cursor: string | undefined
  do {
    const query = { state, cursor, limit: Math.min(MAX_PAGE_LENGTH, max - jobs.length) }
    const page: Page = await rest.call('GET', `${path}/jobs`, { query, revive: withSources })
    jobs.push(...page.jobs)
    cursor = page.cursor ?? undefined
  } while (cursor !== undefined && jobs.length < max)
  return jobs
}

function reviveJob(job: unknown, text: string): unknown {
  const sources = new JsonSource(text).member('groups')!.items()
  const groups = sources.map((source, at) => withReports(Object(job).groups[at], source))
  return { ...Object(withSources(job, text)), groups }
}

const findJob = ({ rest, path }: QueueRef, id: string) =>
  rest.call<Message & Pick<Job, 'groups'>>('GET', `${path}/jobs/${encodeURIComponent(id)}`, { revive: reviveJob })

async function show(context: Context, queue: QueueRef, id: string): Promise<void> {
  const { output } = context
  if (id === '') throw new UsageError('the id must not be empty')
  const job = await findJob(queue, id)
  noteTruncated(context, [job])
  output.result(job, () => {
    output.fields([['Id', job.message_id], ...contentFields(job)])
    output.line()
    const columns: Column<Job['groups'][number]>[] = [
      ['GROUP', (one) => one.name],
      ...STATUS_COLUMNS,
      ['DETAIL', (one) => one.detail],
      ERROR_COLUMN,
    ]
    output.table(job.groups, columns, 'The queue has no group.')
    const reports = job.groups.flatMap(({ name, progress, result, result_error }) => [
      [`Progress in ${name}`, progress && toJson(progress)] as const,
      [`Result in ${name}`, result_error ?? (result && toJson(result))] as const,
    ])
    const given = reports.flatMap(([label, text]) => (typeof text === 'string' ? [[label, text] as const] : []))
    if (given.length === 0) return
    output.line()
    output.fields(given)
  })
}

async function retryAll({ output }: Context, { rest, path, group }: GroupRef): Promise<void> {
  const { retried } = await rest.call<Retried>('POST', `${path}/jobs/retry`, { body: { all: true } })
  output.result({ retried }, `Ended the wait of ${countOf(retried, 'job')} of the group ${group.name}.`)
}

async function retry({ output }: Context, target: GroupRef, ids: readonly string[]): Promise<void> {
  const rows: { id: string; result: string }[] = []
  for (let at = 0; at < ids.length; at += MAX_IDS) {
    const body = { ids: ids.slice(at, at + MAX_IDS) }
    const { jobs } = await target.rest.call<Retried>('POST', `${target.path}/jobs/retry`, { body })
    for (const { id, result } of jobs) {
      rows.push({ id, result: result === 'retried' ? result : await redriveIfDead(target, id) })
    }
  }
  output.result(rows, () =>
    output.table(rows, [
      ['ID', (row) => row.id],
      ['RESULT', (row) => row.result],
    ]),
  )
  const missed = rows.filter(({ result }) => result !== 'retried' && result !== 'redriven').length
  if (missed === 0) return
  const hint = `See why with: milena queues job ${target.queue.name} ID`
  throw new CommandFailure(`${missed} of ${rows.length} could not be retried`, ExitCode.FAILED, hint)
}

async function redriveIfDead({ rest, queue, group, path }: GroupRef, id: string): Promise<string> {
  const job = await findJob(queue, id).catch((error) => {
    if (error instanceof CommandFailure && error.exitCode === ExitCode.NOT_FOUND) return null
    throw error
  })
  if (job === null) return 'not_found'
  const offset = job.groups.find((one) => one.id === group.id)?.deadletter_offset
  if (offset === undefined) return 'not_waiting'
  const body = { messages: [{ message_offset: offset }] }
  const { resent } = await rest.call<Resent>('POST', `${path}/deadletters/resend`, { body })
  return resent > 0 ? 'redriven' : 'not_redriven'
}
