// The subcommands `restore`, which brings a topic back, and `progress`, which shows how far a restore has come.

import type { Command } from 'commander'
import { callBackups, restoreTopic } from '../../../client/admin/backups.ts'
import { ClientError } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { retry } from '../../../host/scheduling/retry.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { RestoreGap, RestoreProgress } from '../../../protocol/backups.ts'
import type { Context } from '../../context.ts'
import { CommandFailure, ExitCode } from '../../failure.ts'
import { examples } from '../../options.ts'
import { snakeCase } from '../../output/json.ts'
import type { Output } from '../../output/output.ts'
import { countOf, sizeText } from '../../output/units.ts'
import { progressBar } from './show.ts'

const POLL_MS = 500
/** The command outlasts a problem or an election for so long without any progress. The restore itself goes on. */
const PATIENCE_MS = 30_000

interface RestoreOptions {
  readonly point?: string
  readonly as?: string
  readonly acceptGaps?: true
  readonly dryRun?: true
  readonly wait: boolean
}

export function registerRestore(backups: Command, context: Context, pointName: (text: string) => string): void {
  const lines = ['orders', 'orders --point 2026-01-31T09:00:00Z --as orders-before']
  examples(backups.command('restore'), ...lines.map((line) => `milena backups restore ${line}`))
    .description('Bring a topic back from a restore point, with its settings and its encryption')
    .argument('<topic>', 'Its name in the restore point')
    .option('--point <point>', 'An id or a time. Default: the newest point that has the topic', pointName)
    .option('--as <name>', 'A new name. An existing topic is never overwritten')
    .option('--accept-gaps', 'Leave out the records that the bucket has lost')
    .option('--dry-run', 'Show what would be restored, and change nothing')
    .option('--no-wait', 'Return once the restore has begun')
    .action((topic: string, options: RestoreOptions) => restore(context, topic, options))

  examples(backups.command('progress'), 'milena backups progress --wait')
    .description('Show the topics that are being restored, the time left, and the records that were left out')
    .option(
      '--wait',
      'Wait until all topics are served and have enough replicas, and exit with 1 if the restore is stuck',
    )
    .action(async ({ wait }: { wait?: true }) => {
      const client = await context.kafka()
      const progress = wait ? await follow(context, client, null) : await callBackups(client, 'progress')
      context.output.result(snakeCase(progress), () => printProgress(context.output, progress))
    })
}

async function restore(context: Context, topic: string, options: RestoreOptions): Promise<void> {
  const { output } = context
  const { point = null, as: name = topic, acceptGaps: acceptsGaps = false, dryRun: validateOnly = false } = options
  const restored = await restoreTopic(await context.kafka(), { topic, name, point, acceptsGaps, validateOnly })
  const isServed = options.wait && !validateOnly
  const progress = isServed ? await follow(context, await context.kafka(), name) : null
  const [gaps, shortage] = [progress?.gaps ?? [], progress?.shortage]
  output.result(snakeCase({ ...restored, isServed, gaps, shortage }), () => {
    const verb = validateOnly ? 'Would restore' : isServed ? 'Restored' : 'Restoring'
    const contents = `${countOf(restored.partitionCount, 'partition')} and ${sizeText(restored.size)}`
    const time = new Date(restored.point.timeMs).toISOString()
    output.line(`${verb} ${name} with ${contents} from point ${restored.point.id} of ${time}.`)
    printGaps(output, gaps)
    printShortage(output, shortage)
    if (!validateOnly) output.line('Its retention is off until you run milena backups confirm.')
  })
}

/** Resolves when the topic is served and has enough replicas, or all of them. */
export async function follow(context: Context, client: KafkaClient, topic: string | null): Promise<RestoreProgress> {
  const held = (await context.host()).hold?.()
  return await poll(context, client, topic).finally(() => held?.cancel())
}

