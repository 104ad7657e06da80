// milena queues ack | renew | reject | release | postpone

import { text } from 'node:stream/consumers'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { JsonSource } from '../../../client/records/json-source.ts'
import { tryJson } from '../../../protocol/json.ts'
import type { AckResponse } from '../../../service/api/dms/queues/consume.ts'
import { UsageError } from '../../arguments.ts'
import type { Context } from '../../context.ts'
import { CommandFailure } from '../../failure.ts'
import { examples } from '../../options.ts'
import { toJson } from '../../output/json.ts'
import { countOf } from '../../output/units.ts'
import { RestFailure } from '../../rest/http.ts'
import { findGroup, type GroupRef, groupOption } from './api.ts'
import { milliseconds, seconds } from './durations.ts'

/** The limit of one request. */
const MAX_HANDLES = 100

export interface FailureOptions {
  readonly fail?: boolean
  readonly delay?: number
  readonly reason?: string
  /** For a success. */
  readonly result?: JsonSource
}

function jsonValue(text: string): JsonSource {
  if (tryJson(text) === undefined) throw new InvalidArgumentError(`Write JSON, such as '{"pages": 3}' or '"text"'.`)
  return new JsonSource(text)
}

export const failureOptions = (command: Command): Command =>
  command
    .option(
      '--delay <duration>',
      "With --fail: deliver again after this time, at most 7d (default: the queue's back-off)",
      milliseconds('0', '7d'),
    )
    .option('--reason <text>', 'With --fail: what went wrong, which a dead letter shows')

export function checkFailure({ fail, delay, reason }: FailureOptions): void {
  if (!fail && (delay ?? reason) !== undefined) throw new UsageError('--delay and --reason need --fail')
}

export function registerAck(queues: Command, context: Context): void {
  const command = (name: string) =>
    queues
      .command(name)
      .argument('<queue>')
      .argument('[handles...]', 'Without any, the standard input has handles or the lines of receive --json')
      .addOption(groupOption())
  const find = async (queue: string, given: string[], group: string | undefined, allowsParts: boolean) => {
    if (given.length === 0 && process.stdin.isTTY) throw new UsageError('give the handles that receive has printed')
    const target = await findGroup(context, queue, group)
    return { target, handles: given.length > 0 ? given : handlesIn(await text(process.stdin), allowsParts) }
  }
  const report = (verb: string, count: number) =>
    context.output.result({ [verb.toLowerCase()]: count }, `${verb} ${countOf(count, 'message')}.`)

  examples(
    failureOptions(command('ack').option('--fail', 'Fail them instead')),
    'milena queues receive orders --max 10 --json | tee done | milena queues ack orders',
    "milena queues ack orders HANDLE --fail --delay 5m --reason 'the bank did not respond'",
  )
    .description('Acknowledge received messages by their handles')
    .addOption(
      new Option('--result <json>', 'Store this as the result of each job').argParser(jsonValue).conflicts('fail'),
    )
    .action(async (queue: string, given: string[], options: FailureOptions & { group?: string }) => {
      checkFailure(options)
      const { target, handles } = await find(queue, given, options.group, options.fail === true)
      await settle(target, handles, options)
      report(options.fail ? 'Failed' : 'Acknowledged', handles.length)
    })

  examples(command('renew'), 'milena queues renew orders HANDLE --lock 1h')
    .description('Extend or shorten the locks of received messages, which counts no attempt')
    .option(
      '--lock <duration>',
      'The lock ends after this time from now: up to 12h; 0 ends it (default: that of the receive)',
      seconds('0', '12h'),
    )
    .option('--progress <json>', 'Report how far each job is, in up to 1 KiB', jsonValue)
    .action(
      async (queue: string, given: string[], options: { group?: string; lock?: number; progress?: JsonSource }) => {
        const { group, lock, progress } = options
        const { target, handles } = await find(queue, given, group, true)
        await confirmEach(target, handles, { status: 'renew', lock_seconds: lock, progress }, 'renewed')
        report('Renewed', handles.length)
      },
    )

  examples(command('reject'), "milena queues reject orders HANDLE --reason 'no such customer'")
    .description('Make received messages dead letters at once, whatever attempts they have left')
    .option('--reason <text>', 'What is wrong, which the dead letters show')
    .action(async (queue: string, given: string[], { group, reason }: { group?: string; reason?: string }) => {
      const { target, handles } = await find(queue, given, group, true)
      await confirmEach(target, handles, { status: 'reject', reason }, 'rejected')
      report('Rejected', handles.length)
    })

  examples(command('release'), 'milena queues release orders HANDLE')
    .description('Give received messages back at once, without using an attempt')
    .action(async (queue: string, given: string[], { group }: { group?: string }) => {
      const { target, handles } = await find(queue, given, group, true)
      await confirmEach(target, handles, { status: 'release' }, 'released')
      report('Released', handles.length)
    })

  examples(command('postpone'), 'milena queues postpone orders HANDLE --delay 30s')
    .description('Give received messages back for later, without using an attempt')
    .requiredOption('--delay <duration>', 'Deliver again after this time, at most 7d', milliseconds('0', '7d'))
    .action(async (queue: string, given: string[], { group, delay }: { group?: string; delay: number }) => {
      const { target, handles } = await find(queue, given, group, true)
      await confirmEach(target, handles, { status: 'release', delay_time: delay }, 'postponed')
      report('Postponed', handles.length)
    })
}

