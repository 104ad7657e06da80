// milena acls: who may do what. All three verbs select entries with the same options.

import { type Command, InvalidArgumentError, Option } from 'commander'
import { aclMistake, appliesTo } from '../../client/admin/acl-mistakes.ts'
import {
  type AclEntry,
  type AclQuery,
  createAcls,
  deleteAcls,
  knowsCidrHosts,
  knowsGroups,
  listAcls,
} from '../../client/admin/acls.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { CLUSTER_NAME, GROUP_PREFIX, GROUPS_CLAIM, OPERATION, WILDCARD } from '../../protocol/acl.ts'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { destructive, examples, repeated } from '../options.ts'
import { snakeCase } from '../output/json.ts'
import type { Output } from '../output/output.ts'
import type { Column } from '../output/table.ts'
import { countOf } from '../output/units.ts'
import { QueueNames } from './queue-resources.ts'

type Operation = AclEntry['operation']
type Resource = Pick<AclEntry, 'resourceType' | 'resourceName'>

interface AclOptions {
  readonly principal?: string[]
  readonly operation?: Operation[]
  readonly topic?: string[]
  readonly group?: string[]
  readonly transactionalId?: string[]
  readonly delegationToken?: string[]
  readonly userResource?: string[]
  readonly cluster?: boolean
  readonly prefix?: boolean
  readonly host?: string[]
  readonly allow?: boolean
  readonly deny?: boolean
  readonly producer?: boolean
  readonly consumer?: boolean
  readonly all?: boolean
  readonly force?: boolean
  readonly queues?: boolean
}

/** What kafka-acls grants with the options of the same names. */
const ROLES: Record<'producer' | 'consumer', Partial<Record<Resource['resourceType'], Operation[]>>> = {
  producer: { topic: ['write', 'describe', 'create'], transactionalId: ['write', 'describe'] },
  consumer: { topic: ['read', 'describe'], group: ['read'] },
}

const kebabCase = (name: string) => name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
const OPERATIONS = Object.keys(OPERATION) as Operation[]

export function register(acls: Command, context: Context): void {
  examples(
    withSelection(acls.command('list').alias('ls')),
    'milena acls list --principal ada',
    'milena acls list -t orders',
  )
    .description('List ACLs; for a resource, also the prefixes and wildcards that cover it')
    .option('--queues', 'List the ACLs of queues one by one, instead of counting them for each queue')
    .action((options: AclOptions) => list(context, options))

  examples(
    withSelection(acls.command('create').alias('add')),
    'milena acls create --principal ada --producer --topic orders',
    'milena acls create --principal bob --consumer --topic shop. --group shop. --prefix',
    'milena acls create --principal Group:sales --operation read --topic leads',
    "milena acls create --principal eve --deny --operation all --topic '*'",
  )
    .description('Allow or deny operations on resources')
    .option('--dry-run', 'Show the entries, and create none')
    .option(
      '--force',
      'Also create entries that seem to match nobody, such as those for a plug-in; Milena takes no such denial',
    )
    .action((options: AclOptions) => create(context, options))

  examples(
    destructive(withSelection(acls.command('delete').alias('remove'))),
    'milena acls delete --principal ada --dry-run',
    'milena acls delete --principal bob --operation read --topic shop. --prefix',
  )
    .description('Delete the ACLs that match all the given options')
    .option('--all', 'Delete every ACL')
    .action((options: AclOptions) => remove(context, options))
}

function withSelection(command: Command): Command {
  const names = repeated(String)
  return command
    .option(
      '--principal <name>',
      'User:NAME or just NAME, RestUser:NAME, or Group:NAME; * is everybody',
      repeated(principal),
    )
    .option('-o, --operation <list>', OPERATIONS.map(kebabCase).join(', '), operations)
    .option('--producer', 'The operations that a producer needs')
    .option('--consumer', 'The operations that a consumer needs')
    .option('-t, --topic <topic>', 'A topic, or * for all; like the next four, may be repeated', names)
    .option('-g, --group <group>', 'A group', names)
    .option('--transactional-id <id>', 'A transactional id', names)
    .option('--delegation-token <id>', 'A delegation token', names)
    .option('--user-resource <principal>', 'A user, for whom tokens are created or described', repeated(userResource))
    .option('--cluster', 'The cluster')
    .option('--prefix', 'The names are prefixes')
    .option('--host <address>', "The client's IP address, or a CIDR block (default: any)", names)
    .option('--allow', 'Entries that allow; the default of create')
    .addOption(new Option('--deny', 'Entries that deny').conflicts('allow'))
}

/** As a resource, `User:*` is an ordinary name. */
const userResource = (text: string): string => (text === WILDCARD ? text : principal(text))

function principal(text: string): string {
  if (/^(User:|RestUser:|Group:)?$/.test(text)) throw new InvalidArgumentError('Write a name, such as User:ada.')
  return text.includes(':') ? text : `User:${text}`
}

