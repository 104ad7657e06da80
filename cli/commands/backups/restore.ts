// The subcommands `restore`, which brings a topic or a queue back, and `progress`, which shows how far that has come.

import type { Command } from 'commander'
import { callBackups, restoreQueue, restoreTopic } from '../../../client/admin/backups.ts'
import { ClientError } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { retry } from '../../../host/scheduling/retry.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { RestoreGap, RestoreProgress } from '../../../protocol/backups.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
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
  readonly queue?: true
  readonly project?: string
  readonly acceptGaps?: true
  readonly dryRun?: true
  readonly wait: boolean
}

export function registerRestore(backups: Command, context: Context, pointName: (text: string) => string): void {
  const lines = ['orders', 'orders --point 2026-01-31T09:00:00Z --as orders-before', 'emails --queue']
  examples(backups.command('restore'), ...lines.map((line) => `milena backups restore ${line}`))
    .description('Bring a topic or a queue back from a restore point, with its settings and its encryption')
    .argument('<name>', "Its name in the restore point, or a queue's id")
    .option('--point <point>', 'An id or a time. Default: the newest point that has it', pointName)
    .option('--as <name>', 'A new name. Nothing that exists is overwritten')
    .option('--queue', 'Take the queue of this name, even if a topic has the name too')
    .option('--project <name>', "The queue's project, if several have a queue of this name")
    .option('--accept-gaps', 'Leave out the records that the bucket has lost')
    .option('--dry-run', 'Show what would be restored, and change nothing')
    .option('--no-wait', 'Return once the restore has begun')
    .action((name: string, options: RestoreOptions) => restore(context, name, options))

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

/** A name stands for a topic if the backup has one, and otherwise for a queue. */
async function begin(client: KafkaClient, source: string, options: RestoreOptions) {
  const { point = null, as: name = null, project = null } = options
  const request = { point, acceptsGaps: options.acceptGaps ?? false, validateOnly: options.dryRun ?? false }
  const asQueue = () => restoreQueue(client, { ...request, queue: source, project, name })
  if (options.queue || project !== null) return await asQueue()
  const isNotFound = (error: unknown) =>
    error instanceof ClientError && error.errorCode === ErrorCode.RESOURCE_NOT_FOUND
  return await restoreTopic(client, { ...request, topic: source, name: name ?? source }).catch((error: unknown) => {
    if (!isNotFound(error)) throw error
    return asQueue().catch((other: unknown) => Promise.reject(isNotFound(other) ? error : other))
  })
}

async function restore(context: Context, source: string, options: RestoreOptions): Promise<void> {
  const { output } = context
  const client = await context.kafka()
  const restored = await begin(client, source, options)
  const isServed = options.wait && !options.dryRun
  const topics = 'topics' in restored ? restored.topics : [restored.name]
  const progress: RestoreProgress[] = []
  for (const topic of isServed ? topics : []) progress.push(await follow(context, client, topic))
  const [gaps, shortage] = [progress.flatMap((one) => one.gaps), progress[0]?.shortage]
  output.result(snakeCase({ ...restored, isServed, gaps, shortage }), () => {
    const verb = options.dryRun ? 'Would restore' : isServed ? 'Restored' : 'Restoring'
    const what =
      'topics' in restored
        ? `the queue ${restored.name} of the project ${restored.project} with`
        : `${restored.name} with ${countOf(restored.partitionCount, 'partition')} and`
    const time = new Date(restored.point.timeMs).toISOString()
    output.line(`${verb} ${what} ${sizeText(restored.size)} from point ${restored.point.id} of ${time}.`)
    printGaps(output, gaps)
    printShortage(output, shortage)
    if (!options.dryRun) output.line('Its retention is off until you run milena backups confirm.')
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
