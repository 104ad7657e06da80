// milena users: the users that log in to Kafka listeners by SCRAM. A password is never an argument.

import { type Command, InvalidArgumentError } from 'commander'
import { userNameMistake } from '../../client/admin/acl-mistakes.ts'
import {
  deleteScramUser,
  listScramUsers,
  SCRAM_MECHANISMS,
  type ScramMechanism,
  setScramPassword,
} from '../../client/admin/scram.ts'
import { MAX_ITERATIONS, MIN_ITERATIONS } from '../../client/connection/sasl/scram-keys.ts'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { type PasswordSource, readPassword, refusePasswordArgument, withPasswordSource } from '../input/password.ts'
import { destructive, examples, integer } from '../options.ts'
import { forEachName } from './partial-failure.ts'
import { registerLinks } from './user-links.ts'

interface PasswordOptions extends PasswordSource {
  readonly mechanism?: ScramMechanism
  readonly iterations?: number
}

export function register(users: Command, context: Context): void {
  examples(users.command('list').alias('ls'), 'milena users list')
    .description('List the users with SCRAM credentials')
    .action(() => list(context))

  examples(
    withPassword(users.command('create').alias('add')),
    'milena users create ada',
    'milena users create ada --password-file ada.txt --mechanism SCRAM-SHA-512',
  )
    .description('Create a user. The password is asked for, or read from the standard input or a file')
    .action((name: string, options: PasswordOptions) => setPassword(context, name, options, { isNew: true }))

  examples(withPassword(users.command('passwd').alias('update')), 'milena users passwd ada < new-password.txt')
    .description("Change a user's password")
    .action((name: string, options: PasswordOptions) => setPassword(context, name, options, { isNew: false }))

  examples(destructive(users.command('delete')), 'milena users delete ada')
    .description('Delete the credentials of users. Their ACLs stay')
    .argument('<names...>')
    .action((names: string[]) => remove(context, names))

  registerLinks(users, context)
}

function withPassword(command: Command): Command {
  return withPasswordSource(command)
    .argument('<name>')
    .option('--mechanism <name>', `${SCRAM_MECHANISMS.join(' or ')} (default: both, or those the user has)`, mechanism)
    .option('--iterations <count>', `Of the hash (default: ${MIN_ITERATIONS})`, integer(MIN_ITERATIONS, MAX_ITERATIONS))
}

function mechanism(text: string): ScramMechanism {
  const found = SCRAM_MECHANISMS.find((name) => name === text.toUpperCase())
  if (found === undefined) throw new InvalidArgumentError(`Write ${SCRAM_MECHANISMS.join(' or ')}.`)
  return found
}

async function list(context: Context): Promise<void> {
  const { output } = context
  const users = await listScramUsers(await context.kafka())
  output.result(users, () =>
    output.table(
      users,
      [
        ['NAME', (user) => user.name],
        ['MECHANISMS', (user) => user.credentials.map((one) => one.mechanism)],
        ['ITERATIONS', (user) => user.credentials.map((one) => one.iterations)],
      ],
      'There are no SCRAM users. Create one with: milena users create NAME',
    ),
  )
}

const notFound = (name: string) => new CommandFailure(`user ${name} does not exist`, ExitCode.NOT_FOUND)

async function setPassword(context: Context, name: string, options: PasswordOptions, { isNew }: { isNew: boolean }) {
  const { output } = context
  refusePasswordArgument(options)
  if (name === '') throw new UsageError("a user's name must not be empty")
  const client = await context.kafka()
  const [user] = await listScramUsers(client, [name])
  if (isNew && user) throw new CommandFailure(`user ${name} exists; milena users passwd changes the password`)
  if (!isNew && !user) throw notFound(name)
  const existing = user?.credentials.map((one) => one.mechanism)
  const mechanisms = options.mechanism ? [options.mechanism] : (existing ?? SCRAM_MECHANISMS)
  const iterations = options.iterations ?? Math.max(MIN_ITERATIONS, ...(user?.credentials ?? []).map(iterationsOf))
  await setScramPassword(client, name, await readPassword(name, options), { mechanisms, iterations })
  const done = isNew ? 'Created the user' : 'Changed the password of'
  output.result({ name, mechanisms, iterations }, `${done} ${name} for ${mechanisms.join(' and ')}.`)
  const mistake = isNew ? userNameMistake(name) : null
  if (mistake !== null) output.warn(`the name '${name}' ${mistake}`)
  const untouched = existing?.find((one) => !mechanisms.includes(one))
  if (untouched !== undefined) output.warn(`the old password still works with ${untouched}`)
}

const iterationsOf = ({ iterations }: { readonly iterations: number }) => iterations

async function remove(context: Context, names: readonly string[]): Promise<void> {
  const { output, isDryRun } = context
  const client = await context.kafka()
  const users = await listScramUsers(client, names)
  const missing = names.find((name) => !users.some((user) => user.name === name))
  if (missing !== undefined) throw notFound(missing)
  await context.confirm(`Delete the credentials of ${names.join(', ')}?`)
  const deleted = await forEachName(context, names, async (name) => {
    if (!isDryRun) await deleteScramUser(client, name)
    return name
  })
  output.result({ users: deleted, dry_run: isDryRun }, () => {
    for (const name of deleted) output.line(`${isDryRun ? 'Would delete' : 'Deleted'} the user ${name}.`)
  })
}
