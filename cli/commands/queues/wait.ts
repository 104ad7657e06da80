// milena queues wait

import type { Command } from 'commander'
import { JsonSource } from '../../../client/records/json-source.ts'
import type { JobStatus } from '../../../service/api/dms/queues/jobs.ts'
import { UsageError } from '../../arguments.ts'
import type { Context } from '../../context.ts'
import { CommandFailure, ExitCode } from '../../failure.ts'
import { examples } from '../../options.ts'
import { toJson } from '../../output/json.ts'
import { findGroup, groupOption } from './api.ts'
import { durationText, milliseconds } from './durations.ts'

const OPEN_STATES = ['delayed', 'waiting', 'running', 'retrying']
const DEFAULT_TIMEOUT_MS = 60_000
const MAX_REQUEST_MS = 20_000

/** The result and the progress as they were sent, because JSON.parse rounds large numbers. */
export const withReports = (status: unknown, source: JsonSource) => ({
  ...Object(status),
  result: source.member('result'),
  progress: source.member('progress'),
})

export function registerWait(queues: Command, context: Context): void {
  examples(queues.command('wait'), 'milena queues wait orders $(milena queues send orders 7 --ids) --timeout 5m')
    .description(
      'Wait for a job to end, and print its result. Exits with 1 unless it is done, and with 3 at the timeout',
    )
    .argument('<queue>')
    .argument('<id>', 'From send --ids, or from jobs')
    .addOption(groupOption())
    .option('--timeout <duration>', 'Give up after this time, at most 7d (default: 1m)', milliseconds('0', '7d'))
    .action(
      async (
        queue: string,
        id: string,
        { group, timeout = DEFAULT_TIMEOUT_MS }: { group?: string; timeout?: number },
      ) => {
        if (id === '') throw new UsageError('the id must not be empty')
        const { rest, path } = await findGroup(context, queue, group)
        const endMs = performance.now() + timeout
        const revive = (status: unknown, text: string) => withReports(status, new JsonSource(text))
        let status: JobStatus
        do {
          const query = {
            time_wait: Math.min(MAX_REQUEST_MS, Math.max(0, Math.ceil(endMs - performance.now()))) / 1000,
          }
          status = await rest.call('GET', `${path}/jobs/${encodeURIComponent(id)}/wait`, { query, revive })
        } while (OPEN_STATES.includes(status.state) && performance.now() < endMs)
        const { state, detail, result, result_error: resultError, last_error: lastError } = status
        context.output.result(status, () => result !== undefined && context.output.line(toJson(result)))
        if (OPEN_STATES.includes(state)) {
          throw new CommandFailure(`the job is still ${state} after ${durationText(timeout)}`, ExitCode.UNREACHABLE)
        }
        if (state === 'done' && resultError === undefined) return
        throw new CommandFailure(`the job has the state ${state}. ${resultError ?? detail}`, ExitCode.FAILED, lastError)
      },
    )
}
