// milena queues groups list | create | delete, and milena queues reset

import { type Command, InvalidArgumentError, Option } from 'commander'
import { describeLimits } from '../../../protocol/group-limits.ts'
import { PRIORITIES } from '../../../protocol/priorities.ts'
import { FIRST_GROUP } from '../../../protocol/queue-settings.ts'
import type { PlannedMove } from '../../../service/api/dms/queues/groups.ts'
import { UsageError } from '../../arguments.ts'
import type { Context } from '../../context.ts'
import { destructive, examples, integer, TIME_FORMS, timeOrNull } from '../../options.ts'
import { countOf } from '../../output/units.ts'
import { noteQueueBackup } from '../backups/saved-over-rest.ts'
import { findGroup, findQueue, type Group, groupOption, listGroups } from './api.ts'
import { labels } from './messages.ts'

export function registerGroups(queues: Command, context: Context): void {
  const { output } = context
  const groups = queues.command('groups').description("List, create and delete a queue's groups")

  groups
    .command('list', { isDefault: true })
    .description("List a queue's groups with their backlog")
    .argument('<queue>')
    .action(async (queue: string) => {
      const rows = await listGroups(await findQueue(context, queue), true)
      output.result(rows, () => printGroups(context, queue, rows))
    })

  groups
    .command('create')
    .description('Create a group. It starts at the oldest message')
    .argument('<queue>')
    .argument('<name>', "The group's name", groupName)
    .option('--broadcast', 'Every subscriber gets every message')
    .option('--label <label>', 'Deliver only messages with this label; up to three', labels)
    .addOption(new Option('--match <rule>', 'Whether a message needs any label or all').choices(['any', 'all']))
    .action(async (queue: string, name: string, options: { broadcast?: boolean; label?: string[]; match?: string }) => {
      const { rest, path, listed } = await findQueue(context, queue)
      const mode = options.broadcast ? 'broadcast' : 'shared'
      const body = { groups: [{ name, mode, tags: options.label, tag_type: options.match === 'all' ? 'and' : 'or' }] }
      const created = await rest.call<{ groups: Group[] }>('POST', `${path}/groups`, { body })
      if (name === FIRST_GROUP.sqs && mode === 'shared' && listed?.sqs_group !== undefined) {
        output.warn(`SQS now receives from this group instead of ${listed.sqs_group}, starting at the oldest message`)
      }
      output.result(created.groups[0], `Created the group ${name} in the queue ${queue}.`)
    })

  destructive(groups.command('delete'))
    .description('Delete a group with its dead letters')
    .argument('<queue>')
    .argument('<group>')
    .action(async (queue: string, name: string) => {
      const { rest, path, group } = await findGroup(context, queue, name)
      const what = `the group ${group.name} of the queue ${queue}`
      const result = { id: group.id, name: group.name, dry_run: context.isDryRun }
      await noteQueueBackup(context, rest, group.id)
      if (context.isDryRun) return output.result(result, `Would delete ${what}, with its dead letters.`)
      await context.confirm(`Delete ${what}, with its dead letters?`)
      await rest.call('DELETE', path)
      output.result(result, `Deleted ${what}.`)
    })

  examples(
    destructive(queues.command('reset')),
    'milena queues reset orders --to beginning --dry-run',
    'milena queues reset orders --group billing --to -1h',
  )
    .description('Move a group: what lies before the position counts as consumed, and the rest comes again')
    .argument('<queue>')
    .addOption(groupOption())
    .requiredOption('--to <position>', `beginning, end, an offset, or a time: ${TIME_FORMS}`, target)
    .option('--partition <index>', 'Move only this partition', integer(0))
    .action(async (queue: string, options: { group?: string; to: object; partition?: number }) => {
      const { rest, path, group } = await findGroup(context, queue, options.group)
      const body = { ...options.to, partition: options.partition }
      const preview = `${path}/reset-message-offset/preview`
      const { partitions } = await rest.call<{ partitions: PlannedMove[] }>('POST', preview, { body })
      if (!output.isJson) printMoves(context, partitions)
      if (!context.isDryRun) {
        await context.confirm(`Move the group ${group.name}?`)
        // The previewed offsets are sent, so that messages which arrive during the question are not skipped.
        const shown = partitions.map(({ partition, new_message_offset }) => ({
          partition,
          message_offset: new_message_offset,
        }))
        await rest.call('POST', `${path}/reset-message-offset`, { body: { partitions: shown } })
      }
      const backlog = countOf(
        partitions.reduce((sum, move) => sum + move.new_available_messages, 0),
        'message',
      )
      if (output.isJson) output.json({ group: group.name, partitions, dry_run: context.isDryRun })
      else
        output.note(
          `${context.isDryRun ? 'Would move' : 'Moved'} the group ${group.name}, leaving ${backlog} to receive.`,
        )
    })
}

export function groupName(text: string): string {
  if (/^[\w-]{1,32}$/.test(text)) return text
  throw new UsageError("a group's name has 1 to 32 letters, digits, _ and -")
}

function target(text: string): object {
  if (['beginning', 'begin', 'earliest'].includes(text)) return { position: 'begin' }
  if (['end', 'latest'].includes(text)) return { position: 'end' }
  if (/^\d{1,15}$/.test(text)) return { message_offset: Number(text) }
  const timestamp = timeOrNull(text)
  if (timestamp === null) throw new InvalidArgumentError(`Write beginning, end, an offset, or a time: ${TIME_FORMS}.`)
  return { timestamp }
}

const PRIORITY_COLUMNS = PRIORITIES.map(
  (priority) => [priority.toUpperCase(), (group: Group) => group.available_by_priority?.[priority]] as const,
)

const LIMITS_COLUMN = ['LIMITS', (group: Group) => describeLimits(group.limits) || null] as const

export function printGroups({ output }: Context, queue: string, groups: readonly Group[]): void {
  output.table(
    groups,
    [
      ['GROUP', (group) => group.name],
      ['MODE', (group) => group.mode],
      ['LABELS', (group) => group.tags?.join(group.tag_type === 'and' ? '&' : '|')],
      ['CONSUMED', (group) => group.consumed_messages],
      ['BACKLOG', (group) => group.available_messages],
      ['DEAD-LETTERS', (group) => group.available_deadletters],
      ['EXPIRED', (group) => group.expired_messages],
      ['ID', (group) => group.id],
      ['STATE', (group) => (group.paused ? 'paused' : group.limited ? 'limited' : 'active')],
      ['OLDEST', ({ oldest_waiting_seconds: age }) => (age ? `${Math.ceil(age)}s` : null)],
      ...(groups.some((group) => group.available_by_priority) ? PRIORITY_COLUMNS : []),
      ...(groups.some((group) => group.limits) ? [LIMITS_COLUMN] : []),
    ],
    `The queue has no group. Create one with: milena queues groups create ${queue} NAME`,
  )
}

function printMoves({ output }: Context, moves: readonly PlannedMove[]): void {
  output.table(moves, [
    ['PARTITION', (move) => move.partition],
    ['OFFSET', (move) => move.message_offset],
    ['NEW-OFFSET', (move) => move.new_message_offset],
    ['BACKLOG', (move) => move.available_messages],
    ['NEW-BACKLOG', (move) => move.new_available_messages],
  ])
}
