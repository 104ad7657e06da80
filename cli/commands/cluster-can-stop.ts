// milena cluster can-stop: the check before each step of a rolling restart.

import type { Command } from 'commander'
import { liveBrokerIds } from '../../client/admin/cluster.ts'
import { knownProblems } from '../../client/admin/problems.ts'
import { partitionsNeeding, topicsInterruptedBy } from '../../client/admin/stopping.ts'
import { checkVoters, knownVoters, listedFaults, withFaults } from '../../client/admin/voters.ts'
import { ClientError } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { duration, examples, integer } from '../options.ts'
import { countOf } from '../output/units.ts'
import { QueueNames } from './queue-resources.ts'

const POLL_MS = 1000
const MAX_NAMED_TOPICS = 50
const NO_QUORUM = "the voters' quorum does not respond"

export function registerCanStop(cluster: Command, context: Context): void {
  examples(cluster.command('can-stop'), 'milena cluster can-stop 2 --wait 5m && systemctl restart milena')
    .description(
      'Succeed unless a node should wait for other replicas or voters, and name the topics that its stop interrupts',
    )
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
    if (obstacle === null) return await approve(context, client, id)
    const { problem, hint } = obstacle
    if (clock.monotonic() >= untilMs) throw new CommandFailure(problem, ExitCode.FAILED, hint)
    context.output.progress(`Waiting: ${problem}. ${hint}`)
  }
}

/** Waiting does not help the topics that need all their replicas, so they are named and do not fail the command. */
async function approve(context: Context, client: KafkaClient, id: number): Promise<void> {
  const { output } = context
  const topics = await topicsInterruptedBy(client, id)
  const named = topics.slice(0, MAX_NAMED_TOPICS)
  const names = await QueueNames.of(context, named)
  output.result({ id, can_stop: true, interrupted_topics: topics }, () => {
    if (topics.length === 0) return output.line(`Broker ${id} can stop.`)
    output.line(`Broker ${id} can stop, but ${countOf(topics.length, 'topic')} will refuse writes until it is back:`)
    for (const topic of named) output.line(`  ${names.phrase(topic) ?? topic}`)
    if (topics.length > named.length) output.line(`  and ${topics.length - named.length} more, which --json lists`)
    output.line('A topic needs more replicas than its min.insync.replicas to take acks=all during a restart.')
    output.line('With three nodes or more, run milena cluster replicate --factor 3, and keep min.insync.replicas at 2.')
  })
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

export async function quorumObstacle(client: KafkaClient, id: number) {
  const liveIds = await liveBrokerIds(client)
  // What counts is the voters that the remaining nodes reach.
  const otherIds = liveIds.filter((one) => one !== id)
  const checked = await checkVoters(client, otherIds.length > 0 ? otherIds : liveIds)
  if (checked === null || checked.ids.length === 0) return reportedObstacle(client, id, liveIds)
  const downIds = checked.faults.map((fault) => fault.id)
  const reasons = checked.faults.map(({ problem }) => problem)
  return majorityObstacle(id, checked.ids, downIds, reasons)
}

/** For Kafka's controllers, and for brokers that cannot test the voters. */
async function reportedObstacle(client: KafkaClient, id: number, liveIds: readonly number[]) {
  const quorum = await knownVoters(client)
  const isUnknown = quorum instanceof ClientError
  if (!isUnknown && (quorum.length < 2 || quorum.every((voter) => voter.id !== id))) return null
  const listed = await knownProblems(client, liveIds)
  const problems = listed instanceof ClientError ? [] : listed
  if (isUnknown) {
    const failure = problems.find(({ name }) => name === 'quorum_unavailable' || name === 'voter_down')
    return failure === undefined ? null : { problem: NO_QUORUM, hint: failure.remedy }
  }
  const voterIds = quorum.map((voter) => voter.id)
  const down = withFaults(quorum, listedFaults(problems)).filter(({ state }) => state === 'down')
  return majorityObstacle(
    id,
    voterIds,
    down.map((voter) => voter.id),
  )
}

/** While all other voters serve, waiting gains nothing, so even one of two may stop. */
export function majorityObstacle(
  id: number,
  voterIds: readonly number[],
  downIds: readonly number[],
  reasons: readonly string[] = [],
) {
  const hint = [`Voters that are down: ${downIds.join(', ')}`, ...reasons].join('; ')
  const servingCount = voterIds.length - downIds.length
  // Without a controller, no broker can hand over its leaderships or register again.
  if (2 * servingCount <= voterIds.length) return { problem: NO_QUORUM, hint }
  const isNeeded = voterIds.includes(id) && !downIds.includes(id) && 2 * (servingCount - 1) <= voterIds.length
  return isNeeded && downIds.length > 0
    ? { problem: `without node ${id}, the voters would have no majority`, hint }
    : null
}
