// The image's `kafka-topics`, for the health checks and init containers of Compose files. Their scripts rely on the
// standard output and the exit code of Kafka's tool, and on its waiting for the broker.
// test/deploy/image/kafka-topics.ts compares the two.

import { parseArgs } from 'node:util'
import { UsageError } from '../../cli/arguments.ts'
import { ClientFile } from '../../cli/connection/client-file.ts'
import { Context } from '../../cli/context.ts'
import { liveBrokerIds } from '../../client/admin/cluster.ts'
import { addPartitions, createTopic, deleteTopic, listTopics } from '../../client/admin/topics.ts'
import { ClientError, hasCode } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { Retries } from '../../client/retries.ts'
import { within } from '../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { CATALOG_TOPIC } from '../../protocol/internal-topics.ts'
import { describeAsKafka, PARTITION_FILTERS } from './topic-description.ts'

const FLAG = { type: 'boolean' } as const
const VALUES = { type: 'string', multiple: true } as const
const OPTIONS = {
  list: FLAG,
  describe: FLAG,
  create: FLAG,
  alter: FLAG,
  delete: FLAG,
  'bootstrap-server': { ...VALUES, short: 'b' },
  'command-config': VALUES,
  topic: VALUES,
  partitions: VALUES,
  'replication-factor': VALUES,
  config: VALUES,
  'if-exists': FLAG,
  'if-not-exists': FLAG,
  'exclude-internal': FLAG,
  'unavailable-partitions': FLAG,
  'under-replicated-partitions': FLAG,
  'under-min-isr-partitions': FLAG,
} as const
/** The options that Kafka refuses with the other actions. */
const ACTIONS_OF_OPTION = {
  partitions: ['create', 'alter'],
  'replication-factor': ['create'],
  config: ['create'],
  'if-not-exists': ['create'],
  'if-exists': ['alter', 'delete', 'describe'],
  'exclude-internal': ['list', 'describe'],
  ...Object.fromEntries(PARTITION_FILTERS.map((name) => [name, ['describe']])),
}
const ACTIONS = ['list', 'describe', 'create', 'alter', 'delete'] as const
/** Kafka's default.api.timeout.ms. */
const DEFAULT_WAIT_MS = 60_000
const MAX_REPLICATION_FACTOR = 32_767
const COLLISION_WARNING =
  "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. " +
  'To avoid issues it is best to use either, but not both.'

type Action = (typeof ACTIONS)[number]
type Options = ReturnType<typeof parseOptions>
type ValueOption = 'bootstrap-server' | 'command-config' | 'topic' | 'partitions' | 'replication-factor'

/** Kafka prints these errors on the standard output, and mistakes in the options on the standard error. */
class ActionFailure extends Error {}

const print = (line: string): void => void process.stdout.write(`${line}\n`)

function parseOptions(args: string[]) {
  try {
    return parseArgs({ args, options: OPTIONS, allowPositionals: true }).values
  } catch (error) {
    const known = Object.keys(OPTIONS).map((name) => `--${name}`)
    const [reason] = (error as Error).message.split(/\. |\n/)
    throw new UsageError(`${reason}. In Milena's image, kafka-topics has only ${known.join(', ')}.`)
  }
}

function actionOf(options: Options): Action {
  const [action, ...others] = ACTIONS.filter((name) => options[name])
  if (action === undefined || others.length > 0) {
    throw new UsageError('Command must include exactly one action: --list, --describe, --create, --alter or --delete')
  }
  const needsTopic = (action !== 'list' && action !== 'describe') || options['if-exists']
  if (needsTopic && !options.topic) throw new UsageError('Missing required argument "[topic]"')
  if (action === 'alter' && !options.partitions) throw new UsageError('Missing required argument "[partitions]"')
  for (const [name, actions] of Object.entries(ACTIONS_OF_OPTION)) {
    if (!(name in options) || actions.includes(action)) continue
    throw new UsageError(`Option "[${name}]" can't be used with option "[${action}]"`)
  }
  return action
}

function textOf(options: Options, name: ValueOption): string | undefined {
  const [value, ...others] = options[name] ?? []
  if (others.length === 0) return value
  throw new ActionFailure(`Found multiple arguments for option ${name}, but you asked for only one`)
}

function countOf(options: Options, name: ValueOption): number | undefined {
  const text = textOf(options, name)
  if (text === undefined) return undefined
  if (/^[+-]?\d+$/.test(text) && Math.abs(Number(text)) < 2 ** 31) return Number(text)
  throw new ActionFailure(`Cannot parse argument '${text}' of option ${name}`)
}

