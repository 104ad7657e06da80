// milena queues limit

import { type Command, InvalidArgumentError, Option } from 'commander'
import {
  describeLimits,
  type GroupLimits,
  isRate,
  LIMIT_NAMES,
  LIMITS,
  MAX_LIMIT,
  rateMistake,
} from '../../../protocol/group-limits.ts'
import type { Context } from '../../context.ts'
import { CommandFailure, ExitCode } from '../../failure.ts'
import { examples, integer } from '../../options.ts'
import { findGroup, groupOption, listGroups } from './api.ts'

const OFF = 'off'

function rate(text: string): string {
  const mistake = text === OFF ? null : rateMistake(text)
  if (mistake !== null) throw new InvalidArgumentError(`Write ${OFF} or a rate: ${mistake}.`)
  return text
}

const count = (text: string) => (text === OFF ? OFF : integer(1, MAX_LIMIT)(text))

export function registerLimits(queues: Command, context: Context): void {
  const command = examples(
    queues.command('limit'),
    'milena queues limit mail --rate 10/s',
    'milena queues limit webhooks --key-concurrency 2 --rate off',
  )
    .description(`Show a group's limits, or change those that are named; ${OFF} removes one`)
    .argument('<queue>')
    .addOption(groupOption())
  const options = LIMIT_NAMES.map((name) => {
    const option = new Option(`--${name.replace('_', '-')} <${isRate(name) ? 'rate' : 'count'}>`, LIMITS[name].doc)
    command.addOption(option.argParser<string | number>(isRate(name) ? rate : count))
    return [name, option.attributeName()] as const
  })
  command.action(async (queue: string, given: { group?: string } & Record<string, string | number>) => {
    const {
      rest,
      path,
      group: { id },
      queue: found,
    } = await findGroup(context, queue, given.group)
    // A group that is named by its id has not been looked up.
    const group = (await listGroups(found, false)).find((one) => one.id === id)
    if (group === undefined) throw new CommandFailure(`the queue ${queue} has no group '${id}'`, ExitCode.NOT_FOUND)
    const changes = options.flatMap(([name, attribute]) => (attribute in given ? [[name, given[attribute]]] : []))
    const wanted = Object.entries({ ...group.limits, ...Object.fromEntries(changes) })
    const body = Object.fromEntries(wanted.filter(([, value]) => value !== OFF))
    const limits: GroupLimits = changes.length === 0 ? body : await rest.call('PUT', `${path}/limits`, { body })
    const said = describeLimits(limits)
    context.output.result(
      { queue, group: group.name, limits },
      `The group ${group.name} has ${said === '' ? 'no limits' : `the limits: ${said}`}.`,
    )
  })
}
