// milena queues peek | fate | locks | delayed. None of them changes anything.

import type { Command } from 'commander'
import type { DueTimes, GroupLocks, MessageFate } from '../../../service/api/dms/queues/inspect.ts'
import type { Context } from '../../context.ts'
import { examples, integer, TIME_FORMS, time } from '../../options.ts'
import type { Column } from '../../output/table.ts'
import { countOf } from '../../output/units.ts'
import { findGroup, findQueue, groupRef, listGroups } from './api.ts'
import {
  contentColumns,
  contentFields,
  type FilterOptions,
  filterOf,
  filterOptions,
  firstMessages,
  type Message,
  noteTruncated,
  type Position,
  position,
  positionText,
  timeText,
  withSources,
} from './messages.ts'

interface PeekOptions extends FilterOptions {
  readonly group?: string
  readonly max: number
  readonly newest?: boolean
  readonly since?: number
  readonly partition?: number
}

const BLOCKERS: Readonly<Record<string, string>> = {
  fifo_order: 'a message of a FIFO queue waits until the earlier ones with its key are done',
  lock_limit: 'it has reached the limit of open messages',
  dead_letter_write: 'dead letters are being written',
}
const BAR_WIDTH = 40

export function registerInspection(queues: Command, context: Context): void {
  examples(
    filterOptions(queues.command('peek')),
    'milena queues peek orders --newest --max 5',
    'milena queues peek orders --group billing --field order.id=7',
  )
    .description("Show a queue's messages without consuming them, also those that were acknowledged")
    .argument('<queue>')
    .option('-g, --group <group>', 'Only the messages that this group has yet to acknowledge')
    .option('-n, --max <count>', 'Show at most this many', integer(1, 100_000), 20)
    .option('--newest', 'Begin with the newest')
    .option('--since <time>', `Only messages from this time on: ${TIME_FORMS}`, time)
    .option('--partition <index>', 'Only this partition', integer(0))
    .action((queue: string, options: PeekOptions) => peek(context, queue, options))

  queues
    .command('fate')
    .description('Show one message, and what has become of it in each group')
    .argument('<queue>')
    .argument('<message>', 'PARTITION:OFFSET, as peek shows it', position)
    .action((queue: string, message: Position) => fate(context, queue, message))

  queues
    .command('locks')
    .description('Show who holds which message, until when, and on which attempt, and what waits for a retry')
    .argument('<queue>')
    .option('-g, --group <group>', 'Only this group')
    .action((queue: string, { group }: { group?: string }) => locks(context, queue, group))

  queues
    .command('delayed')
    .description('Count the delayed messages by the time at which they are due')
    .argument('<queue>')
    .option('--messages', 'List the messages instead, in the order in which they were sent')
    .option('-n, --max <count>', 'List at most this many', integer(1, 100_000), 20)
    .action((queue: string, options: { messages?: boolean; max: number }) => delayed(context, queue, options))
}

async function peek(context: Context, queue: string, options: PeekOptions): Promise<void> {
  const { group, newest, since, partition, max } = options
  const { rest, path } = await (group === undefined ? findQueue(context, queue) : findGroup(context, queue, group))
  const request = { order: newest ? 'newest' : 'oldest', from_time: since, partition, filter: filterOf(options) }
  const messages = await firstMessages(context, rest, `${path}/messages/search`, request, max)
  const inGroup: Column<Message>[] = [
    ['STATE', (one) => one.state],
    ['ATTEMPTS', (one) => one.delivery_count],
  ]
  const columns: Column<Message>[] = [
    ['MESSAGE', positionText],
    ['TIME', (one) => timeText(one.timestamp)],
    ...(group === undefined ? [] : inGroup),
    ...contentColumns(context, messages),
  ]
  context.output.result(messages, () => context.output.table(messages, columns, 'No message was found.'))
}