async function poll(context: Context, client: KafkaClient, topic: string | null): Promise<RestoreProgress> {
  const host = await context.host()
  const pauses = { firstMs: POLL_MS, maxMs: POLL_MS, isRetried: (error: unknown) => error instanceof ClientError }
  // A topic that is served leaves the list, so the largest total stands for the whole.
  let [size, lastLeft, deadlineMs] = [0, '', 0]
  for (; ; await sleep(host.timers, POLL_MS)) {
    const progress = await retry(host, { ...pauses, deadlineMs }, () => callBackups(client, 'progress', { topic }))
    const { topics, leftMs } = progress
    if (topics.length === 0) return progress
    const leftSize = topics.reduce((all, one) => all + one.size - one.doneSize, 0)
    size = Math.max(size, leftSize + topics.reduce((all, { doneSize }) => all + doneSize, 0))
    const problem = topics.find((one) => one.problem !== null)?.problem
    const awaiting = countAwaitingReplicas(topics)
    const left = `${leftSize} ${awaiting}`
    if (!problem || left !== lastLeft) deadlineMs = host.clock.monotonic() + PATIENCE_MS
    else if (host.clock.monotonic() >= deadlineMs) {
      throw new CommandFailure(`the restore is stuck, and keeps trying: ${problem}`, ExitCode.FAILED)
    }
    lastLeft = left
    const download = `${progressBar(size - leftSize, size)}; time left: ${timeLeft(leftMs)}`
    context.output.progress(
      leftSize > 0 || awaiting === 0 ? download : `copying ${countOf(awaiting, 'partition')} to other nodes`,
    )
  }
}

const countAwaitingReplicas = (topics: RestoreProgress['topics']): number =>
  topics.reduce((all, { partitionsAwaitingReplicas = 0 }) => all + partitionsAwaitingReplicas, 0)

function timeLeft(leftMs: number | null): string {
  if (leftMs === null) return 'unknown'
  return leftMs < 120_000 ? `${Math.ceil(leftMs / 1000)} s` : `${Math.ceil(leftMs / 60_000)} min`
}

function printProgress(output: Output, { topics, leftMs, gaps, shortage }: RestoreProgress): void {
  output.table(
    topics,
    [
      ['TOPIC', ({ name }) => name],
      ['POINT', ({ point }) => point || null],
      ['DOWNLOADED', ({ point, doneSize }) => (point ? sizeText(doneSize) : 'all'), 'right'],
      ['OF', ({ point, size }) => (point ? sizeText(size) : null), 'right'],
      ['PROBLEM', ({ problem }) => problem],
    ],
    'No topic is being restored.',
  )
  if (topics.length > 0) output.line(`Time left: ${timeLeft(leftMs)}.`)
  const awaiting = countAwaitingReplicas(topics)
  if (awaiting > 0) output.line(`Writes with acks=all wait for the replicas of ${countOf(awaiting, 'partition')}.`)
  printGaps(output, gaps)
  printShortage(output, shortage)
}

function printShortage(output: Output, shortage: RestoreProgress['shortage']): void {
  if (shortage === undefined) return
  const { nodeCount, topicCount, belowMinIsrCount } = shortage
  const nodes = countOf(nodeCount, 'node')
  output.line(`The cluster has ${nodes}, which is too few for the replicas of ${countOf(topicCount, 'topic')}.`)
  if (belowMinIsrCount === 0) return
  output.line(
    `In ${belowMinIsrCount} of them, acks=all is acknowledged on ${nodes} in spite of min.insync.replicas, so losing ` +
      `${nodeCount === 1 ? 'its disk' : 'their disks'} loses such records.`,
  )
  output.line(
    'If more nodes are to join, start them, and run milena backups progress --wait before you start applications.',
  )
}

function printGaps(output: Output, gaps: RestoreProgress['gaps']): void {
  for (const gap of gaps) output.line(gapText(gap))
}

export function gapText({ topic, partition, firstOffset, lastOffset, abortedCount }: RestoreGap): string {
  const aborted = abortedCount === 0 ? '' : `, which aborted ${countOf(abortedCount, 'open transaction')}`
  return `${topic}-${partition} lacks offsets ${firstOffset} to ${lastOffset}${aborted}.`
}
