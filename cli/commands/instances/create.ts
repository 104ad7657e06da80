// milena instances create

import { type Command, InvalidArgumentError, Option } from 'commander'
import type { CreatedInstance } from '../../../service/api/dms/instances/create.ts'
import type { KeyView } from '../../../service/api/kms/key-routes.ts'
import { UsageError } from '../../arguments.ts'
import type { Context } from '../../context.ts'
import { CommandFailure, ExitCode } from '../../failure.ts'
import { type PasswordSource, readPassword, refusePasswordArgument, withPasswordSource } from '../../input/password.ts'
import { examples, integer, repeated } from '../../options.ts'
import { type RestClient, restClient } from '../../rest/rest-client.ts'
import { awaitRunning, instanceNamed, type WaitOptions, withWaiting } from './api.ts'
import { checkNewProfile, saveProfile } from './profile.ts'
import { connectionFields } from './show.ts'

const RETENTION_POLICIES = { reject: 'produce_reject', delete: 'time_base' } as const

interface CreateOptions extends WaitOptions, PasswordSource {
  readonly description?: string
  readonly bandwidth?: number
  readonly storage?: number
  readonly partitions?: number
  readonly brokers?: number
  readonly zone?: string[]
  readonly whenFull?: keyof typeof RETENTION_POLICIES
  readonly autoCreateTopics?: boolean
  readonly encrypt?: boolean
  readonly key?: string
  readonly user?: string
  readonly tls: boolean
  readonly open?: boolean
  readonly saveProfile?: string | true
}

export function registerCreate(instances: Command, context: Context): void {
  const create = instances
    .command('create')
    .description('Create an instance, wait until it runs, and print how to connect')
    .argument('<name>')
    .option('--description <text>', 'What the instance is for')
    .option('--bandwidth <MiB>', 'Per second, in each direction (default: 100)', sizeIn('M', 'MiB per second'))
    .option('--storage <GiB>', "For all replicas (default: the product's, from 600)", sizeIn('G', 'GiB'))
    .option('--partitions <count>', "Of all topics (default: the product's, from 300)", integer(1))
    .option('--brokers <count>', 'At most one on each node (default: 3)', integer(1))
    .option('--zone <zone>', 'Where brokers may run; may be repeated (default: all)', repeated(String))
    .addOption(
      new Option('--when-full <policy>', 'Reject producers (default), or delete the oldest records').choices(
        Object.keys(RETENTION_POLICIES),
      ),
    )
    .option('--auto-create-topics', 'Create a topic when a client first uses it')
    .option('--encrypt', "Encrypt the records on disk, under the project's default key")
    .option('--key <key>', 'Encrypt them under this key of the project instead, given by its alias or id')
    .option('--user <name>', 'The first user, whose password is typed or piped in')
    .option('--no-tls', 'With --user: SASL without TLS, unless the node requires TLS')
    .addOption(new Option('--open', 'No logins and no TLS, unless the node requires them').conflicts('user'))
    .addOption(new Option('--save-profile [name]', "Save a profile for it (default: the instance's name)"))
    .option('--dry-run', 'Show the order, and create nothing')
  examples(
    withWaiting(withPasswordSource(create)),
    'milena instances create scratch --open --auto-create-topics --save-profile',
    'milena instances create shop --user root --password-file root.txt --bandwidth 20 --storage 50 --save-profile',
  ).action((name: string, options: CreateOptions) => run(context, name, options))
}

/** Takes `20`, `20M`, `20MB` and `20MiB` alike, as the API's MB and GB are powers of two. */
function sizeIn(prefix: 'M' | 'G', unit: string): (text: string) => number {
  return (text) => {
    const [, count] = new RegExp(`^([1-9]\\d{0,5}) ?(?:${prefix}(?:i?B)?)?$`, 'i').exec(text) ?? []
    if (count === undefined) throw new InvalidArgumentError(`Write a whole number of ${unit}, such as 20.`)
    return Number(count)
  }
}

