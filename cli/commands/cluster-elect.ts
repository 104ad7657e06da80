// milena cluster elect: returns partitions to their preferred leaders, or with --unclean ends their waits for replicas.

import type { Command } from 'commander'
import { electPreferredLeaders, preferLeader } from '../../client/admin/reassignments.ts'
import { describeTopics, listTopics, type PartitionDescription, selectPartitions } from '../../client/admin/topics.ts'
import { describeWaits, endWaits, hasCandidate, type ReplicaEnd, type Wait } from '../../client/admin/waits.ts'
import { ClientError } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { partitionKey } from '../../client/partitions.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import {
  AUDIT_TOPIC,
  CATALOG_TOPIC,
  GROUP_TOPIC,
  MOVES_TOPIC,
  SHARE_TOPIC,
  TRANSACTION_TOPIC,
} from '../../protocol/internal-topics.ts'
import { brokersText } from '../../protocol/problem-entries.ts'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { destructive, duration, examples, integer, repeated } from '../options.ts'
import { snakeCase } from '../output/json.ts'
import { countOf } from '../output/units.ts'
import { noteBackups } from './backups/saved-records.ts'
import { reportErrors } from './partial-failure.ts'
import { numberList } from './position.ts'

interface Options {
  readonly unclean?: boolean
  readonly topic?: string[]
  readonly partition?: number[]
  readonly leader?: number
  readonly wait?: number
}

const WAIT_MS = 30_000

export const CONTENTS: ReadonlyMap<string, string> = new Map([
  [GROUP_TOPIC, "groups' offsets; consumers would read records again"],
  [TRANSACTION_TOPIC, 'the state of transactions; some could stay open'],
  [SHARE_TOPIC, 'acknowledgements; queues would deliver messages again'],
  [CATALOG_TOPIC, 'users, queues and encryption keys; a topic whose key is lost cannot be read'],
  [AUDIT_TOPIC, 'audit events'],
  [MOVES_TOPIC, 'the progress of delays and views; records could be delivered twice'],
])

export function registerElect(cluster: Command, context: Context): void {
  examples(
    destructive(cluster.command('elect')),
    'milena cluster elect',
    'milena cluster elect --unclean --dry-run     # which partitions wait, and what would be lost',
    'milena cluster elect --unclean --topic orders --partition 3',
  )
    .description('Return each partition to its preferred leader, or end its wait for a replica')
    .option('--unclean', 'Serve waiting partitions without their absent or unreadable replicas; this can lose records')
    .option('--topic <topic>', 'Only this topic; may be repeated', repeated(String))
    .option('-p, --partition <list>', 'Only these partitions of the topic, such as 0,2', numberList)
    .option('--leader <node>', 'First make this in-sync replica the preferred leader; needs --topic', integer(0))
    .option('--wait <duration>', 'With --unclean: how long to wait until they are served (default: 30s)', duration)
    .action(async (options: Options) => {
      if (options.partition && options.topic?.length !== 1) throw new UsageError('--partition needs one --topic')
      if (options.wait !== undefined && !options.unclean) throw new UsageError('--wait needs --unclean')
      if (options.leader !== undefined && (options.unclean || !options.topic)) {
        throw new UsageError('--leader needs --topic, and cannot be used with --unclean')
      }
      const partitions = await select(await context.kafka(), options)
      if (options.unclean) await electUncleanly(context, partitions, options.wait ?? WAIT_MS)
      else await electPreferred(context, partitions, options.leader)
    })
}

async function select(client: KafkaClient, { topic: names, partition }: Options): Promise<PartitionDescription[]> {
  const topics = await (names
    ? describeTopics(client, [...new Set(names)])
    : listTopics(client, { includeInternal: true }))
  return topics.flatMap((topic) => selectPartitions(topic, partition))
}

async function electPreferred(context: Context, partitions: readonly PartitionDescription[], leaderId?: number) {
  const { output, isDryRun } = context
  const client = await context.kafka()
  if (leaderId !== undefined) await preferLeader(client, partitions, leaderId, isDryRun)
  const displaced = partitions.filter(({ leader, replicas }) => leader !== (leaderId ?? replicas[0]))
  const { elected, failures } = isDryRun
    ? { elected: displaced.map(({ topic, partition }) => ({ topic, partition })), failures: [] }
    : await electPreferredLeaders(client, displaced)
  const done = `${isDryRun ? 'Would move' : 'Moved'} the leadership of ${countOf(elected.length, 'partition')}.`
  output.result(
    { elected, dry_run: isDryRun },
    displaced.length > 0 ? done : 'Every partition has its preferred leader.',
  )
  const errors = failures.map(({ error }) => error)
  reportErrors(context, errors)
}

