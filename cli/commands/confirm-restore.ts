// The subcommand `confirm`: shows what a restored cluster would delete, and then lets it.

import type { Command } from 'commander'
import { callBackups } from '../../client/admin/backups.ts'
import type { PendingDeletions, RollbackDeletions } from '../../protocol/backups.ts'
import type { Context } from '../context.ts'
import { destructive, examples } from '../options.ts'
import { snakeCase } from '../output/json.ts'
import type { Output } from '../output/output.ts'
import { countOf, sizeText } from '../output/units.ts'
import { noteBackups } from './backups/saved-records.ts'
import { printPoints } from './backups/show.ts'

export function registerConfirm(parent: Command, context: Context): void {
  examples(destructive(parent.command('confirm')), `milena ${parent.name()} confirm --dry-run`)
    .description('Show what a restored cluster would delete, and let its retention and deletions begin')
    .action(() => confirm(context))
}

async function confirm(context: Context): Promise<void> {
  const { output, isDryRun } = context
  const client = await context.kafka()
  const pending = await callBackups(client, 'pending')
  if (pending === null) return output.result({ is_confirmed: true }, 'No restore awaits a confirmation.')
  if (!output.isJson) printPending(output, pending)
  await noteBackups(
    context,
    pending.topics.map(({ name }) => ({ topic: name })),
  )
  await context.confirm(
    pending.setBack || pending.restoredTopics || pending.awaitsNodes
      ? 'Are all settings up to date, and may the cluster delete that?'
      : 'Is the old cluster gone for good, and may this one delete that?',
  )
  if (!isDryRun) await callBackups(client, 'confirm')
  output.result(
    snakeCase({ ...pending, isConfirmed: !isDryRun }),
    isDryRun ? 'Nothing was changed.' : `Confirmed the ${pending.awaitsNodes ? 'metadata' : 'restore'}.`,
  )
}

function printPending(output: Output, pending: PendingDeletions): void {
  const { topics, deletedTopics, points, setBack: rollback, restoredTopics, instances, awaitsNodes } = pending
  if (awaitsNodes) output.line('Too few nodes have started. They may have newer settings, users and ACLs.')
  if (restoredTopics) output.line(`These topics were restored: ${restoredTopics.join(', ')}.`)
  output.line(topics.length === 0 ? 'Retention would delete no record now.' : 'Retention would delete up to this much:')
  if (topics.length > 0) {
    output.table(topics, [
      ['TOPIC', ({ name }) => name],
      ['RETENTION-MS', ({ retentionMs }) => retentionMs],
      ['EXPIRED-OFFSETS', ({ expiredCount }) => expiredCount ?? 'unknown', 'right'],
      ['OF', ({ offsetCount }) => offsetCount],
      ['ABOVE-SIZE-LIMIT', ({ excessSize }) => sizeText(excessSize), 'right'],
    ])
  }
  if (instances) printInstances(output, instances)
  if (deletedTopics.length > 0) output.line(`These topics were deleted after the restore: ${deletedTopics.join(', ')}.`)
  if (rollback) printRollback(output, rollback)
  if (awaitsNodes) output.line('If the cluster takes backups, those beyond milena.backup.retention.ms would expire.')
  if (awaitsNodes || restoredTopics || rollback?.hasBucket === false) return
  output.line(`${countOf(points.length, 'inherited restore point')} would expire now.`)
  if (points.length > 0) printPoints(output, points)
  output.line(
    "The bucket would lose all records that no remaining point has, including the old cluster's last uploads.",
  )
}

function printInstances(output: Output, instances: NonNullable<PendingDeletions['instances']>): void {
  output.line('In the dedicated instances, retention would delete up to this much:')
  output.table(instances, [
    ['INSTANCE', ({ id }) => id],
    ['TOPICS', ({ deletions }) => deletions?.topicCount ?? 'unknown', 'right'],
    ['EXPIRED-OFFSETS', ({ deletions }) => deletions?.expiredCount ?? 'unknown', 'right'],
    ['ABOVE-SIZE-LIMIT', ({ deletions }) => (deletions ? sizeText(deletions.excessSize) : 'unknown'), 'right'],
  ])
}

function printRollback(output: Output, pending: RollbackDeletions): void {
  const list = (text: string, names: readonly string[]): void => {
    if (names.length > 0) output.line(`${text}: ${names.join(', ')}.`)
  }
  const unknown = (flag: 'hasDataKey' | 'isInBucket') =>
    pending.unknownTopics.filter((topic) => topic[flag]).map(({ id, name }) => (name ? `${name} (${id})` : id))
  list('Compaction would keep only the last record of each key in', pending.compactedTopics)
  list('These mirrored topics would lose the records that their source has deleted', pending.mirroredTopics)
  list('Tiering or backups are off for these topics, so the bucket would give up their records', pending.unsavedTopics)
  list('The bucket would give up the records of these unknown topics', unknown('isInBucket'))
  list('These unknown topics would lose their data keys, and become unreadable for good', unknown('hasDataKey'))
  output.line('Groups would lose their positions in unknown topics.')
  output.line('Set-aside records would begin to expire. See milena set-aside list, and export those that you need.')
}