function checkOptions(name: string, options: CreateOptions): void {
  refusePasswordArgument(options)
  if (!/^[A-Za-z][\w-]{3,63}$/.test(name)) {
    throw new UsageError("an instance's name has 4 to 64 letters, digits, _ and -, and begins with a letter")
  }
  if (options.user === undefined && ((options.password ?? options.passwordFile) !== undefined || !options.tls)) {
    throw new UsageError('a password and --no-tls need --user')
  }
  if (options.user === undefined && !options.open) {
    throw new UsageError('give --user NAME for the first login, or --open to admit whoever reaches the port')
  }
  if (options.user === '') throw new UsageError("a user's name must not be empty")
  if (options.saveProfile !== undefined && !options.wait) {
    throw new UsageError('--save-profile has to wait for the address; leave out --no-wait')
  }
}

const orderOf = (name: string, options: CreateOptions, keyId: string | undefined) => ({
  name,
  description: options.description,
  specification: options.bandwidth && `${options.bandwidth}MB`,
  storage_space: options.storage,
  partition_num: options.partitions,
  broker_num: options.brokers,
  available_zones: options.zone,
  retention_policy: options.whenFull && RETENTION_POLICIES[options.whenFull],
  enable_auto_topic: options.autoCreateTopics,
  disk_encrypted_enable: keyId === undefined ? options.encrypt : true,
  disk_encrypted_key: keyId,
  ssl_enable: options.open ? false : undefined,
  access_user: options.user,
  kafka_security_protocol: options.user && (options.tls ? 'SASL_SSL' : 'SASL_PLAINTEXT'),
})

async function keyIdOf(rest: RestClient, aliasOrId: string): Promise<string> {
  const path = `${(await rest.projectPath()).replace('/v2/', '/v1.0/')}/kms/list-keys`
  const { key_details: keys } = await rest.call<{ key_details: KeyView[] }>('POST', path, { body: {} })
  const key = keys.find(({ key_id: id }) => id === aliasOrId) ?? keys.find(({ key_alias }) => key_alias === aliasOrId)
  if (key !== undefined) return key.key_id
  const hint = keys.length === 0 ? 'The project has no keys.' : `It has: ${keys.map((one) => one.key_alias).join(', ')}`
  throw new CommandFailure(`the project has no key '${aliasOrId}'`, ExitCode.NOT_FOUND, hint)
}

async function run(context: Context, name: string, options: CreateOptions): Promise<void> {
  const { output } = context
  checkOptions(name, options)
  const profile = options.saveProfile === true ? name : options.saveProfile
  const rest = await restClient(context)
  if ((await instanceNamed(rest, name)) !== undefined) throw new CommandFailure(`the instance ${name} exists`)
  if (profile !== undefined) await checkNewProfile(context, profile)
  const order = orderOf(name, options, options.key === undefined ? undefined : await keyIdOf(rest, options.key))
  if (context.isDryRun) {
    const given = Object.entries(order).filter(([, value]) => value !== undefined)
    return output.result({ ...Object.fromEntries(given), dry_run: true }, () => {
      output.line(`Would create the instance ${name} from this order, whose values the service has not checked:`)
      output.fields(given)
    })
  }

  const { user } = options
  const login = user === undefined ? null : { user, password: await readPassword(user, options) }
  const body = { ...order, password: login?.password }
  const created = await rest.call<CreatedInstance>('POST', `${await rest.projectPath()}/instances`, { body })
  for (const warning of created.warnings ?? []) output.warn(warning)
  if (!options.wait) return output.result({ ...created, name }, `The instance ${name} is being created.`)

  const path = `${await rest.projectPath()}/instances/${created.instance_id}`
  const instance = await awaitRunning(context, { rest, path }, options)
  const saved = profile === undefined ? null : await saveProfile(context, { rest, path, instance }, profile, login)
  output.result({ ...instance, profile: saved }, () => {
    output.line(`Created the instance ${name}.`)
    output.fields([...connectionFields(instance), ...(saved?.ca ? [['Certificate', saved.ca] as const] : [])])
    output.line()
    output.line(saved === null ? 'To use it:' : `Saved the profile ${profile}. To use it:`)
    if (saved === null) output.line(`  milena instances profile ${name}`)
    output.line(`  milena --profile ${profile ?? name} topics create orders`)
    output.line(`  echo hello | milena --profile ${profile ?? name} produce orders`)
  })
}
