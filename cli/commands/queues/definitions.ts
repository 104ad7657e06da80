// milena queues list | create | describe | update | delete

import { type Command, Option } from 'commander'
import { modeOfName, nameMistake } from '../../../protocol/queue-name.ts'
import { DEFAULT_SETS, defaultBackoffFields, FIRST_GROUP, REFERENCES } from '../../../protocol/queue-settings.ts'
import { UsageError } from '../../arguments.ts'
import type { Context } from '../../context.ts'
import { destructive, examples, repeated } from '../../options.ts'
import type { Column } from '../../output/table.ts'
import { countOf } from '../../output/units.ts'
import { restClient } from '../../rest/rest-client.ts'
import { noteQueueBackup } from '../backups/saved-over-rest.ts'
import { findQueue, type Group, listGroups, listQueues, type Queue, type QueueRef } from './api.ts'
import { groupName, printGroups } from './groups.ts'
import { timeText } from './messages.ts'
import { type SettingOptions, settingOptions, settingRows, settingsBody } from './settings.ts'

const MODES = ['normal', 'fifo', 'kafka-ha', 'kafka-ht']
const PAUSED_COLUMN: Column<Queue> = ['PAUSED', (row) => row.paused_groups]

interface CreateOptions extends SettingOptions {
  readonly mode?: string
  readonly fifo?: boolean
  readonly deadLetters: boolean
  readonly group?: string[]
  readonly groups: boolean
}

export function registerDefinitions(queues: Command, context: Context): void {
  const { output } = context

  queues
    .command('list')
    .alias('ls')
    .description("List the project's queues; BACKLOG is that of the slowest group, and PAUSED names the paused groups")
    .action(async () => {
      const rows = await listQueues(await restClient(context), { include_backlog: true })
      const backlogs = new Map(rows.map((row) => [row.id, row.available_messages]))
      const lettersOf = ({ available_deadletters: own, dead_letter_queue_id: targetId = '' }: (typeof rows)[number]) =>
        own === undefined ? null : own + (backlogs.get(targetId) ?? 0)
      output.result(rows, () =>
        output.table(
          rows,
          [
            ['NAME', (row) => row.name],
            ['MODE', (row) => row.queue_mode],
            ['GROUPS', (row) => row.group_count],
            ['PRODUCED', (row) => row.produced_messages],
            ['BACKLOG', (row) => row.available_messages],
            ['DELAYED', (row) => row.delayed_messages],
            ['DEAD-LETTERS', (row) => (row.max_consume_count === undefined ? null : lettersOf(row))],
            ['EXPIRED', (row) => row.expired_messages],
            ...(rows.some((row) => row.paused_groups) ? [PAUSED_COLUMN] : []),
          ],
          'There are no queues. Create one with: milena queues create NAME',
        ),
      )
    })

  examples(
    settingOptions(queues.command('create')),
    'milena queues create orders',
    'milena queues create mail --defaults sqs',
    'milena queues create payments --fifo --max-attempts 5 --group billing --group audit',
    'milena queues create jobs --lock 10m --backoff 5s --backoff-max 15m --retention 1h --no-expire',
  )
    .description(`Create a queue, with dead letters and a group named ${FIRST_GROUP.rest} unless you say otherwise`)
    .argument('<name>')
    .addOption(
      new Option(
        '--mode <mode>',
        'By default normal, or fifo for NAME.fifo. The Kafka modes have no delay and no dead letters',
      ).choices(MODES),
    )
    .addOption(
      new Option('--defaults <api>', "With sqs, what is not given is as after SQS's CreateQueue")
        .choices(DEFAULT_SETS)
        .conflicts('groups'),
    )
    .addOption(new Option('--fifo', 'The same as --mode fifo').conflicts('mode'))
    .addOption(
      new Option('--no-dead-letters', 'Deliver a failing message without a limit of attempts').conflicts([
        'maxAttempts',
        'deadLetterQueue',
      ]),
    )
    .option('-g, --group <name>', 'A group to create; may be repeated', repeated(groupName))
    .addOption(new Option('--no-groups', 'Create no group').conflicts('group'))
    .action((name: string, options: CreateOptions) => create(context, name, options))

  queues
    .command('describe')
    .description('Show a queue with its groups')
    .argument('<queue>')
    .action(async (name: string) => {
      const found = await findQueue(context, name)
      const [queue, groups] = await Promise.all([
        found.listed ?? found.rest.call<Queue>('GET', found.path),
        listGroups(found, true),
      ])
      const printQueue = await queuePrinter(context, found, queue)
      output.result({ ...queue, groups }, () => {
        printQueue()
        output.line()
        printGroups(context, name, groups)
      })
    })

  settingOptions(queues.command('update'))
    .description('Change the settings that are given. --max-attempts enables dead letters')
    .argument('<queue>')
    .action(async (name: string, options: SettingOptions) => {
      if (Object.keys(options).length === 0) throw new UsageError('give a setting; --help lists them')
      const found = await findQueue(context, name)
      const { rest, path } = found
      const { backoff } = found.listed ?? (await rest.call<Queue>('GET', path))
      const body = await settingsBody(context, options, backoff)
      const queue = await rest.call<Queue>('PATCH', path, { body })
      output.result(queue, await queuePrinter(context, found, queue))
    })

  destructive(queues.command('delete'))
    .description('Delete a queue with its messages, groups and dead letters')
    .argument('<queue>')
    .action(async (name: string) => {
      const { rest, path, listed } = await findQueue(context, name)
      const queue = listed ?? (await rest.call<Queue>('GET', path))
      const what = `the queue ${queue.name} with its messages and ${countOf(queue.group_count, 'group')}`
      const result = { id: queue.id, name: queue.name, dry_run: context.isDryRun }
      await noteQueueBackup(context, rest, queue.id)
      if (context.isDryRun) return output.result(result, `Would delete ${what}.`)
      await context.confirm(`Delete ${what}?`)
      await rest.call('DELETE', path)
      output.result(result, `Deleted the queue ${queue.name}.`)
    })
}

