// milena cluster can-stop: the check before each step of a rolling restart.

import type { Command } from 'commander'
import { partitionsNeeding } from '../../client/admin/stopping.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { duration, examples, integer } from '../options.ts'
import { countOf } from '../output/units.ts'

const POLL_MS = 1000

export function registerCanStop(cluster: Command, context: Context): void {
  examples(cluster.command('can-stop'), 'milena cluster can-stop 2 --wait 5m && systemctl restart milena')
    .description('Succeed if a broker can stop without taking a partition below min.insync.replicas')
    .argument('<node>', "The broker's id", integer(0))
    .option('--wait <duration>', 'How long to wait for other replicas to catch up (default: 0)', duration)
    .action((id: number, { wait = 0 }: { wait?: number }) => canStop(context, id, wait))
}

async function canStop(context: Context, id: number, waitMs: number): Promise<void> {
  const client = await context.kafka()
  const signal = context.interruption()
  const { clock } = client.host
  for (const untilMs = clock.monotonic() + waitMs; ; await client.sleep(POLL_MS, signal)) {
    const needing = await partitionsNeeding(client, id)
    if (needing.length === 0) return context.output.result({ id, can_stop: true }, `Broker ${id} can stop.`)
    const behind = new Set(needing.flatMap(({ replicas, isr }) => replicas.filter((one) => !isr.includes(one))))
    const problem = `without broker ${id}, ${countOf(needing.length, 'partition')} would refuse acks=all`
    const hint = `Brokers with replicas that are out of sync: ${[...behind].sort((a, b) => a - b).join(', ')}`
    if (clock.monotonic() >= untilMs) throw new CommandFailure(problem, ExitCode.FAILED, hint)
    context.output.progress(`Waiting: ${problem}. ${hint}`)
  }
}
