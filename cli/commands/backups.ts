// milena backups: lists, takes and verifies restore points, and restores from them. backups/show.ts prints them.

import { type Command, InvalidArgumentError } from 'commander'
import { callBackups } from '../../client/admin/backups.ts'
import { isComplete, isPointName, type VerifyStep } from '../../protocol/backups.ts'
import type { Context } from '../context.ts'
import { ExitCode } from '../failure.ts'
import { examples } from '../options.ts'
import { snakeCase } from '../output/json.ts'
import { countOf, sizeText } from '../output/units.ts'
import { registerRestore } from './backups/restore.ts'
import { printPoint, printPoints, progressBar, warnOfDamage } from './backups/show.ts'
import { type Source, type SourceOptions, sourceOf } from './backups/source.ts'
import { registerConfirm } from './confirm-restore.ts'

const POINT = [
  '[point]',
  'An id, or a time such as 2026-01-31T09:00:00Z. Default: the newest point',
  pointName,
] as const

export function pointName(text: string): string {
  if (isPointName(text)) return text
  throw new InvalidArgumentError('Give an id, or a time with its zone such as 2026-01-31T09:00:00Z.')
}

export function register(backups: Command, context: Context): void {
  const { output } = context
  const reading = (verb: string, ...lines: string[]) =>
    examples(backups.command(verb), ...lines.map((line) => `milena backups ${verb} ${line}`.trim())).option(
      '--bucket [file]',
      "Read the bucket without a cluster, by a node's properties file or the KAFKA_* variables. " +
        "To show or verify topics, these must include the cluster's master key, if it has one",
    )

  reading('list', '', '--topic orders', '--bucket server.properties')
    .alias('ls')
    .description('List the restore points')
    .option('--topic <name>', 'Only the points that have the records of this topic or queue')
    .action(async (options: SourceOptions & { topic?: string }) => {
      const points = await (await sourceOf(context, options))('list', { topic: options.topic ?? null })
      output.result(snakeCase(points), () => printPoints(output, points))
      warnOfDamage(output, points)
    })

  reading('describe', '1234')
    .description('Show the topics and queues of a restore point')
    .argument(...POINT)
    .action(async (name: string | undefined, options: SourceOptions) => {
      const point = await (await sourceOf(context, options))('describe', { point: name ?? null })
      output.result(snakeCase(point), () => printPoint(output, point))
      warnOfDamage(output, [point])
    })

  reading('verify', '', '1234 --bucket server.properties')
    .description('Read all records of a restore point from the bucket, and exit with 1 if any is missing or damaged')
    .argument(...POINT)
    .action(async (name: string | undefined, options: SourceOptions) =>
      verify(context, await sourceOf(context, options), name ?? null),
    )

  examples(backups.command('take').alias('create'), 'milena backups take')
    .description('Take a restore point now, and exit with 1 if it is partial')
    .action(() => take(context, 'take'))

  examples(backups.command('start-over'), 'milena backups start-over')
    .description('Begin the backup anew if the bucket is empty, and take a restore point')
    .action(() => take(context, 'startOver'))

  registerRestore(backups, context, pointName)
  registerConfirm(backups, context)
}

async function take(context: Context, kind: 'take' | 'startOver'): Promise<void> {
  const { output } = context
  const point = await callBackups(await context.kafka(), kind)
  output.result(snakeCase(point), `Took restore point ${point.id}.`)
  for (const line of point.lacking) output.warn(`the point lacks the newest state of ${line}`)
  for (const omission of point.omissions ?? []) output.warn(`the point lacks ${omission}`)
  warnOfDamage(output, [point])
  if (!isComplete(point)) context.exitCode = ExitCode.FAILED
}

async function verify(context: Context, source: Source, name: string | null): Promise<void> {
  const { output } = context
  const faults: VerifyStep['faults'][number][] = []
  let [point, size] = [name, 0]
  let cursor: VerifyStep['cursor'] = null
  do {
    const step: VerifyStep = await source('verify', { point, cursor })
    point = step.point
    cursor = step.cursor
    size += step.size
    faults.push(...step.faults)
    output.progress(progressBar(size, step.totalSize))
  } while (cursor !== null)
  output.result({ point, size, faults }, () => {
    for (const { topic, partition, fault } of faults) output.line(`${topic}-${partition}: ${fault}`)
    const verdict = faults.length === 0 ? 'is sound' : `has ${countOf(faults.length, 'fault')}`
    output.line(`Restore point ${point} ${verdict}; ${sizeText(size)} were checked.`)
  })
  if (faults.length > 0) context.exitCode = ExitCode.FAILED
}