function operations(text: string, earlier: readonly Operation[] = []): Operation[] {
  const parsed = text.split(',').map((word) => {
    const found = OPERATIONS.find((name) => name.toLowerCase() === word.replace(/[-_ ]/g, '').toLowerCase())
    if (found === undefined) throw new InvalidArgumentError(`Write any of ${OPERATIONS.map(kebabCase).join(', ')}.`)
    return found
  })
  return [...earlier, ...parsed]
}

function resourcesOf(options: AclOptions): Resource[] {
  const named = [
    ['topic', options.topic],
    ['group', options.group],
    ['transactionalId', options.transactionalId],
    ['delegationToken', options.delegationToken],
    ['user', options.userResource],
    ['cluster', options.cluster ? [CLUSTER_NAME] : []],
  ] as const
  return named.flatMap(([resourceType, names = []]) => names.map((resourceName) => ({ resourceType, resourceName })))
}

/** Every combination of the options. A member that no option sets is absent. */
function combinations(options: AclOptions, unprefixed: 'literal' | 'match'): AclQuery[] {
  const roles = (['producer', 'consumer'] as const).filter((role) => options[role])
  if (roles.length > 0 && options.topic === undefined) throw new UsageError(`--${roles[0]} needs --topic`)
  const resources = resourcesOf(options)
  const permission = options.deny ? 'deny' : options.allow ? 'allow' : undefined
  const clients = (options.principal ?? [undefined]).flatMap((principal) =>
    (options.host ?? [undefined]).map((host): AclQuery => ({ principal, host, permission })),
  )
  const patterns: AclQuery[] = resources.map((resource) => ({
    ...resource,
    patternType: options.prefix && resource.resourceType !== 'cluster' ? 'prefixed' : unprefixed,
  }))
  if (patterns.length === 0) patterns.push(options.prefix ? { patternType: 'prefixed' } : {})
  return patterns.flatMap((pattern) => {
    const ofRoles = roles.flatMap((role) => ROLES[role][pattern.resourceType!] ?? [])
    const wanted = [...new Set([...(options.operation ?? []), ...ofRoles])]
    if (wanted.length === 0 && roles.length > 0) {
      throw new UsageError(`a ${roles[0]} needs nothing of the ${kebabCase(pattern.resourceType!)}; add --operation`)
    }
    return clients.flatMap((client) =>
      (wanted.length > 0 ? wanted : [undefined]).map((operation) => ({ ...client, ...pattern, operation })),
    )
  })
}

async function matching(client: KafkaClient, queries: readonly AclQuery[]): Promise<AclEntry[]> {
  const found = (await Promise.all(queries.map((query) => listAcls(client, query)))).flat()
  return [...new Map(found.map((entry) => [JSON.stringify(entry), entry])).values()]
}

const jsonOf = (entries: readonly AclEntry[]) =>
  snakeCase(
    entries.map((entry) => {
      return { ...entry, operation: kebabCase(entry.operation), resourceType: kebabCase(entry.resourceType) }
    }),
  )

const NAME_COLUMN = ['NAME', (entry: AclEntry) => entry.resourceName] as const
const COLUMNS: readonly Column<AclEntry>[] = [
  ['PRINCIPAL', (entry) => entry.principal],
  ['PERMISSION', (entry) => entry.permission],
  ['OPERATION', (entry) => kebabCase(entry.operation)],
  ['RESOURCE', (entry) => kebabCase(entry.resourceType)],
  NAME_COLUMN,
  ['PATTERN', (entry) => entry.patternType],
  ['HOST', (entry) => entry.host],
]

async function printAcls(context: Context, rows: readonly AclEntry[], isUnfolded = true): Promise<void> {
  const names = await QueueNames.of(
    context,
    rows.map(({ resourceName }) => resourceName),
  )
  const table = {
    rows,
    columns: COLUMNS,
    nameColumn: NAME_COLUMN,
    noun: 'ACLs',
    whenEmpty: 'No ACL matches.',
    isUnfolded,
  }
  names.printFolded(context.output, table)
}

async function list(context: Context, options: AclOptions): Promise<void> {
  const queries = combinations(options, 'match')
  for (const mistake of mistakesOf(queries)) context.output.warn(mistake)
  const entries = await matching(await context.kafka(), queries)
  const isFiltered = queries.some((query) => Object.values(query).some((value) => value !== undefined))
  if (context.output.isJson) context.output.json(jsonOf(entries))
  else await printAcls(context, entries, options.queues === true || isFiltered)
}