async function electUncleanly(context: Context, partitions: readonly PartitionDescription[], limitMs: number) {
  const { output, isDryRun } = context
  const client = await context.kafka()
  const { waits, failures } = await describeWaits(client, partitions)
  const unasked = failures.map(({ error }) => error)
  for (const error of unasked) {
    if (error.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) throw error
    if (error.kind === 'unsupported') output.warn(`${error.message}, so its logs and its own waits are not shown`)
  }
  for (const line of waits.flatMap(explain)) {
    if (!output.isJson) output.line(line)
    else if (!isDryRun) output.note(line)
  }
  await noteBackups(context, waits.filter(mayLoseRecords).map(recordsAtStake))
  const endable = waits.filter(hasCandidate)
  const count = countOf(endable.length, 'partition')
  if (endable.length > 0) await context.confirm(`Accept these losses in ${count}?`)
  const { elected, errors } = isDryRun ? { elected: [], errors: [] } : await endWaits(client, endable, limitMs)
  output.result(snakeCase({ waits, elected, dryRun: isDryRun }), () => {
    if (waits.length === 0) output.line('No partition was found that waits for a replica.')
    else if (isDryRun) output.line(`Would end the wait of ${count}.`)
    for (const one of elected) output.line(`${partitionKey(one)} is served by broker ${one.leader}.`)
    if (elected.length > 0) output.note('A replica that returns keeps what was lost; see milena set-aside list.')
  })
  const stranded = isDryRun ? [] : waits.filter((wait) => !hasCandidate(wait))
  reportErrors(context, [
    ...errors,
    ...stranded.map(
      (wait) => new ClientError(ErrorCode.LEADER_NOT_AVAILABLE, `${partitionKey(wait)} has no replica to elect`),
    ),
    ...unasked.filter(({ kind }) => kind !== 'unsupported'),
  ])
}

const mayLoseRecords = ({ without, keptEndOffset, committedEndOffset }: Wait): boolean =>
  without.length > 0 || keptEndOffset === null || committedEndOffset > keptEndOffset

const recordsAtStake = ({ topic, partition, keptEndOffset }: Wait) => ({
  topic,
  partition,
  ...(keptEndOffset !== null && keptEndOffset > 0 && { fromOffset: keptEndOffset }),
})

function explain(wait: Wait): string[] {
  const contents = CONTENTS.get(wait.topic)
  const details = [
    ...wait.replicas.map(replicaText),
    lossText(wait),
    ...(contents ? [`Its records are ${contents}.`] : []),
  ]
  return [`${partitionKey(wait)}: ${waitText(wait)}`, ...details.map((line) => `  ${line}`), '']
}

function waitText({ leader, reason, awaited, leftMs }: Wait): string {
  if (leader === null)
    return awaited.length === 0 ? 'has no leader' : `has no leader, and waits for ${brokersText(awaited)}`
  if (reason === 'copying') return `broker ${leader} is elected, and copies the records that it lacks`
  const limit = leftMs === null ? 'without a limit' : `for another ${Math.ceil(leftMs / 1000)} s`
  return `broker ${leader} is elected, and waits for ${brokersText(awaited)} ${limit}`
}

function replicaText({ brokerId, state, endOffset, lastEpoch }: ReplicaEnd): string {
  const end = `ends at offset ${endOffset}${lastEpoch === -1 ? '' : `, in leader epoch ${lastEpoch}`}`
  const texts = {
    running: end,
    down: 'is down',
    unreadable: endOffset === null ? 'has no readable log' : `${end}, but cannot be copied`,
    missing: 'runs without the disk or folder that holds its log',
    unknown: 'does not tell where its log ends',
  }
  return `Broker ${brokerId} ${texts[state]}.`
}

function lossText(wait: Wait): string {
  const { without, keptEndOffset, committedEndOffset } = wait
  if (!hasCandidate(wait))
    return 'No replica can be elected. Start one of these brokers, with an empty disk if all theirs are lost.'
  if (without.length === wait.replicas.length) return `Would lose: the records that were on ${brokersText(without)}.`
  if (keptEndOffset === null) return 'Would lose: every record that the elected replica lacks.'
  const losses = []
  if (committedEndOffset > keptEndOffset)
    losses.push(`the committed offsets ${keptEndOffset} to ${committedEndOffset - 1}`)
  const fromOffset = Math.max(keptEndOffset, committedEndOffset)
  if (without.length > 0) losses.push(`any records from offset ${fromOffset} on that are on ${brokersText(without)}`)
  return `Would lose: ${losses.join(', and ') || 'no record that is known to be committed'}.`
}
