// milena cluster confirm-clock: ends the lag of a node that is alone after a reboot (docs/internals/clocks.md).

import type { Command } from 'commander'
import { confirmClock } from '../../client/admin/clock.ts'
import { describeCluster } from '../../client/admin/cluster.ts'
import { isNamedBy } from '../../protocol/broker-ids.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { destructive, examples, integer } from '../options.ts'
import { durationText } from './queues/durations.ts'

export function registerConfirmClock(cluster: Command, context: Context): void {
  examples(destructive(cluster.command('confirm-clock')), 'milena cluster confirm-clock 1 --dry-run')
    .description('Let a node trust its clock although no other node confirms it')
    .argument('<node>', "The broker's id", integer(0))
    .action((id: number) => confirm(context, id))
}

async function confirm(context: Context, id: number): Promise<void> {
  const { output, isDryRun } = context
  const client = await context.kafka()
  const cores = (await describeCluster(client)).brokers.filter((one) => isNamedBy(one.id, id) && !one.isFenced)
  if (cores.length === 0) throw new CommandFailure(`the cluster has no running broker ${id}`, ExitCode.NOT_FOUND)
  const ask = async (validateOnly: boolean) => {
    const clocks = await Promise.all(cores.map((core) => confirmClock(client, core.id, { validateOnly })))
    const time = new Date(clocks[0]!.machineMs).toISOString()
    if (clocks.every(({ isMatching }) => isMatching))
      return { time, lagMs: Math.max(...clocks.map((one) => one.lagMs)) }
    throw new CommandFailure(`the clock of broker ${id} shows ${time}, unlike this machine's; correct the wrong one`)
  }
  const { time, lagMs } = await ask(true)
  const result = { id, time, lag_ms: lagMs, dry_run: isDryRun }
  if (lagMs === 0) return output.result(result, `Broker ${id} does not wait for a confirmation of its clock.`)
  const lag = durationText(1000 * Math.round(lagMs / 1000))
  output.note(`The clock of broker ${id} shows ${time}, and its delays and expiry are ${lag} behind that.`)
  output.note(`If that time is wrong, records are deleted and delayed messages are delivered up to ${lag} too early.`)
  await context.confirm('Is that time right?')
  if (!isDryRun) await ask(false)
  output.result(result, `${isDryRun ? 'Would confirm' : 'Confirmed'} the clock of broker ${id}.`)
}
