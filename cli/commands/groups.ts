// milena groups: consumer, share and streams groups. groups-show.ts lists and describes them.

import { type Command, InvalidArgumentError, Option } from 'commander'
import { nameMistake } from '../../client/admin/acl-mistakes.ts'
import { deleteGroupOffsets, groupOffsets } from '../../client/admin/group-offsets.ts'
import { deleteGroup, describeGroup } from '../../client/admin/groups.ts'
import { applyReset, planReset, type ResetPlan, type ResetTarget } from '../../client/admin/reset.ts'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { destructive, examples, repeated } from '../options.ts'
import type { Output } from '../output/output.ts'
import { countOf } from '../output/units.ts'
import { registerDescribe, registerList } from './groups-show.ts'
import { forEachName } from './partial-failure.ts'
import { numberList, type Position, position } from './position.ts'

interface ResetOptions {
  readonly to?: Position
  readonly shift?: bigint
  readonly topic?: string[]
  readonly partition?: number[]
  readonly create?: 'consumer' | 'share'
}

export function register(groups: Command, context: Context): void {
  registerList(groups.command('list').alias('ls'), context)
  registerDescribe(groups.command('describe'), context)

  examples(
    destructive(groups.command('reset')),
    'milena groups reset billing --to beginning --dry-run',
    'milena groups reset billing --to -1h --topic orders',
    'milena groups reset billing --shift 1 --topic orders --partition 2',
    'milena groups reset newcomer --to end --topic orders --create consumer',
  )
    .description('Move the offsets of a group that has no members')
    .argument('<group>')
    .option('--to <position>', 'beginning, end, an offset or a time', position)
    .addOption(new Option('--shift <count>', 'Forward, or back if negative').argParser(shift).conflicts('to'))
    .option('-t, --topic <topic>', 'May be repeated (default: those in which it has offsets)', repeated(String))
    .option('-p, --partition <list>', 'Only these partitions of the topics, such as 0,2', numberList)
    .addOption(new Option('--create <type>', 'Create the group if it does not exist').choices(['consumer', 'share']))
    .action((id: string, options: ResetOptions) => reset(context, id, options))

  examples(
    destructive(groups.command('delete')),
    'milena groups delete billing',
    'milena groups delete billing -t orders',
  )
    .description('Delete groups that have no members, or their offsets in some topics')
    .argument('<groups...>')
    .option('-t, --topic <topic>', 'Delete only the offsets in this topic; may be repeated', repeated(String))
    .action((ids: string[], { topic }: { topic?: string[] }) => remove(context, ids, topic))
}

function shift(text: string): bigint {
  if (!/^[+-]?\d{1,18}$/.test(text)) throw new InvalidArgumentError('Write a number of records, such as 10 or -10.')
  return BigInt(text)
}

const hasMembers = (id: string, count: number) =>
  `group ${id} has ${countOf(count, 'active member')}; stop ${count === 1 ? 'it' : 'them'} first`

async function reset(context: Context, id: string, options: ResetOptions): Promise<void> {
  const { output, isDryRun } = context
  const target: ResetTarget | undefined = options.shift === undefined ? options.to : { to: 'shift', by: options.shift }
  if (target === undefined) throw new UsageError('give --to beginning, end, an offset or a time, or --shift COUNT')
  if (options.partition !== undefined && options.topic === undefined) throw new UsageError('--partition needs --topic')
  const client = await context.kafka()
  const topics = options.topic?.map((topic) => ({ topic, partitions: options.partition }))
  const plan = await planReset(client, id, target, { topics, createAs: options.create })
  if (plan.memberCount > 0 && !isDryRun) throw new CommandFailure(hasMembers(id, plan.memberCount))
  if (!output.isJson) printPlan(output, plan)
  for (const text of surprisesOf(plan, target, options)) output.warn(text)
  await context.confirm(`Move the offsets of ${id}?`)
  if (!isDryRun) await applyReset(client, plan)
  const partitions = plan.partitions.map(({ topic, partition, current, target, end }) => {
    return { topic, partition, from: current, to: target, lag: end - target }
  })
  const done = `Reset group ${id} in ${countOf(partitions.length, 'partition')}.`
  output.result({ id, type: plan.type, partitions, dry_run: isDryRun }, () =>
    output.note(isDryRun ? 'Dry run: nothing was changed.' : done),
  )
  if (plan.memberCount > 0) output.warn(hasMembers(id, plan.memberCount))
}

/** Where the plan differs from what the options say. */
function* surprisesOf(plan: ResetPlan, target: ResetTarget, { topic: topics = [], create }: ResetOptions) {
  const { groupId, partitions } = plan
  if (target.to === 'offset' && partitions.some((one) => one.target !== target.offset)) {
    yield `offset ${target.offset} is outside some partitions, which get their nearest end`
  }
  if (target.to === 'shift' && partitions.some((one) => one.target !== one.current! + target.by)) {
    yield 'the shift leads outside some partitions, which get their nearest end'
  }
  if (target.to === 'time' && target.timestamp > Date.now())
    yield 'the time is in the future; later records are not skipped'
  for (const topic of topics.filter((name) => !partitions.some((one) => one.topic === name))) {
    yield `group ${groupId} has no offsets to shift in ${topic}`
  }
  if (plan.exists && create !== undefined && (create === 'share') !== (plan.type === 'share')) {
    yield `group ${groupId} exists, and stays a ${plan.type} group`
  }
  const mistake = plan.exists ? null : nameMistake(groupId)
  if (mistake !== null) yield `the name of the new group '${groupId}' ${mistake}`
}

function printPlan(output: Output, { partitions }: ResetPlan): void {
  output.table(partitions, [
    ['TOPIC', (row) => row.topic],
    ['PARTITION', (row) => row.partition],
    ['FROM', (row) => row.current, 'right'],
    ['TO', (row) => row.target],
    ['NEW-LAG', (row) => row.end - row.target],
  ])
}

async function remove(context: Context, ids: readonly string[], topics: readonly string[] | undefined): Promise<void> {
  const { output, isDryRun } = context
  const client = await context.kafka()
  // A mistyped name or an active group ends the command before anything is deleted.
  const groups = new Map(await Promise.all(ids.map(async (id) => [id, await describeGroup(client, id)] as const)))
  for (const [id, group] of groups) {
    const memberCount = group.members.length
    if (topics === undefined && memberCount > 0) throw new CommandFailure(hasMembers(id, memberCount))
    const stored = topics === undefined ? [] : await groupOffsets(client, group)
    const missing = topics?.find((topic) => !stored.some((one) => one.topic === topic))
    if (missing !== undefined) throw new CommandFailure(`group ${id} has no offsets in ${missing}`, ExitCode.NOT_FOUND)
  }
  const what = (id: string) =>
    topics === undefined ? `the group ${id}` : `the offsets of ${id} in ${topics.join(', ')}`
  await context.confirm(`Delete ${[...groups.keys()].map(what).join(', ')}?`)
  const deleted = await forEachName(context, ids, async (id) => {
    if (!isDryRun) await (topics ? deleteGroupOffsets(client, groups.get(id)!, topics) : deleteGroup(client, id))
    return id
  })
  output.result({ groups: deleted, topics: topics ?? null, dry_run: isDryRun }, () => {
    for (const id of deleted) output.line(`${isDryRun ? 'Would delete' : 'Deleted'} ${what(id)}.`)
  })
}