async function create(context: Context, name: string, options: CreateOptions): Promise<void> {
  const { defaults = 'rest', mode = options.fifo ? 'fifo' : modeOfName(name) } = options
  const queue = { name, defaults, queue_mode: mode.toUpperCase().replace('-', '_') as Queue['queue_mode'] }
  const mistake = nameMistake(name, queue.queue_mode)
  if (mistake !== null) throw new UsageError(mistake)
  const names = options.groups ? [...new Set(options.group ?? [FIRST_GROUP[defaults]])] : []
  const asked = {
    groups: names.length === 0 ? undefined : names.map((one) => ({ name: one })),
    redrive_policy: options.deadLetters ? undefined : 'disable',
  }
  const rest = await restClient(context)
  const path = `${await rest.projectPath()}/queues`
  const settings = await settingsBody(context, options, defaultBackoffFields(defaults, queue.queue_mode))
  const body = { ...queue, ...asked, ...settings }
  const created = await rest.call<{ id: string; groups?: Group[]; max_attempts?: number }>('POST', path, { body })
  const { groups = [], max_attempts: attempts } = created
  const groupsText = names.length === 0 ? 'no group' : `the group${names.length === 1 ? '' : 's'} ${names.join(', ')}`
  const lettersText = attempts === undefined ? 'no dead letters' : `dead letters after ${countOf(attempts, 'attempt')}`
  context.output.result({ ...created, groups }, `Created the queue ${name} with ${groupsText} and ${lettersText}.`)
}

async function queuePrinter({ output }: Context, found: QueueRef, queue: Queue): Promise<() => void> {
  const settings = await settingRows(found, queue)
  return () =>
    output.fields([
      ['Name', queue.name],
      ['Id', queue.id],
      ['Description', queue.description],
      ['Mode', queue.queue_mode],
      ...settings,
      ['Partitions', queue.partition_count],
      ['Produced', queue.produced_messages],
      ['Delayed', queue.delayed_messages],
      ['Cancelled', queue.cancelled_messages],
      ['Created', timeText(queue.created)],
      ['Kafka topic', queue.kafka_topic],
      [REFERENCES.sqsGroup.label, queue.sqs_group],
    ])
}