async function fate(context: Context, queue: string, { partition, message_offset: offset }: Position): Promise<void> {
  const { output } = context
  const { rest, path } = await findQueue(context, queue)
  const found = await rest.call<Message & Pick<MessageFate, 'groups'>>(
    'GET',
    `${path}/messages/${partition}/${offset}/fate`,
    {
      revive: withSources,
    },
  )
  noteTruncated(context, [found])
  output.result(found, () => {
    output.fields([['Message', positionText(found)], ...contentFields(found)])
    output.line()
    const columns: Column<MessageFate['groups'][number]>[] = [
      ['GROUP', (one) => one.name],
      ['STATE', (one) => one.state],
      ['DETAIL', (one) => one.detail],
    ]
    output.table(found.groups, columns, 'The queue has no group.')
  })
}

async function locks(context: Context, name: string, only: string | undefined): Promise<void> {
  const { output } = context
  const everyGroup = async () => {
    const queue = await findQueue(context, name)
    return (await listGroups(queue, false)).map((group) => groupRef(queue, group))
  }
  const targets = only === undefined ? await everyGroup() : [await findGroup(context, name, only)]
  const groups = await Promise.all(
    targets.map(async ({ rest, path, group }) => ({
      group: group.name,
      ...(await rest.call<GroupLocks>('GET', `${path}/locks`)),
    })),
  )
  if (output.isJson) return output.json(groups)
  const range: Column<Omit<GroupLocks['retries'][number], 'due'> & { group: string }>[] = [
    ['GROUP', ({ group, subscriber }) => (subscriber === undefined ? group : `${group}/${subscriber}`)],
    [
      'MESSAGES',
      ({ partition, first_offset: first, last_offset: last }) =>
        `${partition}:${first}${last > first ? `-${last}` : ''}`,
    ],
    ['ATTEMPT', (row) => row.delivery_count],
  ]
  const held = groups.flatMap(({ group, locks }) => locks.map((lock) => ({ group, ...lock })))
  const waiting = groups.flatMap(({ group, retries }) => retries.map((retry) => ({ group, ...retry })))
  output.table(
    held,
    [...range, ['UNTIL', (lock) => timeText(lock.locked_until)], ['HOLDER', (lock) => lock.holder]],
    'No message is locked.',
  )
  if (waiting.length > 0) {
    if (held.length > 0) output.line()
    output.table(waiting, [...range, ['RETRY-AT', (retry) => timeText(retry.due)]], '')
  }
  for (const { group, complete, partitions } of groups) {
    if (!complete) output.note(`The group ${group} has more locks or retries than are shown.`)
    for (const { partition, blocked_by: blocker } of partitions) {
      if (blocker !== undefined) output.note(`Partition ${partition} of ${group} is blocked: ${BLOCKERS[blocker]}.`)
    }
  }
}

async function delayed(context: Context, queue: string, options: { messages?: boolean; max: number }): Promise<void> {
  const { output } = context
  const { rest, path } = await findQueue(context, queue)
  const none = 'No message is delayed.'
  if (options.messages) {
    const messages = await firstMessages(context, rest, `${path}/delayed/search`, { order: 'oldest' }, options.max)
    const columns: Column<Message>[] = [
      ['SENT', (one) => timeText(one.timestamp)],
      ['DUE', (one) => timeText(one.due ?? one.timestamp)],
      ...contentColumns(context, messages),
    ]
    return output.result(messages, () => output.table(messages, columns, none))
  }
  const found = await rest.call<DueTimes>('GET', `${path}/delayed`)
  if (output.isJson) return output.json(found)
  const most = Math.max(...found.buckets.map(({ count }) => count))
  output.table(
    found.buckets,
    [
      ['DUE-FROM', ({ start }) => timeText(start)],
      ['MESSAGES', ({ count }) => count],
      ['SHARE', ({ count }) => '#'.repeat(Math.ceil((count / most) * BAR_WIDTH))],
    ],
    found.exact ? none : 'The delayed messages cannot be counted at present.',
  )
  const total = `${found.exact ? '' : 'At least '}${countOf(found.count, 'delayed message')}`
  if (found.count > 0) output.note(`${total}, in steps of ${countOf(found.bucket_minutes, 'minute')}.`)
}
