// Before a command gives up records, it says whether a backup has them. A failure to find that out never stops it.

import { callBackups } from '../../../client/admin/backups.ts'
import { backupText, NO_BACKUP, type Point, type Records, textOfAll } from '../../../client/admin/saved-records.ts'
import { asClientError, ClientError } from '../../../client/errors.ts'
import type { Context } from '../../context.ts'
import type { Output } from '../../output/output.ts'

export const UNKNOWN = 'it is unknown whether a backup has these records'

export const noteSentence = (output: Output, text: string): void =>
  output.note(text.charAt(0).toUpperCase() + text.slice(1))

export async function noteBackups<Some extends Records>(
  context: Context,
  all: readonly Some[],
  textOf: (point: Point, records: Some) => string = backupText,
): Promise<void> {
  if (all.length === 0) return
  const topic = all.every((one) => one.topic === all[0]!.topic) ? all[0]!.topic : null
  await note(context, topic, (point) => all.map((records) => textOf(point, records)))
}

/** For a change that concerns all topics. */
export const noteBackupOfAll = (context: Context): Promise<void> => note(context, null, (point) => [textOfAll(point)])

/** Says nothing of Apache Kafka. */
async function note(context: Context, topic: string | null, textsOf: (point: Point) => string[]): Promise<void> {
  const { output } = context
  const point = await callBackups(await context.kafka(), 'saved', { topic }).catch(asClientError)
  if (point === null) noteSentence(output, NO_BACKUP)
  else if (!(point instanceof ClientError)) for (const text of textsOf(point)) noteSentence(output, text)
  else if (point.kind !== 'unsupported') noteSentence(output, `${UNKNOWN}: ${point.message}`)
}
