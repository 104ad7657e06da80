// milena quotas: the rates that users, client ids and IP addresses may use at each broker.

import { type Command, InvalidArgumentError } from 'commander'
import { quotaMistake } from '../../client/admin/acl-mistakes.ts'
import { alterQuotas, describeEntity, listQuotas, type QuotaEntity } from '../../client/admin/quotas.ts'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { examples, keyValue, once, repeated } from '../options.ts'
import { snakeCase } from '../output/json.ts'
import { byteRate } from './byte-rate.ts'
import { withDryRun } from './dry-run.ts'

interface EntityOptions {
  readonly user?: string
  readonly clientId?: string
  readonly ip?: string
  readonly defaultUser?: boolean
  readonly defaultClientId?: boolean
  readonly defaultIp?: boolean
}

const KEYS = [
  'producer_byte_rate',
  'consumer_byte_rate',
  'request_percentage',
  'controller_mutation_rate',
  'connection_creation_rate',
]

export function register(quotas: Command, context: Context): void {
  examples(quotas.command('list').alias('ls'), 'milena quotas list')
    .description('List all quotas')
    .action(() => list(context))

  examples(
    withDryRun(withEntity(quotas.command('set'))),
    'milena quotas set --user ada producer_byte_rate=5MB consumer_byte_rate=20MB',
    'milena quotas set --default-ip connection_creation_rate=50',
  )
    .description('Set quotas')
    .argument('<name=value...>', KEYS.join(', '), repeated(quota))
    .option('--force', 'Also for a name that seems to match nobody')
    .action((pairs: [string, number][], options: EntityOptions & { force?: boolean }) => {
      const values = Object.fromEntries(pairs)
      if (Object.keys(values).length < pairs.length) throw new UsageError('a quota is given twice')
      const entity = entityOf(options)
      const mistake = options.force ? null : quotaMistake(entity)
      if (mistake === null) return change(context, entity, values)
      throw new CommandFailure(mistake, ExitCode.USAGE, 'Such a quota has no effect, so none was set; --force sets it.')
    })

  examples(withDryRun(withEntity(quotas.command('unset').alias('delete'))), 'milena quotas unset --user ada')
    .description('Remove quotas')
    .argument('[names...]', 'The default is all that are set', repeated(key), [])
    .action((names: string[], options: EntityOptions) => unset(context, entityOf(options), names))
}

function withEntity(command: Command): Command {
  return command
    .option('--user <name>', 'Of a user; may be combined with a client id', once(String))
    .option('--client-id <id>', 'Of a client id', once(String))
    .option('--ip <address>', 'Of an IP address', once(String))
    .option('--default-user', 'Of each user without a quota of its own')
    .option('--default-client-id', 'Of each client id without a quota of its own')
    .option('--default-ip', 'Of each address without a quota of its own')
}

function key(text: string): string {
  if (!KEYS.includes(text)) throw new InvalidArgumentError(`The quotas are ${KEYS.join(', ')}.`)
  return text
}

function quota(text: string): [string, number] {
  const [name, value] = keyValue(text)
  if (key(name).endsWith('_byte_rate')) return [name, byteRate(value)]
  if (!/^\d{1,15}(\.\d+)?$/.test(value)) throw new InvalidArgumentError('Write a positive number.')
  return [name, Number(value)]
}

function entityOf(options: EntityOptions): QuotaEntity {
  const part = (name: string | undefined, isDefault = false) => {
    if (isDefault && name !== undefined) throw new UsageError(`give either ${name} or the default`)
    return isDefault ? null : name
  }
  const entity = {
    user: part(options.user, options.defaultUser),
    clientId: part(options.clientId, options.defaultClientId),
    ip: part(options.ip, options.defaultIp),
  }
  if (describeEntity(entity) === '') throw new UsageError('give --user, --client-id or --ip, or one of their defaults')
  return entity
}

const jsonOf = (entity: QuotaEntity, values: object) => ({ entity: snakeCase(entity), values })

async function list(context: Context): Promise<void> {
  const { output } = context
  const quotas = await listQuotas(await context.kafka())
  const rows = quotas.flatMap(({ entity, values }) => Object.entries(values).map((pair) => ({ ...entity, pair })))
  const shown = (name: string | null | undefined) => (name === null ? '(default)' : name)
  const data = quotas.map(({ entity, values }) => jsonOf(entity, values))
  output.result(data, () =>
    output.table(
      rows,
      [
        ['USER', (row) => shown(row.user)],
        ['CLIENT-ID', (row) => shown(row.clientId)],
        ['IP', (row) => shown(row.ip)],
        ['QUOTA', (row) => row.pair[0]],
        ['VALUE', (row) => row.pair[1]],
      ],
      'There are no quotas.',
    ),
  )
}

async function unset(context: Context, entity: QuotaEntity, names: readonly string[]): Promise<void> {
  const found = (await listQuotas(await context.kafka())).find(
    ({ entity: other }) => other.user === entity.user && other.clientId === entity.clientId && other.ip === entity.ip,
  )
  const set = Object.keys(found?.values ?? {}).filter((name) => names.length === 0 || names.includes(name))
  if (set.length === 0) throw new CommandFailure(`${describeEntity(entity)} has no such quota`, ExitCode.NOT_FOUND)
  await change(context, entity, Object.fromEntries(set.map((name) => [name, null])))
}

async function change(context: Context, entity: QuotaEntity, values: Record<string, number | null>): Promise<void> {
  const { output, isDryRun } = context
  await alterQuotas(await context.kafka(), entity, values, { validateOnly: isDryRun })
  output.result({ ...jsonOf(entity, values), dry_run: isDryRun }, () => {
    for (const [name, value] of Object.entries(values)) {
      output.line(`${name} of ${describeEntity(entity)} ${isDryRun ? 'would be' : 'is'} ${value ?? 'not set'}.`)
    }
  })
}