async function create(context: Context, options: AclOptions): Promise<void> {
  const { output, isDryRun } = context
  if (options.consumer && options.group === undefined) throw new UsageError('--consumer needs --group')
  const entries = combinations(options, 'literal').map((query): AclEntry => {
    const { principal, operation, resourceType, resourceName } = query
    if (principal === undefined) throw new UsageError('give --principal')
    if (resourceType === undefined || resourceName === undefined) {
      throw new UsageError('give a resource, such as --topic NAME, --group NAME or --cluster')
    }
    if (operation === undefined) throw new UsageError('give --operation, --producer or --consumer')
    if (/^[^*]+\*$/.test(resourceName) && resourceType === 'topic') {
      throw new UsageError(`* matches only by itself; write --topic ${resourceName.slice(0, -1)} --prefix`)
    }
    const patternType = query.patternType === 'prefixed' ? 'prefixed' : 'literal'
    if (patternType === 'prefixed' && resourceName === WILDCARD) throw new UsageError('* needs no --prefix')
    const { permission = 'allow', host = WILDCARD } = query
    return { principal, permission, operation, resourceType, resourceName, patternType, host }
  })
  checkEffect(output, entries, options.force === true)
  const hasGroup = entries.some(({ principal }) => principal.startsWith(GROUP_PREFIX))
  if (hasGroup && !options.force && !(await knowsGroups(await context.kafka()))) {
    throw new CommandFailure(
      `an ACL for a group matches nobody, because the brokers have not set ${GROUPS_CLAIM}`,
      ExitCode.USAGE,
      'No ACL was created; --force creates them.',
    )
  }
  const hasBlock = entries.some(({ host }) => host.includes('/'))
  if (hasBlock && !options.force && !(await knowsCidrHosts(await context.kafka()))) {
    throw new CommandFailure('a CIDR block as the host needs Kafka 4.4 or later; here it would match no client')
  }
  if (!isDryRun) await createAcls(await context.kafka(), entries)
  output.result({ acls: jsonOf(entries), dry_run: isDryRun }, () => {
    output.table(entries, COLUMNS)
    output.note(`${isDryRun ? 'Would create' : 'Created'} ${countOf(entries.length, 'ACL')}.`)
  })
}

const mistakesOf = (queries: readonly AclQuery[]): Set<string> =>
  new Set(queries.flatMap((query) => aclMistake(query) ?? []))

/** Several operations on several resources may give pairs without effect, if each has an effect in another pair. */
function checkEffect(output: Output, entries: readonly AclEntry[], isForced: boolean): void {
  const mistakes = mistakesOf(entries)
  const useless = new Set<string>()
  const useful = entries.filter(({ operation, resourceType }) => appliesTo(operation, resourceType))
  for (const { operation, resourceType } of entries.filter((entry) => !useful.includes(entry))) {
    const isSideEffect =
      useful.some((one) => one.operation === operation) && useful.some((one) => one.resourceType === resourceType)
    const findings = isSideEffect ? useless : mistakes
    findings.add(`no request needs the operation ${kebabCase(operation)} on a ${kebabCase(resourceType)}`)
  }
  const [first] = mistakes
  if (first !== undefined && !isForced) {
    throw new CommandFailure(
      first,
      ExitCode.USAGE,
      'Such an ACL has no effect, so none was created; --force creates it.',
    )
  }
  for (const text of [...mistakes, ...useless]) output.warn(text)
}

async function remove(context: Context, options: AclOptions): Promise<void> {
  const { output, isDryRun } = context
  const queries = combinations(options, 'literal')
  const selectsAll = queries.some((query) => Object.values(query).every((value) => value === undefined))
  if (selectsAll !== (options.all === true)) {
    throw new UsageError('select the ACLs with options such as --principal and --topic, or give --all by itself')
  }
  const client = await context.kafka()
  const entries = await matching(client, queries)
  if (entries.length === 0) {
    throw new CommandFailure('no ACL matches', ExitCode.NOT_FOUND, [...mistakesOf(queries)][0])
  }
  await warnOfLeftOvers(context, options, entries)
  if (!output.isJson) await printAcls(context, entries)
  await context.confirm(`Delete ${countOf(entries.length, 'ACL')}?`)
  // The entries that were shown are deleted, and not those that match by now.
  const deleted = isDryRun ? entries : await deleteAcls(client, entries)
  output.result({ acls: jsonOf(deleted), dry_run: isDryRun }, () =>
    output.note(`${isDryRun ? 'Would delete' : 'Deleted'} ${countOf(deleted.length, 'ACL')}.`),
  )
}

/** Whoever deletes ACLs expects a permission to end, so a mistyped name or a broader entry must not pass in silence. */
async function warnOfLeftOvers(context: Context, options: AclOptions, entries: readonly AclEntry[]): Promise<void> {
  const { output } = context
  const found = new Set(entries.flatMap(({ principal, host, resourceName }) => [principal, host, resourceName]))
  const names = resourcesOf(options).map(({ resourceName }) => resourceName)
  for (const name of [...(options.principal ?? []), ...(options.host ?? []), ...names]) {
    if (!found.has(name)) output.warn(`no ACL matches '${name}'`)
  }
  if (names.length === 0 || options.prefix) return
  const covering = await matching(await context.kafka(), combinations(options, 'match'))
  if (covering.length <= entries.length) return
  const count = countOf(covering.length - entries.length, 'ACL stays', 'ACLs stay')
  output.warn(`${count} in force there through a prefix or *; see milena acls list with the same options`)
}