/** Waits until a broker serves, because an init container often starts at the same time as the broker. */
async function connect(options: Options, call: string): Promise<KafkaClient> {
  const context = new Context()
  const [bootstrap, commandConfig] = [textOf(options, 'bootstrap-server'), textOf(options, 'command-config')]
  context.options = { ...(bootstrap !== undefined && { bootstrap }), ...(commandConfig && { commandConfig }) }
  const client = await context.kafka()
  const file = new ClientFile(commandConfig, context.surroundings)
  const waitMs = Number(file.get('default.api.timeout.ms')) || DEFAULT_WAIT_MS
  const untilServed = async (): Promise<boolean> => {
    const retries = new Retries(client.host, waitMs)
    let lastReason = ''
    do {
      try {
        if ((await liveBrokerIds(client)).length > 0) return true
      } catch (error) {
        if (!(error instanceof ClientError && error.isConnectionLoss)) throw error
        if (error.message !== lastReason) context.output.warn(error.message)
        lastReason = error.message
      }
    } while (await retries.wait())
    return false
  }
  if (await within(client.host.timers, waitMs, untilServed(), false)) return client
  throw new ActionFailure(`Timed out waiting for a node assignment. Call: ${call}`)
}

async function create(options: Options): Promise<void> {
  const name = textOf(options, 'topic')!
  const [partitions, replicationFactor] = [countOf(options, 'partitions'), countOf(options, 'replication-factor')]
  const pairs = (options.config ?? []).map((pair) => pair.split('=').map((part) => part.trim()))
  if (pairs.some((pair) => pair.length !== 2 || pair[1] === '')) {
    const format = 'all configs to be added must be in the format "key=val".'
    throw new ActionFailure(`requirement failed: Invalid topic config: ${format}`)
  }
  if (/[._]/.test(name)) print(COLLISION_WARNING)
  if (replicationFactor !== undefined && (replicationFactor < 1 || replicationFactor > MAX_REPLICATION_FACTOR)) {
    throw new ActionFailure(`The replication factor must be between 1 and ${MAX_REPLICATION_FACTOR} inclusive`)
  }
  if (partitions !== undefined && partitions < 1) throw new ActionFailure('The partitions must be greater than 0')
  const client = await connect(options, 'createTopics')
  try {
    await createTopic(client, { name, partitions, replicationFactor, configs: Object.fromEntries(pairs) })
    print(`Created topic ${name}.`)
  } catch (error) {
    if (!options['if-not-exists'] || !hasCode(error, ErrorCode.TOPIC_ALREADY_EXISTS)) throw error
  }
}

/** Except with --create, --topic is a regular expression, in which a comma separates alternatives. */
function patternOf(topic: string): RegExp {
  const source = topic.replaceAll(',', '|').replace(/ |^\s*["']+|["']+\s*$/g, '')
  try {
    return new RegExp(`^(?:${source})$`)
  } catch {
    throw new ActionFailure(`${source} is an invalid regex.`)
  }
}

async function actOnExisting(action: Action, options: Options): Promise<void> {
  const topic = textOf(options, 'topic')
  const pattern = patternOf(topic ?? '.*')
  const client = await connect(options, 'listTopics')
  const all = await listTopics(client, { includeInternal: !options['exclude-internal'] })
  // A broker lists the catalog for Milena's own client, but not for Kafka's tool.
  const names = all.map(({ name }) => name).filter((name) => name !== CATALOG_TOPIC && pattern.test(name))
  if (action === 'list') return print(names.join('\n'))
  if (names.length === 0) {
    if (topic === undefined || options['if-exists']) return
    throw new ActionFailure(`Topic '${topic}' does not exist as expected`)
  }
  if (action === 'alter') for (const name of names) await addPartitions(client, name, countOf(options, 'partitions')!)
  if (action === 'delete') for (const name of names) await deleteTopic(client, name)
  if (action === 'describe') {
    const filters = PARTITION_FILTERS.filter((name) => options[name])
    for (const line of await describeAsKafka(client, names, filters)) print(line)
  }
}

async function main(): Promise<number> {
  try {
    const options = parseOptions(process.argv.slice(2))
    const action = actionOf(options)
    await (action === 'create' ? create(options) : actOnExisting(action, options))
    return 0
  } catch (error) {
    if (!(error instanceof ActionFailure || error instanceof ClientError || error instanceof UsageError)) throw error
    // Kafka prints the broker's own text, around which Milena's client has put the topic and the error's name.
    const text = error.message.replace(/^topic .*?: (.*) \([A-Z_]+\)$/s, '$1')
    if (!(error instanceof UsageError)) print(`Error while executing topic command : ${text}`)
    process.stderr.write(`${error.message}\n`)
    return 1
  }
}

process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  // A reader such as `grep -q` may close the pipe early.
  if (error.code !== 'EPIPE') throw error
})
const exitCode = await main()
process.stdout.write('', () => process.exit(exitCode))
