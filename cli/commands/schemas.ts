// milena schemas: the subjects of a schema registry, which may be Milena's or another with Confluent's API.

import { type Command, Option } from 'commander'
import { LEVELS, MODES, type SettingName } from '../../client/registry/subjects.ts'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { ExitCode } from '../failure.ts'
import { destructive, examples, integer, repeated } from '../options.ts'
import {
  choiceOption,
  type DraftOptions,
  openSubjects,
  readDraft,
  subjectName,
  type Version,
  versionName,
  withDraftOptions,
} from './schemas/arguments.ts'
import type { ImportOptions } from './schemas/import.ts'
import { registerReads } from './schemas/show.ts'

interface SchemaOptions extends DraftOptions {
  readonly normalize?: boolean
  readonly against?: Version
  readonly id?: number
  readonly asVersion?: number
}

interface SettingOptions {
  readonly set?: string
  readonly unset?: boolean
  readonly force?: boolean
}

export function register(schemas: Command, context: Context): void {
  registerReads(schemas, context)

  examples(
    withSchemaFile(schemas.command('register')),
    'milena schemas register orders-value order.avsc',
    'milena schemas register orders-value order.proto --reference money.proto=money:2',
  )
    .description('Add a version to a subject, and create the subject if it is new')
    .option('--id <id>', 'In the mode IMPORT: the id that the schema gets', integer(1))
    .option('--as-version <number>', 'In the mode IMPORT: the version that it gets', integer(1))
    .action((subject: string, file: string, options: SchemaOptions) => add(context, subject, file, options))

  examples(withSchemaFile(schemas.command('check')), 'milena schemas check orders-value order.avsc')
    .description('Check whether a schema is compatible with a subject; the exit code is 1 if it is not')
    .option('--against <version>', 'Only this version, instead of those that the level demands', versionName)
    .action((subject: string, file: string, options: SchemaOptions) => check(context, subject, file, options))

  examples(destructive(schemas.command('delete')), 'milena schemas delete orders-value 3')
    .description('Delete a subject or one version; records that were written with it can still be read')
    .argument('<subject>', '', subjectName)
    .argument('[version]', 'The default is all', versionName)
    .option('--permanent', 'Remove the schemas too, so that their records can no longer be decoded')
    .action((subject: string, version: Version | undefined, options: { permanent?: boolean }) =>
      remove(context, subject, version, options.permanent === true),
    )

  examples(
    withSetting(schemas.command('config'), '--set <level>', Object.keys(LEVELS)),
    'milena schemas config orders-value --set FULL',
  )
    .description('Show or change the compatibility level')
    .action((subject: string | undefined, options: SettingOptions) => setting(context, 'config', subject, options))

  examples(withSetting(schemas.command('mode'), '--set <mode>', MODES), 'milena schemas mode --set READONLY')
    .description('Show or change the mode')
    .option('--force', 'Set IMPORT although there are schemas already')
    .action((subject: string | undefined, options: SettingOptions) => setting(context, 'mode', subject, options))

  examples(
    destructive(schemas.command('import')),
    'milena schemas import https://registry.example.com --source-config source.properties --dry-run',
  )
    .description("Copy another registry into Milena's with the same ids; run it again to continue or to catch up")
    .argument('<url>', 'The registry to read')
    .option('--source-config <file>', "A client's properties, with the login at the source")
    .option('--source-ca <file>', 'PEM file of the authorities to trust for the source')
    .option('--exclude <subject>', 'Leave out this subject; may be repeated', repeated(String))
    .option('--no-settings', 'Leave out configs and modes')
    .action(async (url: string, options: ImportOptions) =>
      (await import('./schemas/import.ts')).importRegistry(context, url, options),
    )
}

function withSchemaFile(command: Command): Command {
  return withDraftOptions(command)
    .argument('<subject>', '', subjectName)
    .argument('<file>', 'The schema; - is the standard input')
    .option('--normalize', 'Normalize the schema first')
}

function withSetting(command: Command, flags: string, choices: readonly string[]): Command {
  return command
    .argument('[subject]', 'The default is the whole registry', subjectName)
    .addOption(choiceOption(flags, 'The new value', choices))
    .addOption(new Option('--unset', 'Return to the default').conflicts('set'))
}

async function add(context: Context, subject: string, file: string, options: SchemaOptions): Promise<void> {
  if (options.asVersion !== undefined && options.id === undefined) throw new UsageError('--as-version needs --id')
  const subjects = await openSubjects(context)
  const draft = { ...(await readDraft(subjects, subject, file, options)), id: options.id, version: options.asVersion }
  const { id, version, isNew } = await subjects.register(subject, draft, options.normalize)
  context.output.result(
    { subject, version, id, created: isNew },
    `${isNew ? 'Registered' : 'The schema is already'} version ${version} of ${subject}, with the id ${id}.`,
  )
}

async function check(context: Context, subject: string, file: string, options: SchemaOptions): Promise<void> {
  const { output } = context
  const subjects = await openSubjects(context)
  const draft = await readDraft(subjects, subject, file, options)
  const { isCompatible, problems } = await subjects.check(subject, draft, options)
  // A misspelled subject would otherwise pass in silence.
  if ((await subjects.find(subject, 'latest')) === null) output.warn(`${subject} has no version to compare with`)
  output.result({ subject, compatible: isCompatible, problems }, () => {
    output.line(`The schema is ${isCompatible ? '' : 'not '}compatible with ${subject}.`)
    for (const problem of problems) output.line(`  ${problem}`)
  })
  if (!isCompatible) context.exitCode = ExitCode.FAILED
}

async function remove(context: Context, subject: string, given: Version | undefined, permanent: boolean) {
  const { output, isDryRun } = context
  const subjects = await openSubjects(context)
  // The number is fixed before the question, so that a version which is added meanwhile does not take its place.
  const one = given && (await subjects.version(subject, given, permanent && given !== 'latest')).version
  const planned = one === undefined ? await subjects.versions(subject, permanent) : [one]
  const named = (versions: readonly number[]) =>
    `version${versions.length === 1 ? '' : 's'} ${versions.join(', ')} of ${subject}${permanent ? ' permanently' : ''}`
  await context.confirm(`Delete ${named(planned)}?`)
  const versions = isDryRun ? planned : await subjects.delete(subject, one ?? null, permanent)
  const done = isDryRun ? 'Would delete' : 'Deleted'
  output.result({ subject, versions, permanent, dry_run: isDryRun }, `${done} ${named(versions)}.`)
}

async function setting(context: Context, name: SettingName, given: string | undefined, options: SettingOptions) {
  const subject = given ?? null
  const subjects = await openSubjects(context)
  if (options.set || options.unset) await subjects.changeSetting(name, subject, options.set ?? null, options.force)
  const { value, isInherited } = await subjects.setting(name, subject)
  const [member, noun] = name === 'config' ? ['compatibility', 'compatibility level'] : ['mode', 'mode']
  context.output.result(
    { subject, [member]: value, inherited: isInherited },
    `The ${noun} of ${subject ?? 'the registry'} is ${value}${isInherited ? ", which is the registry's" : ''}.`,
  )
}
