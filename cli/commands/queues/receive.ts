// milena queues receive

import { type Command, Option } from 'commander'
import type { Consumed } from '../../../service/api/dms/queues/consume.ts'
import { UsageError } from '../../arguments.ts'
import type { Context } from '../../context.ts'
import { CommandFailure } from '../../failure.ts'
import { examples, integer } from '../../options.ts'
import { escapeControls, escapeControlsInLines } from '../../output/escape.ts'
import { toJson } from '../../output/json.ts'
import { countOf } from '../../output/units.ts'
import { fitsInLine } from '../../records/plain-lines.ts'
import { checkFailure, type FailureOptions, failureOptions, settle } from './ack.ts'
import { findGroup, type GroupRef, groupOption } from './api.ts'
import { durationText, seconds } from './durations.ts'
import {
  bodyText,
  isString,
  isTruncated,
  type Message,
  noteTruncated,
  positionText,
  sentText,
  withSources,
} from './messages.ts'

/** The limits of one request. */
const MAX_RECEIVED = 10
const MAX_WAIT_SECONDS = 60

type Received = Message & Omit<Consumed, 'message'>

interface ReceiveOptions extends FailureOptions {
  readonly group?: string
  readonly ack?: boolean
  readonly max?: number
  readonly all?: boolean
  readonly follow?: boolean
  readonly whole?: boolean
  readonly wait?: number
  readonly lock?: number
  readonly subscriber?: string
}

export function registerReceive(queues: Command, context: Context): void {
  examples(
    failureOptions(queues.command('receive')),
    'milena queues receive orders --ack',
    'milena queues receive orders --ack --all --json > orders.jsonl',
    'milena queues receive orders --fail',
  )
    .description('Receive messages, which locks them and counts an attempt; peek only looks')
    .argument('<queue>')
    .addOption(groupOption())
    .option('--ack', 'Acknowledge each message once it is printed')
    .addOption(new Option('--fail', 'Fail each message: it comes again, or becomes a dead letter').conflicts('ack'))
    .option('-n, --max <count>', 'Stop after this many (default: 1)', integer(1))
    .addOption(new Option('--all', 'Stop when no more arrive; needs --ack').conflicts(['max', 'follow']))
    .option('-f, --follow', 'Wait for more until Ctrl-C; needs --ack')
    .addOption(
      new Option('--whole', 'Print one body byte for byte, without a line feed').conflicts(['max', 'all', 'follow']),
    )
    .option(
      '--wait <duration>',
      "How long to wait for a message: 1s to 60s (default: the queue's)",
      seconds('1s', '60s'),
    )
    .option(
      '--lock <duration>',
      "How long a message stays locked: up to 12h (default: the queue's)",
      seconds('0', '12h'),
    )
    .option('--subscriber <name>', 'Your name in a broadcast group')
    .action(async (queue: string, options: ReceiveOptions) => {
      if ((options.all || options.follow) && !options.ack) {
        throw new UsageError('--all and --follow need --ack, or the same messages would come again and again')
      }
      checkFailure(options)
      if (options.whole && context.output.isJson) throw new UsageError('give --json or --whole, not both')
      await receive(context, await findGroup(context, queue, options.group), options)
    })
}

