// milena apply: makes the topics, queues, users, ACLs and access keys that a file declares.

import type { Command } from 'commander'
import { ClientError } from '../../client/errors.ts'
import { compare } from '../../service/api/declared/compare.ts'
import { readResourceFile } from '../../service/api/declared/file.ts'
import { ResourceFileError } from '../../service/api/declared/mistakes.ts'
import { type Change, describeChange, type RestApi, type Target } from '../../service/api/declared/plan.ts'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { kafkaFailure } from '../kafka-failure.ts'
import { examples, once } from '../options.ts'
import { escapeControls } from '../output/escape.ts'
import { countOf } from '../output/units.ts'
import { restClient } from '../rest/rest-client.ts'
import { readSmallFile, readSmallInput } from '../text-file.ts'
import { withDryRun } from './dry-run.ts'

const STDIN = '<stdin>'

interface ApplyOptions {
  readonly file?: string
  readonly allowDataLoss?: boolean
  readonly setPasswords?: boolean
}

export function register(command: Command, context: Context): void {
  examples(withDryRun(command), 'milena apply resources.yaml --dry-run', 'milena apply resources.yaml')
    .description('Create and change the resources that a YAML file declares. Nothing is deleted')
    .argument('[file]', 'The file, or - for standard input')
    .option('-f, --file <file>', 'The same as the argument', once(String))
    .option('--allow-data-loss', 'Also make changes after which records are deleted sooner')
    .option('--set-passwords', 'Also set the passwords of users that exist')
    .action((argument: string | undefined, options: ApplyOptions) => {
      const [path, second] = [argument, options.file].filter((one) => one !== undefined)
      if (path === undefined || second !== undefined) throw new UsageError('give one file, or - for standard input')
      return apply(context, path === '-' ? STDIN : path, options)
    })
}

async function apply(context: Context, path: string, options: ApplyOptions): Promise<void> {
  const { output, isDryRun } = context
  const made: Change[] = []
  try {
    const input = path === STDIN ? await readSmallInput() : readSmallFile(path)
    const readFile = (name: string) => (name === path ? input : readSmallFile(name))
    const file = readResourceFile(path, { environment: process.env, readFile })
    const plan = await compare(file, targetOf(context), { setsPasswords: options.setPasswords === true })
    for (const change of plan.changes.filter(({ losesRecords }) => losesRecords && !options.allowDataLoss)) {
      plan.mistakes.add(change.path, `${describeChange(change)} would lose records; --allow-data-loss allows it`)
    }
    plan.mistakes.throwIfAny()
    for (const note of plan.notes) output.warn(note)
    for (const change of plan.changes) {
      if (!isDryRun) await plan.make(change)
      plan.mistakes.throwIfAny()
      made.push(change)
      if (!output.isJson) output.line(describeChange(change))
    }
    const changes = made.map(({ action, type, name, differences, losesRecords = false, path: place }) => {
      return { action, type, name, differences, loses_records: losesRecords, line: file.lineOf(place) }
    })
    const summary = `${isDryRun ? 'Would make' : 'Made'} ${countOf(made.length, 'change')}.`
    output.result({ changes, notes: plan.notes, dry_run: isDryRun }, () =>
      output.note(made.length === 0 ? 'There is nothing to change.' : summary),
    )
  } catch (error) {
    if (!(error instanceof ResourceFileError)) throw error
    for (const line of error.lines) output.note(escapeControls(line))
    const outcome = made.length === 0 ? 'nothing was changed' : `stopped after ${countOf(made.length, 'change')}`
    throw new CommandFailure(outcome, exitCodeOf(error.mistakes[0]?.cause))
  }
}

function exitCodeOf(cause: Error | undefined): ExitCode {
  if (cause instanceof ClientError) return kafkaFailure(cause).exitCode
  return cause instanceof CommandFailure ? cause.exitCode : ExitCode.USAGE
}

function targetOf(context: Context): Target {
  const open = async (): Promise<RestApi> => {
    const client = await restClient(context)
    return {
      projectId: (await client.projectPath()).split('/').at(-1)!,
      call: (method, path, body) => client.call(method, path, { ...(body && { body }) }),
    }
  }
  let rest: Promise<RestApi> | undefined
  return { kafka: () => context.kafka(), rest: () => (rest ??= open()) }
}
