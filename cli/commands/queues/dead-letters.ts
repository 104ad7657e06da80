// milena queues dead-letters | redrive | discard

import { type Command, Option } from 'commander'
import type { Discarded, Resent } from '../../../service/api/dms/queues/consume.ts'
import type { Causes } from '../../../service/api/dms/queues/inspect.ts'
import { UsageError } from '../../arguments.ts'
import type { Context } from '../../context.ts'
import { CommandFailure, ExitCode } from '../../failure.ts'
import { destructive, examples, integer } from '../../options.ts'
import type { Column } from '../../output/table.ts'
import { countOf } from '../../output/units.ts'
import { noteQueueBackup } from '../backups/saved-over-rest.ts'
import { findGroup, type GroupRef, groupOption } from './api.ts'
import {
  columnIfUsed,
  contentColumns,
  type FilterOptions,
  filterOf,
  filterOptions,
  firstMessages,
  isFiltered,
  type Message,
  scan,
  timeText,
} from './messages.ts'

const CAUSES = ['failed', 'timeout', 'rejected', 'expired', 'unknown']
/** The limit of one request. */
const MAX_CHOSEN = 1000

interface LetterOptions extends FilterOptions {
  readonly group?: string
  readonly cause?: string
  readonly rate?: number
  readonly all?: boolean
}

const OPERATIONS = {
  redrive: { path: 'resend', counter: 'resent', done: 'Redrove' },
  discard: { path: 'discard', counter: 'discarded', done: 'Discarded' },
} as const

export function registerDeadLetters(queues: Command, context: Context): void {
  const command = (name: string) =>
    filterOptions(
      queues
        .command(name)
        .argument('<queue>')
        .addOption(groupOption())
        .addOption(new Option('--cause <cause>', 'Only dead letters with this cause').choices(CAUSES)),
    )
  const lettersArgument = ['[letters...]', 'Numbers from the column LETTER of dead-letters'] as const

  command('dead-letters')
    .alias('dlq')
    .description("List a group's dead letters without locking them")
    .option('-n, --max <count>', 'Show at most this many', integer(1, 100_000), 50)
    .action(async (queue: string, options: LetterOptions & { max: number }) =>
      list(context, await findGroup(context, queue, options.group), options),
    )

  examples(
    destructive(command('redrive')),
    'milena queues redrive orders 0 3',
    'milena queues redrive orders --cause timeout --rate 100',
  )
    .description('Send dead letters back to their group: the chosen ones, or else all')
    .argument(...lettersArgument)
    .option('--all', 'All of them, which is the default')
    .option('--rate <count>', 'At most this many per second', integer(1, 100_000))
    .action((queue: string, letters: string[], options: LetterOptions) =>
      apply(context, 'redrive', queue, letters, options),
    )

  destructive(command('discard'))
    .description('Drop dead letters for good')
    .argument(...lettersArgument)
    .option('--all', 'All of them')
    .action((queue: string, letters: string[], options: LetterOptions) => {
      if (!options.all && !isChoice(letters, options)) throw new UsageError('choose letters, or give --all')
      return apply(context, 'discard', queue, letters, options)
    })
}

const isChoice = (letters: readonly string[], options: LetterOptions): boolean =>
  letters.length > 0 || options.cause !== undefined || isFiltered(options)

const requestOf = (options: LetterOptions) => ({ order: 'oldest', cause: options.cause, filter: filterOf(options) })