async function receive(context: Context, target: GroupRef, options: ReceiveOptions): Promise<void> {
  const { output } = context
  const { rest, path, group } = target
  const { ack, fail, follow, lock, subscriber } = options
  if (group.mode === 'broadcast' && subscriber === undefined) {
    throw new UsageError(`${group.name} is a broadcast group; name yourself with --subscriber NAME`)
  }
  if (group.tags_fixed === false) {
    output.note(
      `The first receive fixes the labels of the group ${group.name} for good. This one names none, so workers ` +
        'that ask for labels will be refused. milena queues peek only looks.',
    )
    await context.confirm('Receive without labels?')
  }
  const max = options.max ?? (options.all || follow ? Infinity : 1)
  const signal = context.interruption()
  let count = 0
  while (count < max && !signal.aborted) {
    const query = {
      max_msgs: Math.min(MAX_RECEIVED, max - count),
      time_wait: follow ? MAX_WAIT_SECONDS : (options.wait ?? (count === 0 ? undefined : 1)),
      lock_seconds: lock,
      client_id: subscriber,
      tag: group.tags,
      tag_type: group.tag_type,
    }
    const received = await rest.call<Received[]>('GET', `${path}/messages`, { query, signal, revive: withSources })
    if (received.length === 0 && !follow) break
    const line = (one: Received) => Buffer.from(`${output.isJson ? toJson(one) : shownBody(context, one)}\n`)
    const bodies = received.map((one) => (options.whole ? wholeBody(context, one) : line(one)))
    // A message that did not reach the output is not acknowledged, and comes again when its lock ends.
    if (!(await output.write(Buffer.concat(bodies)))) return
    count += received.length
    noteTruncated(context, received)
    // A message of which only a part was printed is not acknowledged either.
    const handles = received.filter((one) => fail || !isTruncated(one)).map(({ handler }) => handler)
    if (ack || fail) await settle(target, handles, options)
    if (fail) for (const one of received) output.note(failureText(target, one, options.delay))
    else if (!ack && !output.isJson) for (const one of received) output.note(lockText(target, one, lock))
    const partial = received.filter(isTruncated)
    if (partial.length > 0 && (ack || options.whole)) throw partialFailure(target, partial)
  }
  if (count === 0) output.note(`No message is available to the group ${group.name}.`)
  else if (ack) output.note(`Acknowledged ${countOf(count, 'message')}.`)
}

function partialFailure({ words }: GroupRef, partial: readonly Received[]): CommandFailure {
  const problem = `only a part of ${partial.map(positionText).join(', ')} was printed, so it is not acknowledged`
  const handles = partial.map(({ handler }) => handler).join(' ')
  return new CommandFailure(`${problem}. To acknowledge it all the same:\n  milena queues ack ${words} ${handles}`)
}

/** One line. In a pipe, a string that a line cannot carry is printed as JSON, which `send` reads. */
function shownBody({ output }: Context, one: Received): string {
  const { body, body_encoding: encoding } = one.message
  const plain = bodyText(one)
  const noteChange = (how: string) =>
    output.note(`Message ${positionText(one)} ${how}; --whole prints a body as it is.`)
  if (encoding === 'base64') noteChange('is binary, and shown in base64')
  if (output.isTerminal) return escapeControls(plain)
  if (isString(body) && !fitsInLine(plain)) {
    noteChange('is not one line of text, and is printed as a JSON string')
    return body.text
  }
  if (!isString(body) && plain !== body.text) noteChange('has several lines, which are joined')
  return plain
}

function wholeBody({ output }: Context, one: Received): Buffer {
  if (!output.isTerminal) return Buffer.from(sentText(one), one.message.body_encoding ?? 'utf8')
  return Buffer.from(`${escapeControlsInLines(sentText(one))}\n`)
}

function attemptText({ queue }: GroupRef, { delivery_count: attempt }: Received): string {
  const limit = queue.listed?.max_consume_count
  return limit === undefined ? `attempt ${attempt}` : `attempt ${attempt} of ${limit}`
}

function failureText(target: GroupRef, one: Received, delayMs: number | undefined): string {
  const { listed } = target.queue
  const isLast = one.delivery_count >= (listed?.max_consume_count ?? Infinity)
  const backoff = listed?.backoff === undefined ? '' : " after the queue's back-off"
  const when = delayMs === undefined ? backoff : ` in ${durationText(delayMs)}`
  const dead =
    listed?.dead_letter_queue_id === undefined
      ? `It is a dead letter: milena queues dead-letters ${target.words}`
      : 'It goes to the dead letter queue.'
  const next = isLast ? dead : `It will be delivered again${when}.`
  return `Message ${positionText(one)} failed ${attemptText(target, one)}. ${next}`
}

function lockText(target: GroupRef, one: Received, lockSeconds = target.queue.listed?.ack_wait ?? 30): string {
  const state = `Message ${positionText(one)} is locked for ${lockSeconds} s, on ${attemptText(target, one)}.`
  return `${state} Acknowledge it with:\n  milena queues ack ${target.words} ${one.handler}`
}
