// milena configs: the configs of topics, brokers, the cluster, groups and client metrics subscriptions.

import type { Command } from 'commander'
import { nameMistake } from '../../client/admin/acl-mistakes.ts'
import {
  alterConfigs,
  type ConfigChanges,
  type ConfigResource,
  deletesSooner,
  describeConfigs,
  subjectOf,
} from '../../client/admin/configs.ts'
import { nullIfUnsupported } from '../../client/errors.ts'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { examples, integer, keyValue, once, repeated } from '../options.ts'
import { snakeCase } from '../output/json.ts'
import { noteBackupOfAll, noteBackups } from './backups/saved-records.ts'
import {
  applyChanges,
  changesOf,
  describeChanges,
  previewChanges,
  printChanges,
  printConfigs,
} from './config-changes.ts'
import { explainController, openController } from './config-controllers.ts'
import { withDryRun } from './dry-run.ts'
import { warnOfHeldLimits } from './held-effects.ts'

interface ResourceOptions {
  readonly topic?: string
  readonly broker?: number
  readonly cluster?: boolean
  readonly group?: string
  readonly clientMetrics?: string
  readonly logger?: number
  readonly bootstrapController?: string
}

export function register(configs: Command, context: Context): void {
  examples(
    withResource(configs.command('describe').aliases(['list', 'get'])),
    'milena configs describe --topic orders',
    'milena configs describe --broker 1 log.retention.hours num.partitions',
    'milena configs describe --topic orders --changed',
  )
    .description('Show configs with their source and default')
    .argument('[names...]', 'Only these configs')
    .option('--changed', 'Only those that do not have their built-in default')
    .action((names: string[], options: ResourceOptions & { changed?: boolean }) => describe(context, names, options))

  examples(
    withChangeOptions(configs.command('set').alias('alter')),
    'milena configs set --topic orders retention.ms=86400000 cleanup.policy=compact,delete',
    'milena configs set --cluster min.insync.replicas=2 --dry-run',
    'milena configs set --group workers share.auto.offset.reset=earliest',
  )
    .description('Change configs, and leave the others as they are')
    .argument('<name=value...>', 'The new values', repeated(keyValue))
    .action((pairs: [string, string][], options: ResourceOptions) => change(context, options, changesOf(pairs)))

  examples(
    withChangeOptions(configs.command('unset').alias('delete')),
    'milena configs unset --topic orders retention.ms',
  )
    .description('Return configs to their defaults')
    .argument('<names...>')
    .action((names: string[], options: ResourceOptions) => change(context, options, changesOf([], names)))
}

function withResource(command: Command): Command {
  return command
    .option('--topic <topic>', 'Of a topic', once(String))
    .option('--broker <id>', 'Of one broker or controller', once(integer(0)))
    .option('--cluster', 'The defaults of all brokers')
    .option('--group <group>', 'Of a group', once(String))
    .option('--client-metrics <name>', 'Of a client metrics subscription', once(String))
    .option('--logger <id>', "The levels of one node's loggers", once(integer(0)))
    .option('--bootstrap-controller <host:port>', "A controller's listener, for a controller or a stopped broker")
}

const withChangeOptions = (command: Command): Command => withDryRun(withResource(command))

function resourceOf(options: ResourceOptions): ConfigResource {
  const named = [
    ['topic', options.topic],
    ['broker', options.broker],
    ['broker', options.cluster ? '' : undefined],
    ['group', options.group],
    ['client-metrics', options.clientMetrics],
    ['broker-logger', options.logger],
  ] as const
  const [resource, ...others] = named.flatMap(([type, name]) => (name === undefined ? [] : { type, name: `${name}` }))
  if (resource !== undefined && others.length === 0) return resource
  throw new UsageError('give one of --topic, --broker, --cluster, --group, --client-metrics and --logger')
}

async function describe(context: Context, names: string[], options: ResourceOptions & { changed?: boolean }) {
  const { output } = context
  const resource = resourceOf(options)
  const { bootstrapController } = options
  const isAtController = bootstrapController !== undefined
  const client = await (isAtController ? openController(context, bootstrapController, resource, true) : context.kafka())
  const found = await describeConfigs(client, resource, {
    keys: names.length === 0 ? undefined : names,
    includeDocumentation: output.isJson,
    isAtController,
  }).catch((error: unknown) => explainController(client, resource, error))
  const missing = names.filter((name) => !found.some((entry) => entry.name === name))
  if (missing.length > 0) {
    throw new CommandFailure(`${subjectOf(resource)} has no config ${missing.join(', ')}`, ExitCode.NOT_FOUND)
  }
  const entries = found.filter(({ source }) => !options.changed || source !== 'default')
  output.result(snakeCase(entries), () => printConfigs(output, entries, `No config is set on ${subjectOf(resource)}.`))
}

async function change(context: Context, options: ResourceOptions, wanted: ConfigChanges): Promise<void> {
  const { output, isDryRun } = context
  const resource = resourceOf(options)
  const changes = await (options.bootstrapController === undefined
    ? changeAtBroker(context, resource, wanted)
    : changeAtController(context, options.bootstrapController, resource, wanted))
  output.result({ ...resource, changes, dry_run: isDryRun }, () => {
    printChanges(output, changes)
    output.note(isDryRun ? 'Dry run: nothing was changed.' : `Changed ${subjectOf(resource)}.`)
  })
}

async function changeAtBroker(context: Context, resource: ConfigResource, wanted: ConfigChanges) {
  const { output, isDryRun } = context
  const client = await context.kafka()
  const changes = await previewChanges(client, resource, wanted).catch((error: unknown) =>
    explainController(client, resource, error),
  )
  // A group need not exist yet, so the broker accepts any name.
  const mistake = resource.type === 'group' ? nameMistake(resource.name) : null
  if (mistake !== null) output.warn(`the group '${resource.name}' ${mistake}`)
  if (changes.some(deletesSooner)) {
    await (resource.type === 'topic' ? noteBackups(context, [{ topic: resource.name }]) : noteBackupOfAll(context))
  }
  if (!isDryRun) await applyChanges(client, resource, wanted)
  if (!isDryRun && resource.type === 'broker') await warnOfUnknown(context, resource, wanted)
  await warnOfHeldLimits(context, resource, wanted)
  return changes
}

/** The node may be stopped, and only it describes its own configs, so the old values stay unknown. */
async function changeAtController(
  context: Context,
  bootstrap: string,
  resource: ConfigResource,
  wanted: ConfigChanges,
) {
  const client = await openController(context, bootstrap, resource, resource.type === 'broker-logger')
  await alterConfigs(client, resource, wanted, { validateOnly: context.isDryRun, isAtController: true })
  return describeChanges(wanted, new Map())
}

/** A broker stores any name, because a plug-in might read it, so a typing error would otherwise pass unnoticed. */
async function warnOfUnknown(context: Context, resource: ConfigResource, wanted: ConfigChanges): Promise<void> {
  const options = { keys: Object.keys(wanted), needsTypes: true }
  const entries = (await describeConfigs(await context.kafka(), resource, options).catch(nullIfUnsupported)) ?? []
  for (const { name } of entries.filter(({ type, isOverride }) => type === 'unknown' && isOverride)) {
    context.output.warn(`${name} is stored, but the broker does not know a config of that name`)
  }
}
