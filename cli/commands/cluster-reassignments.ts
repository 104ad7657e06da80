// milena cluster reassignments and milena cluster cancel: the moves in progress, whoever started them.

import type { Command } from 'commander'
import { describeAutomaticMoves } from '../../client/admin/automatic-moves.ts'
import { cancelReassignments, listReassignments, reassignmentProgress } from '../../client/admin/reassignments.ts'
import { setThrottles } from '../../client/admin/throttles.ts'
import { describeTopics } from '../../client/admin/topics.ts'
import { hasCode } from '../../client/errors.ts'
import { partitionKey } from '../../client/partitions.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { Context } from '../context.ts'
import { ExitCode } from '../failure.ts'
import { destructive, examples, repeated } from '../options.ts'
import { snakeCase } from '../output/json.ts'
import { countOf, sizeText } from '../output/units.ts'
import { byteRate } from './byte-rate.ts'
import { cleanUpThrottles, finish, follow } from './cluster-run.ts'
import { reportErrors } from './partial-failure.ts'
import { QueueNames } from './queue-resources.ts'

const NONE = 'No reassignment is in progress.'

export function registerReassignments(cluster: Command, context: Context): void {
  examples(
    cluster.command('reassignments'),
    'milena cluster reassignments --watch',
    'milena cluster reassignments --throttle 200MB',
  )
    .description('Show the moves in progress; if there are none, remove the throttles of finished ones')
    .option('-w, --watch', 'Follow them to their end, then elect preferred leaders and remove the throttles')
    .option('--throttle <rate>', 'Change their bytes per second for each broker', byteRate)
    .action((options: { watch?: boolean; throttle?: number }) => show(context, options))

  examples(destructive(cluster.command('cancel')), 'milena cluster cancel', 'milena cluster cancel --topic orders')
    .description('Cancel the moves in progress; their partitions keep their old replicas')
    .option('-t, --topic <topic>', 'Only those of this topic; may be repeated', repeated(String))
    .action(({ topic }: { topic?: string[] }) => cancel(context, topic))
}

async function show(context: Context, { watch, throttle }: { watch?: boolean; throttle?: number }): Promise<void> {
  const { output } = context
  const client = await context.kafka()
  const progress = await reassignmentProgress(client)
  const automatic = await describeAutomaticMoves(
    client,
    progress.map(({ topic }) => topic),
  )
  const running = progress.map((one) => ({ ...one, automatic: automatic.get(partitionKey(one))?.reason ?? null }))
  const manual = running.filter((one) => one.automatic === null)
  if (throttle !== undefined) {
    await setThrottles(client, manual, throttle)
    if (manual.length < running.length) output.warn('automatic moves follow milena.auto.balance.bytes.per.second')
  }
  const names = await QueueNames.of(
    context,
    running.map(({ topic }) => topic),
  )
  output.result(snakeCase(running), () =>
    output.table(
      running,
      [
        ['TOPIC', (one) => names.label(one.topic)],
        ['PARTITION', (one) => one.partition],
        ['TO', (one) => one.to],
        ['ADDING', (one) => one.adding],
        ['REMOVING', (one) => one.removing],
        ['COPIED', (one) => sizeText(one.copiedBytes), 'right'],
        ['TOTAL', (one) => (one.totalBytes === null ? null : sizeText(one.totalBytes)), 'right'],
        ['AUTOMATIC', (one) => one.automatic],
      ],
      NONE,
    ),
  )
  if (manual.length === 0) {
    await cleanUpThrottles(context).catch((error: unknown) => {
      if (!hasCode(error, ErrorCode.CLUSTER_AUTHORIZATION_FAILED, ErrorCode.TOPIC_AUTHORIZATION_FAILED)) throw error
      output.warn('throttles of finished moves remain, and you are not authorized to remove them')
    })
  }
  if (!watch || running.length === 0) return
  const moves = running.map((one) => ({ ...one, bytes: one.totalBytes }))
  if (!(await follow(context, moves, context.interruption()))) {
    output.note('The moves go on; milena cluster cancel stops them.')
    context.exitCode = ExitCode.INTERRUPTED
  } else if (await finish(context, moves)) output.note('Done.')
}

async function cancel(context: Context, topics: readonly string[] | undefined): Promise<void> {
  const { output, isDryRun } = context
  const client = await context.kafka()
  if (topics !== undefined) await describeTopics(client, topics)
  const running = (await listReassignments(client)).filter(({ topic }) => topics?.includes(topic) ?? true)
  if (running.length > 0) await context.confirm(`Cancel the moves of ${countOf(running.length, 'partition')}?`)
  const failures = isDryRun ? [] : await cancelReassignments(client, running)
  const failed = new Set(failures.map(partitionKey))
  const cancelled = running.filter((one) => !failed.has(partitionKey(one)))
  const done = `${isDryRun ? 'Would cancel' : 'Cancelled'} the moves of ${countOf(cancelled.length, 'partition')}.`
  output.result({ cancelled, dry_run: isDryRun }, running.length === 0 ? NONE : done)
  const errors = failures.map(({ error }) => error)
  reportErrors(context, errors)
  if (!isDryRun) await cleanUpThrottles(context)
}