async function list(context: Context, target: GroupRef, options: LetterOptions & { max: number }): Promise<void> {
  const { output } = context
  const { rest, path, group, words } = target
  const letters = await firstMessages(context, rest, `${path}/deadletters/search`, requestOf(options), options.max)
  if (output.isJson) return output.json(letters)
  const columns: Column<Message>[] = [
    ['LETTER', (one) => one.message_offset],
    ['TIME', (one) => timeText(one.timestamp)],
    ['CAUSE', (one) => one.origin?.cause],
    ['ATTEMPTS', (one) => one.origin?.delivery_count],
    ['ID', (one) => one.message_id],
    ...columnIfUsed(context, letters, 'REASON', (one) => one.origin?.reason),
    ...contentColumns(context, letters),
  ]
  output.table(letters, columns, `The group ${group.name} has no ${isChoice([], options) ? 'such ' : ''}dead letters.`)
  if (letters.length === 0) return
  const { causes, complete } = await rest.call<Causes>('GET', `${path}/deadletters/causes`)
  const counts = causes.map(({ cause, count }) => `${count} ${cause}`).join(', ')
  output.note(
    `${complete ? 'In all' : 'At least'}: ${counts}. Send them back with: milena queues redrive ${words} [LETTER…]`,
  )
}

async function apply(
  context: Context,
  verb: keyof typeof OPERATIONS,
  queue: string,
  letters: readonly string[],
  options: LetterOptions,
): Promise<void> {
  const { output } = context
  const { path, counter, done } = OPERATIONS[verb]
  const bad = letters.find((text) => !/^\d{1,15}$/.test(text))
  if (bad !== undefined) throw new UsageError(`'${bad}' is not a number from the column LETTER of dead-letters`)
  if (options.all && letters.length > 0) throw new UsageError('choose letters or give --all, not both')
  const target = await findGroup(context, queue, options.group)
  const offsets = await choose(context, target, new Set(letters.map(Number)), options)
  const text = (count: number) => `${countOf(count, 'dead letter')} of the group ${target.group.name}`
  const report = (count: number, line: string) => output.result({ [counter]: count, dry_run: context.isDryRun }, line)
  if (verb === 'discard' && offsets.length > 0) await noteQueueBackup(context, target.rest, target.group.id)
  if (context.isDryRun) return report(offsets.length, `Would ${verb} ${text(offsets.length)}.`)
  if (verb === 'discard' && offsets.length > 0) await context.confirm(`Discard ${text(offsets.length)}?`)
  // With a rate, a request takes about ten seconds, well within its time limit.
  const step = Math.min(MAX_CHOSEN, (options.rate ?? MAX_CHOSEN) * 10)
  let count = 0
  const tooLarge = new Set<number>()
  for (let at = 0; at < offsets.length;) {
    const messages = offsets.slice(at, at + step).map((offset) => ({ message_offset: offset }))
    const body = { messages, rate: options.rate }
    const outcome = await target.rest.call<Resent & Discarded>('POST', `${target.path}/deadletters/${path}`, { body })
    count += outcome[counter]
    for (const offset of outcome.too_large ?? []) tooLarge.add(offset)
    if (outcome.complete || outcome[counter] === 0) at += step
    output.progress(`${done} ${count} of ${offsets.length}`)
  }
  report(count, `${done} ${text(count)}.`)
  if (count === offsets.length) return
  if (tooLarge.size > 0) output.warn(`these letters are too large for the queue, and stay: ${[...tooLarge].join(', ')}`)
  const heldCount = offsets.length - count - tooLarge.size
  if (heldCount > 0)
    output.warn(`${countOf(heldCount, 'letter was', 'letters were')} left out, because a consumer has them`)
  context.exitCode = ExitCode.FAILED
}

/** The letters are listed first, so that one which fails again meanwhile does not go round. */
async function choose(context: Context, { rest, path }: GroupRef, named: ReadonlySet<number>, options: LetterOptions) {
  const sorted = [...named].sort((a, b) => a - b)
  const bounds = named.size > 0 && { from_offset: String(sorted[0]), to_offset: String(sorted.at(-1)) }
  const offsets: number[] = []
  for await (const page of scan(context, rest, `${path}/deadletters/search`, { ...requestOf(options), ...bounds })) {
    offsets.push(...page.map((one) => one.message_offset).filter((offset) => named.size === 0 || named.has(offset)))
  }
  const found = new Set(offsets)
  const missing = sorted.filter((offset) => !found.has(offset))
  if (missing.length === 0) return offsets
  throw new CommandFailure(`there is no dead letter ${missing.join(', ')}; nothing was changed`, ExitCode.NOT_FOUND)
}
