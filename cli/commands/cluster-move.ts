// milena cluster move-from-kraft: one node's part in replacing Kafka's controllers. It works on the node's directories,
// and calls no broker.

import { type Command, Option } from 'commander'
import { roleOf } from '../../broker/config/node-role.ts'
import { missingText } from '../../broker/controller/backends/move/move-record.ts'
import { parseServe, UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { CommandFailure } from '../failure.ts'
import { destructive, examples, integer, repeated } from '../options.ts'
import { snakeCase } from '../output/json.ts'

interface Options {
  readonly undo?: boolean
  readonly compare?: string
  readonly without?: readonly number[]
}

export function registerMove(cluster: Command, context: Context): void {
  const undo = new Option('--undo', 'Let this node start with its old settings again, unless the metadata has moved')
  examples(
    destructive(cluster.command('move-from-kraft')),
    'milena cluster move-from-kraft server.properties && milena serve server.properties',
    'milena cluster move-from-kraft milena.properties --dry-run --compare server.properties',
  )
    .description("Move the metadata from Kafka's controllers to Milena's voters; run it on every stopped node")
    .argument('[settings...]', 'The properties file and key=value pairs with which this node will run afterwards')
    .option('--without <node>', 'Do not wait for this node, which is down; may be repeated', repeated(integer(0)))
    .option('--compare <file>', 'With --dry-run: the properties file with which this node has run so far')
    .addOption(undo.conflicts(['dryRun', 'without']))
    .action((settings: string[], options: Options) => move(context, settings, options))
}

async function move(context: Context, settings: readonly string[], options: Options): Promise<void> {
  const { output, isDryRun } = context
  const { undo, compare, without = [] } = options
  if (compare !== undefined && !isDryRun) throw new UsageError('--compare needs --dry-run')
  const [
    { moveFromKraft },
    { ConfigError },
    { changeText },
    { loadConfiguration, loadKafkaProperties },
    secrets,
    host,
  ] = await Promise.all([
    import('../../broker/assembly/move-from-kraft.ts'),
    import('../../broker/assembly/options.ts'),
    import('../../broker/config/client-settings.ts'),
    import('../configuration.ts'),
    import('../secret-arguments.ts'),
    context.host(),
  ])
  secrets.hideSecretArguments()
  const { properties, warnings } = loadConfiguration(secrets.withSecrets(parseServe({}, settings)), process.env)
  for (const warning of warnings) output.warn(warning)
  const wayBack = 'You can go back with --undo until Milena has started on all voters.'
  if (!undo) await context.confirm(`${wayBack} Take this node away from Kafka's controllers?`)
  const action = undo ? 'undo' : isDryRun ? 'check' : 'run'
  const previous = compare === undefined ? properties : loadKafkaProperties(compare, process.env)
  const result = await moveFromKraft(host, properties, action, without, previous).catch((error: unknown) => {
    throw error instanceof ConfigError ? new CommandFailure(error.message) : error
  })
  const { nodeId, clusterId, state, missingIds } = result
  const missing = missingText(missingIds)
  const lines = {
    unchanged: undo
      ? [`Node ${nodeId} can start with its old settings.`]
      : [`Node ${nodeId} is ready. Stop the cluster, and run this without --dry-run on ${missing}.`, wayBack],
    sealed: [
      `Node ${nodeId} is marked for the move. Mark ${missing} too, and then start all nodes with milena serve.`,
      wayBack,
    ],
    moved: [
      `The metadata of cluster ${clusterId} has moved to the voters. There is no way back to Kafka's controllers.`,
      'Start this node with milena serve and the same settings.',
    ],
  }[state]
  if (!undo && roleOf(properties).isBrokerOnly && properties['authorizer.class.name']?.trim()) {
    output.warn("during the move the voters know no ACLs, so this broker's principal must be in their super.users")
  }
  for (const change of result.changedSettings) output.warn(changeText(change))
  if (!isDryRun && missingIds.some((id) => without.includes(id))) {
    output.warn('a majority of the controllers must take part, whatever --without says')
  }
  output.result(snakeCase({ ...result, dryRun: isDryRun }), () => {
    for (const line of lines) output.line(line)
  })
}
