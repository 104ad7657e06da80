// milena queues pause | resume | cancel

import { text } from 'node:stream/consumers'
import type { Command } from 'commander'
import { exactDuration } from '../../../protocol/quantities.ts'
import type { Cancelled } from '../../../service/api/dms/queues/control.ts'
import { UsageError } from '../../arguments.ts'
import type { Context } from '../../context.ts'
import { CommandFailure } from '../../failure.ts'
import { duration, examples } from '../../options.ts'
import { findGroup, findQueue, groupOption, MAX_IDS } from './api.ts'

export function registerControl(queues: Command, context: Context): void {
  const { output } = context
  const command = (verb: 'pause' | 'resume') =>
    examples(queues.command(verb), `milena queues ${verb} orders --group billing`)
      .argument('<queue>')
      .addOption(groupOption())
      .action(async (queue: string, options: { group?: string; for?: number }) => {
        const { rest, path, group, words } = await findGroup(context, queue, options.group)
        if (options.for === undefined) await rest.call('POST', `${path}/${verb}`)
        else await rest.call('POST', `${path}/pause-for`, { body: { duration_ms: options.for } })
        const howLong = options.for === undefined ? '' : ` for ${exactDuration(options.for)}`
        const paused = verb === 'pause'
        const said = paused
          ? `Paused the group ${group.name}${howLong}. Resume it with: milena queues resume ${words}`
          : `Resumed the group ${group.name}.`
        output.result({ queue, group: group.name, paused }, said)
      })
  command('pause')
    .description('Pause a group: its workers see an empty queue, while sends go on')
    .option('--for <duration>', 'End the pause after this time, of up to 1d', duration)
  command('resume').description('Resume a paused group')

  examples(queues.command('cancel'), 'milena queues send orders remind --delay 1h --ids | milena queues cancel orders')
    .description(
      'Cancel messages that are delayed, or wait for a worker or a retry. Exits with 1 unless all are cancelled',
    )
    .argument('<queue>')
    .argument('[ids...]', 'From send --ids; without any, the standard input has them')
    .action(async (queue: string, given: string[]) => {
      if (given.length === 0 && process.stdin.isTTY) throw new UsageError('give the ids that send --ids has printed')
      const { rest, path } = await findQueue(context, queue)
      const ids = given.length > 0 ? given : ((await text(process.stdin)).match(/\S+/g) ?? [])
      const rows: Cancelled['messages'] = []
      while (rows.length < ids.length) {
        const body = { ids: ids.slice(rows.length, rows.length + MAX_IDS) }
        rows.push(...(await rest.call<Cancelled>('POST', `${path}/messages/cancel`, { body })).messages)
      }
      output.result(rows, () =>
        output.table(rows, [
          ['ID', (row) => row.id],
          ['RESULT', (row) => row.result],
        ]),
      )
      const missed = rows.filter(({ result }) => result !== 'cancelled').length
      if (missed > 0) throw new CommandFailure(`${missed} of ${rows.length} could not be cancelled`)
    })
}
