// milena metadata: recovers a cluster's metadata from the brokers' copies. `recover` works on one node's directories
// and on etcd, and calls no broker.

import type { Command } from 'commander'
import type { RecoveryReport } from '../../broker/assembly/recover-metadata.ts'
import { parseServe } from '../arguments.ts'
import type { Context } from '../context.ts'
import { CommandFailure } from '../failure.ts'
import { destructive, examples, integer, repeated } from '../options.ts'
import { snakeCase } from '../output/json.ts'
import { registerConfirm } from './confirm-restore.ts'

interface Options {
  readonly copy?: readonly string[]
  readonly from?: string
  readonly without?: readonly number[]
  readonly instance?: string
  readonly replace?: string
}

/** The differences that are printed for each source. --json has all of them. */
const MAX_DIFFERENCES = 20
const RELATIONS = {
  taken: 'is taken',
  included: 'has nothing more',
  'given up': 'was given up by an earlier recovery',
  newer: 'is newer',
  forked: 'has another history',
  lost: 'has seen changes of which it has no copy',
} as const

export function register(metadata: Command, context: Context): void {
  examples(
    destructive(metadata.command('recover')),
    'milena metadata recover server.properties --dry-run',
    'milena metadata recover server.properties --without 3',
    'milena metadata recover server.properties --copy node2/ --copy node3/',
  )
    .description("Replace lost or old metadata by the best of the nodes' copies; run it on one node")
    .argument('[settings...]', 'The properties file and key=value pairs with which this node runs')
    .option('--copy <path>', "Another node's milena-metadata-copy or log directory; may be repeated", repeated(String))
    .option('--without <node>', 'Go on without the copy of this node; may be repeated', repeated(integer(0)))
    .option('--from <source>', "Take this source: a broker's id, a file of --copy, or log")
    .option('--instance <id>', 'Recover only this dedicated instance')
    .option('--replace <cluster-id>', 'Replace this other cluster, which an empty node has created at the voters')
    .action((settings: string[], options: Options) => recover(context, settings, options))
  registerConfirm(metadata, context)
}

async function recover(context: Context, settings: readonly string[], options: Options): Promise<void> {
  const { output, isDryRun } = context
  const [{ recoverMetadata }, { ConfigError }, { loadConfiguration }, secrets, host] = await Promise.all([
    import('../../broker/assembly/recover-metadata.ts'),
    import('../../broker/assembly/options.ts'),
    import('../configuration.ts'),
    import('../secret-arguments.ts'),
    context.host(),
  ])
  secrets.hideSecretArguments()
  const { properties, warnings } = loadConfiguration(secrets.withSecrets(parseServe({}, settings)), process.env)
  for (const warning of warnings) output.warn(warning)
  const print = (logs: readonly RecoveryReport[], lines: Iterable<string>) =>
    output.result(snakeCase({ logs, dryRun: isDryRun }), () => {
      for (const line of lines) output.line(line)
    })
  const reports = await recoverMetadata(host, properties, {
    copyPaths: options.copy,
    from: options.from,
    withoutIds: options.without,
    instanceId: options.instance,
    replacedClusterId: options.replace,
    isDryRun,
    async review(planned) {
      const isRefused = planned[0]!.refusal !== null
      if (isRefused || !output.isJson)
        print(
          planned,
          planned.flatMap((one) => [...planLines(one), '']),
        )
      if (!isRefused && planned.some(isDue)) await context.confirm('Replace the metadata?')
    },
  }).catch((error: unknown) => {
    throw error instanceof ConfigError ? new CommandFailure(error.message) : error
  })
  print(reports, resultLines(reports, isDryRun))
  const left = reports.filter(({ refusal }) => refusal !== null)
  if (left.length === 0) return
  throw new CommandFailure(left.map((one) => `${one.refusal}, and --instance ${one.instanceId}`).join('; '))
}

const isDue = ({ isNeeded, refusal }: RecoveryReport): boolean => isNeeded && refusal === null

const subjectOf = ({ instanceId, clusterId }: RecoveryReport): string =>
  instanceId === null ? `cluster ${clusterId}` : `instance ${instanceId}`

function* planLines(report: RecoveryReport): Generator<string> {
  const { place, fault, choices, sources, missingIds, forkedIds } = report
  yield `The metadata of ${subjectOf(report)} belongs in ${place}${fault === null ? '' : `, which ${fault}`}.`
  for (const { name, endOffset, relation, differences } of sources) {
    const source = name === 'log' ? 'The log' : /^\d+$/.test(name) ? `Broker ${name}` : name
    const state = relation === 'taken' && choices.length > 0 ? 'is one history' : RELATIONS[relation]
    yield `  ${source}, at offset ${endOffset}, ${state}.`
    for (const difference of differences.slice(0, MAX_DIFFERENCES)) yield `    It ${difference}.`
    if (differences.length > MAX_DIFFERENCES) yield `    --json lists all ${differences.length} differences.`
  }
  if (missingIds.length > 0) yield `  No copy was found of node ${missingIds.join(', ')}.`
  if (forkedIds.length > 0 && choices.length === 0) {
    yield `  Broker ${forkedIds.join(', ')} has run on another history, so its replicas give way to the others.`
  }
}

function* resultLines(reports: readonly RecoveryReport[], isDryRun: boolean): Generator<string> {
  const due = reports.filter(isDue)
  if (reports.every(({ isNeeded }) => !isNeeded)) yield 'Nothing needs to be recovered: no copy has more than the log.'
  for (const report of due) {
    yield `${isDryRun ? 'Would recover' : 'Recovered'} the metadata of ${subjectOf(report)}.`
    if (report.keptIn !== null) yield `  The replaced log is kept in ${report.keptIn}.`
  }
  if (isDryRun || due.length === 0) return
  yield 'Now restart all nodes, and check the topics, their retention, the users and the ACLs.'
  yield 'Nothing is deleted until you run milena metadata confirm.'
}
