// milena cluster move-from-etcd: moves the metadata from a separate etcd to the voters. It runs once, on any node, and
// logs in to both as that node does.

import type { Command } from 'commander'
import { parseServe } from '../arguments.ts'
import type { Context } from '../context.ts'
import { CommandFailure } from '../failure.ts'
import { destructive, examples } from '../options.ts'
import { snakeCase } from '../output/json.ts'

export function registerMoveFromEtcd(cluster: Command, context: Context): void {
  examples(
    destructive(cluster.command('move-from-etcd')),
    'milena cluster move-from-etcd voters.properties --etcd server.properties --dry-run',
    'milena cluster move-from-etcd voters.properties --etcd http://etcd1:2379',
  )
    .description('Move the metadata from a separate etcd to the voters; run it on one node, while the voters wait')
    .argument('[settings...]', 'The properties file and key=value pairs with which this node runs afterwards')
    .requiredOption('--etcd <file-or-urls>', "The node's old properties file, or the URLs of an etcd without a login")
    .action((settings: string[], { etcd }: { etcd: string }) => move(context, settings, etcd))
}

async function move(context: Context, settings: readonly string[], etcd: string): Promise<void> {
  const { output, isDryRun } = context
  const [{ moveFromEtcd }, { ConfigError }, { loadConfiguration, loadKafkaProperties }, secrets, host] =
    await Promise.all([
      import('../../broker/assembly/move-from-etcd.ts'),
      import('../../broker/assembly/options.ts'),
      import('../configuration.ts'),
      import('../secret-arguments.ts'),
      context.host(),
    ])
  secrets.hideSecretArguments()
  const { properties, warnings } = loadConfiguration(secrets.withSecrets(parseServe({}, settings)), process.env)
  for (const warning of warnings) output.warn(warning)
  const previous = /^https?:\/\//.test(etcd)
    ? { 'milena.etcd.endpoints': etcd }
    : loadKafkaProperties(etcd, process.env)
  const confirm = () => context.confirm('There is no way back to this etcd. Move the metadata to the voters?')
  const result = await moveFromEtcd(host, properties, previous, isDryRun ? null : confirm).catch((error: unknown) => {
    throw error instanceof ConfigError ? new CommandFailure(error.message) : error
  })
  const { clusterId, state, instanceIds, votersProblem } = result
  const instances = ` and of ${instanceIds.length} dedicated instance${instanceIds.length === 1 ? '' : 's'}`
  const subject = `The metadata of cluster ${clusterId}${instanceIds.length > 0 ? instances : ''}`
  const start = votersProblem === null ? 'Run' : 'Restart all nodes with their new settings, and run'
  const lines = {
    unchanged: [`${subject} can move.`, `${start} this without --dry-run.`],
    sealed: [`${subject} is marked for the move, but has not been copied yet.`, `${start} this without --dry-run.`],
    moved: [`${subject} has moved to the voters.`, 'The nodes go on by themselves, and no longer need etcd.'],
  }[state]
  output.result(snakeCase({ ...result, dryRun: isDryRun }), () => {
    for (const line of lines) output.line(line)
  })
}
