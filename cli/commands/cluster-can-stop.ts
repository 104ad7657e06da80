// milena cluster can-stop: the check before each step of a rolling restart.

import type { Command } from 'commander'
import { liveBrokerIds } from '../../client/admin/cluster.ts'
import { knownProblems } from '../../client/admin/problems.ts'
import { partitionsNeeding } from '../../client/admin/stopping.ts'
import { knownVoters, withListedFaults } from '../../client/admin/voters.ts'
import { ClientError } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { duration, examples, integer } from '../options.ts'
import { countOf } from '../output/units.ts'

const POLL_MS = 1000

export function registerCanStop(cluster: Command, context: Context): void {
  examples(cluster.command('can-stop'), 'milena cluster can-stop 2 --wait 5m && systemctl restart milena')
    .description('Succeed if a node can stop without breaking min.insync.replicas or the majority of the voters')
    .argument('<node>', "The broker's id", integer(0))
    .option('--wait <duration>', 'How long to wait for other replicas to catch up (default: 0)', duration)
    .action((id: number, { wait = 0 }: { wait?: number }) => canStop(context, id, wait))
}

async function canStop(context: Context, id: number, waitMs: number): Promise<void> {
  const client = await context.kafka()
  const signal = context.interruption()
  const { clock } = client.host
  for (const untilMs = clock.monotonic() + waitMs; ; await client.sleep(POLL_MS, signal)) {
    const obstacle = (await partitionsObstacle(client, id)) ?? (await quorumObstacle(client, id))
    if (obstacle === null) return context.output.result({ id, can_stop: true }, `Broker ${id} can stop.`)
    const { problem, hint } = obstacle
    if (clock.monotonic() >= untilMs) throw new CommandFailure(problem, ExitCode.FAILED, hint)
    context.output.progress(`Waiting: ${problem}. ${hint}`)
  }
}

async function partitionsObstacle(client: KafkaClient, id: number) {
  const needing = await partitionsNeeding(client, id)
  if (needing.length === 0) return null
  const behind = new Set(needing.flatMap(({ replicas, isr }) => replicas.filter((one) => !isr.includes(one))))
  return {
    problem: `without broker ${id}, ${countOf(needing.length, 'partition')} would refuse acks=all`,
    hint: `Brokers with replicas that are out of sync: ${[...behind].sort((a, b) => a - b).join(', ')}`,
  }
}

/** While all other voters serve, waiting gains nothing, so even one of two may stop. */
async function quorumObstacle(client: KafkaClient, id: number) {
  const quorum = await knownVoters(client)
  const isUnknown = quorum instanceof ClientError
  if (!isUnknown && (quorum.length < 2 || quorum.every((voter) => voter.id !== id))) return null
  const listed = await knownProblems(client, await liveBrokerIds(client))
  const problems = listed instanceof ClientError ? [] : listed
  if (isUnknown) {
    const failure = problems.find(({ name }) => name === 'quorum_unavailable' || name === 'voter_down')
    return failure === undefined ? null : { problem: "the voters' quorum does not respond", hint: failure.remedy }
  }
  const downIds = withListedFaults(quorum, problems).flatMap((voter) => (voter.state === 'down' ? voter.id : []))
  const keepsMajority = 2 * (quorum.length - downIds.length - 1) > quorum.length
  if (keepsMajority || downIds.length === 0 || downIds.includes(id)) return null
  return {
    problem: `without node ${id}, the voters would have no majority`,
    hint: `Voters that are down: ${downIds.join(', ')}`,
  }
}
