// milena mirrors: defines and changes mirrors. mirrors/show.ts prints them, and mirrors/promote.ts ends them.

import { type Command, Option } from 'commander'
import { callMirrors } from '../../client/admin/mirrors.ts'
import { hasCode } from '../../client/errors.ts'
import { MIRROR_ERROR_CODES } from '../../protocol/messages/cluster/mirror-calls.ts'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { destructive, duration, examples, integer, keyValue, repeated } from '../options.ts'
import { snakeCase } from '../output/json.ts'
import { byteRate } from './byte-rate.ts'
import { changesOf } from './config-changes.ts'
import { type PromoteOptions, promote, remove, type WaitOptions } from './mirrors/promote.ts'
import { printCheck, printList, printStatus } from './mirrors/show.ts'
import { showOrWatch, type WatchOptions, watchable } from './watch.ts'

interface SettingOptions {
  readonly source?: string[]
  readonly sourceConfig?: string
  readonly topics?: string[]
  readonly exclude?: string[]
  readonly groups?: string[]
  readonly acls?: boolean
  readonly aclPatterns?: boolean
  readonly quotas?: boolean
  readonly throttle?: number | 'none'
  readonly replicationFactor?: number
  readonly config?: [string, string][]
}

const SOURCE = '--source old:9092 --source-config client.properties'
const GROUPS = 'Also copy these groups, which the source does not list; with commas'
const TIMEOUT = [
  '--timeout <duration>',
  'When to give up and exit with 1; an outage of up to 2 minutes is waited out (default: 1h)',
  duration,
] as const

const list = (text: string, earlier: string[] = []) => [...earlier, ...text.split(',').map((word) => word.trim())]
const rateOrNone = (text: string) => (text === 'none' ? text : byteRate(text))

function withSettings(command: Command, needsSource: boolean): Command {
  const source = new Option('--source <addresses>', "The source's HOST:PORT, as the brokers reach it; with commas")
  return command
    .addOption(source.argParser(list).makeOptionMandatory(needsSource))
    .option('--source-config <file>', "A Kafka client's properties, with the login at the source")
    .option('--topics <names>', 'Only these topics, with commas; * stands for any text', list)
    .option('--exclude <names>', 'Leave out these topics, in the same form', list)
    .option('--groups <ids>', GROUPS, list)
    .option('--acls', 'Also copy ACLs, for the mirrored topics and their groups')
    .option('--acl-patterns', 'Also copy ACLs, and keep their prefixes and wildcards; for a mirror of all topics')
    .option('--quotas', 'Also copy client quotas; for a mirror of all topics')
    .option('--throttle <rate>', 'Bytes per second for the whole mirror, such as 50MB, or none', rateOrNone)
    .option('--replication-factor <count>', 'For the topics that the mirror creates', integer(1, 2 ** 15 - 1))
    .option(
      '-c, --config <name=value>',
      "A topic config that replaces the source's; may be repeated",
      repeated(keyValue),
    )
}

