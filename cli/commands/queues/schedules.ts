// milena queues schedules list | describe | set | pause | resume | delete

import type { Command } from 'commander'
import type { ShownSchedule, WholeSchedule } from '../../../service/api/dms/queues/schedules.ts'
import type { Context } from '../../context.ts'
import { bodyJson } from '../../input/broken-json.ts'
import { destructive, examples, keyValue, repeated } from '../../options.ts'
import { findQueue } from './api.ts'
import { labels, priorityOption, timeText } from './messages.ts'

interface SetOptions {
  readonly cron: string
  readonly timeZone?: string
  readonly label?: string[]
  readonly attribute?: [string, string][]
  readonly key?: string
  readonly priority?: string
  readonly text?: boolean
}

const timeOf = (ms: number | undefined) => (ms === undefined ? undefined : timeText(ms))

const outlook = ({ status, next_due }: ShownSchedule): string =>
  status === 'paused' ? 'It is paused.' : `It is next due at ${timeOf(next_due)}.`

const FIELDS: readonly (readonly [label: string, cell: (schedule: ShownSchedule) => string | undefined])[] = [
  ['Schedule', (one) => one.name],
  ['Cron', (one) => one.cron],
  ['Time zone', (one) => one.time_zone],
  ['Next', (one) => timeOf(one.next_due)],
  ['Last sent', (one) => timeOf(one.last_sent)],
  ['Owner', (one) => one.owner],
  ['Status', ({ status, failure }) => (failure === undefined ? status : `${status}: ${failure}`)],
]

export function registerSchedules(queues: Command, context: Context): void {
  const { output } = context
  const schedules = queues.command('schedules').description('Send messages at the times of cron expressions')
  const find = async (queue: string, name: string) => {
    const { rest, path } = await findQueue(context, queue)
    return { rest, path: `${path}/schedules/${encodeURIComponent(name)}` }
  }

  schedules
    .command('list')
    .description("List a queue's schedules")
    .argument('<queue>')
    .action(async (queue: string) => {
      const { rest, path } = await findQueue(context, queue)
      const listed = (await rest.call<{ schedules: ShownSchedule[] }>('GET', `${path}/schedules`)).schedules
      const columns = FIELDS.map(([label, cell]) => [label.toUpperCase(), cell] as const)
      output.result(listed, () => output.table(listed, columns, 'The queue has no schedule.'))
    })

  schedules
    .command('describe')
    .description('Show a schedule with its message')
    .argument('<queue>')
    .argument('<schedule>')
    .action(async (queue: string, name: string) => {
      const { rest, path } = await find(queue, name)
      const schedule = await rest.call<WholeSchedule>('GET', path)
      const message = JSON.stringify(schedule.message) ?? 'shown only to users who may receive'
      const fields = FIELDS.map(([label, cell]) => [label, cell(schedule)] as const)
      output.result(schedule, () => output.fields([...fields, ['Message', message]]))
    })

  examples(
    schedules.command('set'),
    `milena queues schedules set orders nightly '{"report": "sales"}' --cron '30 2 * * *' --time-zone Europe/Berlin`,
  )
    .description('Create or replace a schedule, which then sends with your rights')
    .argument('<queue>')
    .argument('<schedule>')
    .argument('<body>', 'Valid JSON is sent as it is, and any other text as a string')
    .requiredOption('--cron <expression>', 'The times: [SECOND] MINUTE HOUR DAY MONTH WEEKDAY')
    .option('--time-zone <zone>', 'Such as Europe/Berlin (default: UTC)')
    .option('--text', 'Send the body as a string, valid JSON too')
    .option('--label <label>', 'A label for the message; up to three', labels)
    .option('--attribute <name=value>', 'An attribute for the message; may be repeated', repeated(keyValue))
    .option('--key <key>', 'A key for the message')
    .addOption(priorityOption())
    .action(async (queue: string, name: string, body: string, options: SetOptions) => {
      const { rest, path } = await find(queue, name)
      const set = await rest.call<ShownSchedule>('PUT', path, { body: requestText(body, options) })
      output.result(set, `Set the schedule ${name}. ${outlook(set)}`)
    })

  for (const [verb, description] of [
    ['pause', 'Pause a schedule; the times until you resume it are not sent'],
    ['resume', 'Resume a paused schedule'],
  ] as const) {
    schedules
      .command(verb)
      .description(description)
      .argument('<queue>')
      .argument('<schedule>')
      .action(async (queue: string, name: string) => {
        const { rest, path } = await find(queue, name)
        const changed = await rest.call<ShownSchedule>('POST', `${path}/${verb}`)
        output.result(changed, outlook(changed))
      })
  }

  destructive(schedules.command('delete'))
    .description('Delete a schedule; the messages that it has sent stay')
    .argument('<queue>')
    .argument('<schedule>')
    .action(async (queue: string, name: string) => {
      const { rest, path } = await find(queue, name)
      await rest.call('GET', path)
      const what = `the schedule ${name} of the queue ${queue}`
      const result = { queue, schedule: name, dry_run: context.isDryRun }
      if (context.isDryRun) return output.result(result, `Would delete ${what}.`)
      await context.confirm(`Delete ${what}?`)
      await rest.call('DELETE', path)
      output.result(result, `Deleted ${what}.`)
    })
}

/** Written as text, so that numbers keep every digit, and the service sees an attribute that is repeated. */
function requestText(body: string, options: SetOptions): string {
  const { cron, timeZone, label = [], attribute = [], key, priority, text } = options
  const json = bodyJson('the body', body, text)
  const pairs = attribute.map((pair) => pair.map((part) => JSON.stringify(part)).join(':'))
  const rest = JSON.stringify({ tags: label, key, priority }).slice(1)
  const message = `{"body":${json},"attributes":{${pairs.join()}},${rest}`
  return `{"message":${message},${JSON.stringify({ cron, time_zone: timeZone }).slice(1)}`
}