export async function settle(target: GroupRef, handles: readonly string[], options: FailureOptions): Promise<void> {
  if (!options.fail) return await confirmAll(target, handles, options.result)
  // A response does not say whether a failure after the first had a valid handle, so failures go one by one.
  for (const handler of handles) {
    const message = [{ handler, status: 'fail', delay_time: options.delay, reason: options.reason }]
    await target.rest.call('POST', `${target.path}/ack`, { body: { message } })
  }
}

async function confirmAll({ rest, path }: GroupRef, handles: readonly string[], result: JsonSource | undefined) {
  // A few large results would fill a request.
  const count = result === undefined ? MAX_HANDLES : 1
  for (let done = 0; done < handles.length; done += count) {
    const message = handles.slice(done, done + count).map((handler) => ({ handler, status: 'success', result }))
    const { success } = await rest.call<AckResponse>('POST', `${path}/ack`, { body: toJson({ message }) })
    if (success === message.length) continue
    const problem = `only ${done + success} of ${handles.length} were acknowledged`
    throw new CommandFailure(`${problem}: the next handle is invalid or has expired, and the rest will come again`)
  }
}

/** For the statuses whose entries stand for themselves: a bad handle does not keep the others from being sent. */
async function confirmEach({ rest, path }: GroupRef, handles: readonly string[], entry: object, verb: string) {
  let confirmedCount = 0
  let refusal: RestFailure | null = null
  for (let done = 0; done < handles.length; done += MAX_HANDLES) {
    const message = handles.slice(done, done + MAX_HANDLES).map((handler) => ({ handler, ...entry }))
    try {
      confirmedCount += (await rest.call<AckResponse>('POST', `${path}/ack`, { body: toJson({ message }) })).success
    } catch (error) {
      // A request without any valid handle is refused as a whole.
      if (!(error instanceof RestFailure && error.status === 400)) throw error
      refusal = error
    }
  }
  if (confirmedCount === handles.length) return
  if (confirmedCount === 0 && refusal !== null) throw refusal
  const problem = `only ${confirmedCount} of ${handles.length} were ${verb}`
  throw new CommandFailure(`${problem}: the other handles are invalid, or their nodes are unavailable`)
}

function handlesIn(input: string, allowsParts: boolean): string[] {
  const lines = input.split('\n').map((line) => line.trim())
  return lines.flatMap((line, index) => {
    if (!line.startsWith('{')) return line === '' ? [] : line
    const { handler, message }: { handler?: unknown; message?: { truncated?: unknown } } = tryJson(line) ?? {}
    if (message?.truncated === true && !allowsParts) {
      const problem = `line ${index + 1} has only a part of its message, so nothing is acknowledged`
      throw new CommandFailure(`${problem}; give its handle instead to acknowledge it all the same`)
    }
    if (typeof handler === 'string') return handler
    throw new CommandFailure(`line ${index + 1} has no handle; it must come from milena queues receive --json`)
  })
}