export function register(mirrors: Command, context: Context): void {
  const { output } = context
  const named = (verb: string, ...lines: string[]) =>
    examples(mirrors.command(verb), ...lines.map((line) => `milena mirrors ${verb} ${line}`)).argument('<name>')

  withSettings(examples(mirrors.command('check'), `milena mirrors check ${SOURCE}`), true)
    .description('Say what a mirror would copy, and exit with 1 if something would not move')
    .action(async (options: SettingOptions) => {
      const check = await callMirrors(await context.kafka(), 'check', await requestOf(context, options)).catch(explain)
      output.result(snakeCase(check), () => printCheck(output, 'A mirror would copy', check))
      if (check.findings.some(({ level }) => level === 'error')) context.exitCode = ExitCode.FAILED
    })

  withSettings(named('create', `move ${SOURCE}`, "shop --source old:9092 --topics 'shop.*' --throttle 50MB"), true)
    .description("Begin to copy another cluster's topics and groups")
    .action(async (name: string, options: SettingOptions) => {
      const request = { name, ...(await requestOf(context, options)) }
      const check = await callMirrors(await context.kafka(), 'create', request).catch(explain)
      output.result(snakeCase({ name, ...check }), () => printCheck(output, `Created ${name}, which copies`, check))
    })

  examples(mirrors.command('list').alias('ls'), 'milena mirrors list')
    .description('List the mirrors')
    .action(async () => printList(output, await callMirrors(await context.kafka(), 'list')))

  watchable(named('describe', 'move --watch'))
    .description('Show the progress, the lag and the problems of a mirror')
    .option('--partitions', 'Show the offsets of every partition')
    .action((name: string, options: WatchOptions & { partitions?: boolean }) =>
      showOrWatch(context, options, async () => {
        const status = await callMirrors(await context.kafka(), 'describe', { name })
        return () => printStatus(output, status, options.partitions === true)
      }),
    )

  named('promote', 'move', 'move --topics orders,payments', 'standby --force')
    .description('Wait until everything has arrived, and then let the topics take writes')
    .option('--topics <names>', 'Only these topics, with commas; * stands for any text', list)
    .addOption(new Option('--groups <ids>', GROUPS).argParser(list).conflicts('force'))
    .option('--accept-topics <names>', 'Go on although these copies may be wrong; in the form of --topics', list)
    .option('--accept-groups <ids>', 'Go on although these groups may repeat or skip records; in the same form', list)
    .option('--force', 'Do not wait for the source, and abort the transactions that are open')
    .addOption(
      new Option('--cancel', 'Withdraw the promotions that still wait').conflicts([
        'topics',
        'force',
        'groups',
        'acceptTopics',
        'acceptGroups',
      ]),
    )
    .option(...TIMEOUT)
    .action((name: string, options: PromoteOptions) => promote(context, name, options))

  for (const verb of ['pause', 'resume'] as const) {
    const isPaused = verb === 'pause'
    named(verb, 'move')
      .description(isPaused ? 'Stop copying until the mirror is resumed or promoted' : 'Go on copying')
      .action(async (name: string) => {
        await callMirrors(await context.kafka(), verb, { name })
        output.result({ name, is_paused: isPaused }, `${isPaused ? 'Paused' : 'Resumed'} ${name}.`)
      })
  }

  withSettings(named('alter', 'move --throttle none', 'move --source-config renewed.properties'), false)
    .description('Replace the given settings of a mirror; --source also replaces its login')
    .option('--no-acls', 'Stop copying ACLs')
    .option('--no-acl-patterns', 'Limit the copied ACLs to the mirrored topics and their groups again')
    .option('--no-quotas', 'Stop copying quotas')
    .action(async (name: string, options: SettingOptions) => {
      const { settings, login } = await requestOf(context, options)
      if (login === undefined && Object.keys(settings).length === 0) throw new UsageError('give a setting to change')
      await callMirrors(await context.kafka(), 'update', { name, settings, login }).catch(explain)
      output.result({ name }, `Changed ${name}.`)
    })

  destructive(named('delete', 'move'))
    .description('Delete a mirror and keep its topics; those that it still copies are promoted by force')
    .option(...TIMEOUT)
    .action((name: string, options: WaitOptions) => remove(context, name, options))
}

/** A broker's failure to reach the source reads like this command's failure to reach the broker. */
function explain(error: unknown): never {
  if (!hasCode(error, MIRROR_ERROR_CODES.unavailable) || error.kind !== 'response') throw error
  const hint = "To test the source, run on a broker's machine: milena doctor --bootstrap SOURCE --command-config FILE"
  throw new CommandFailure(`the cluster reports: ${error.message}`, ExitCode.FAILED, hint)
}

async function requestOf(context: Context, options: SettingOptions) {
  const { source, sourceConfig, topics, exclude, groups, quotas, throttle, replicationFactor, config } = options
  const { aclPatterns, acls = aclPatterns || undefined } = options
  changesOf(config)
  const settings = {
    ...(source && { source }),
    ...(topics && { topics }),
    ...(exclude && { exclude: exclude.filter((name) => name !== '') }),
    ...(groups && { groups: groups.filter((id) => id !== '') }),
    ...(acls !== undefined && { copiesAcls: acls }),
    ...(aclPatterns !== undefined && { copiesAclPatterns: aclPatterns }),
    ...(quotas !== undefined && { copiesQuotas: quotas }),
    ...(throttle !== undefined && { throttle: throttle === 'none' ? null : throttle }),
    ...(replicationFactor !== undefined && { replicationFactor }),
    ...(config && { configs: Object.fromEntries(config) }),
  }
  if (source === undefined && sourceConfig === undefined) return { settings, login: undefined }
  const { storedLoginOf } = await import('../connection/stored-login.ts')
  return { settings, login: await storedLoginOf(await context.host(), sourceConfig, context.surroundings) }
}
