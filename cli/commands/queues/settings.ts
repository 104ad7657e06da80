// The options of create and update, the fields that they become, and how a queue's settings are shown.

import { type Command, InvalidArgumentError, Option } from 'commander'
import {
  ATTEMPTS,
  BACKOFF,
  changedBackoffFields,
  type DefaultSet,
  type Fields,
  NUMBERS,
  type NumericSetting,
  parseField,
  REFERENCES,
  rangeText,
  SWITCHES,
  type Table,
  UNITS,
} from '../../../protocol/queue-settings.ts'
import type { ShownBackoff } from '../../../service/api/dms/queues/settings.ts'
import { UsageError } from '../../arguments.ts'
import type { Context } from '../../context.ts'
import { repeated } from '../../options.ts'
import { countOf, sizeText } from '../../output/units.ts'
import { findQueue, listQueues, type Queue, type QueueRef } from './api.ts'
import { durationText } from './durations.ts'

/** The options of the table's other rows are read by `fieldsOf`. */
export interface SettingOptions {
  readonly defaults?: DefaultSet
  readonly description?: string
  readonly maxAttempts?: number | undefined
  readonly deadLetterQueue?: string | false
  readonly allowSource?: string[] | false
  readonly sqsGroup?: string
}

const negated = (flag: string): string => flag.replace('--', '--no-')

export function settingOptions(command: Command): Command {
  const { deadLetterQueueId: target, allowedSourceIds: sources, sqsGroup } = REFERENCES
  command.option('--description <text>', 'What the queue is for')
  for (const row of Object.values({ ATTEMPTS, ...NUMBERS, ...BACKOFF })) command.addOption(numericOption(row))
  for (const { flag, doc, docOff } of Object.values(SWITCHES)) command.option(flag, doc).option(negated(flag), docOff)
  return command
    .option(`${target.flag} <queue>`, target.doc)
    .option(negated(target.flag), 'Each group keeps its dead letters')
    .option(`${sources.flag} <queue>`, `${sources.doc}; may be repeated`, (text, earlier?: string[] | false) =>
      repeated(String)(text, earlier || []),
    )
    .option(negated(sources.flag), 'No queue may send its dead letters here')
    .option(`${sqsGroup.flag} <group>`, sqsGroup.doc)
}

function numericOption(row: NumericSetting): Option {
  const { kind, format } = UNITS[row.unit]
  const implied = row === NUMBERS.retentionMs ? `. Implies ${SWITCHES.expires.flag}, unless that was turned off` : ''
  const help = `${row.doc}: ${rangeText(row)} (at first ${format(row.default)})${implied}`
  return new Option(`${row.flag} <${kind}>`, help).argParser((text) => {
    const value = parseField(row, text)
    if (value !== null) return value
    throw new InvalidArgumentError(
      `Write a ${kind} from ${rangeText(row)}${kind === 'duration' ? ', with its unit' : ''}.`,
    )
  })
}

function fieldsOf<Rows extends Table>(rows: Rows, options: SettingOptions): Partial<Fields<Rows>> {
  const fields = Object.values(rows).map(({ field, flag }) => [
    field,
    Reflect.get(options, new Option(flag).attributeName()),
  ])
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined))
}

/** A field is undefined unless its option was given. `backoff` is the one that the options change. */
export async function settingsBody(
  context: Context,
  options: SettingOptions,
  backoff: Partial<ShownBackoff> | undefined,
) {
  const { maxAttempts: attempts, deadLetterQueue, allowSource } = options
  const idOf = async (name: string) => (name === '*' ? name : ((await findQueue(context, name)).listed?.id ?? name))
  return {
    description: options.description,
    max_attempts: attempts,
    ...fieldsOf({ ...NUMBERS, ...SWITCHES }, options),
    backoff: backoffOf(options, backoff),
    sqs_group: options.sqsGroup,
    dead_letter_queue_id: deadLetterQueue === false ? '' : deadLetterQueue && (await idOf(deadLetterQueue)),
    allowed_source_ids: allowSource === false ? [] : allowSource && (await Promise.all(allowSource.map(idOf))),
  }
}

function backoffOf(options: SettingOptions, current: Partial<ShownBackoff> | undefined) {
  const change = fieldsOf(BACKOFF, options)
  if (Object.keys(change).length === 0) return undefined
  const backoff = changedBackoffFields(current, change)
  if (typeof backoff === 'string') throw new UsageError(`${backoff}, which ${BACKOFF.initialDelayMs.flag} sets`)
  return backoff
}

/** Rows for `output.fields`. */
export async function settingRows({ rest }: QueueRef, queue: Queue): Promise<[string, string | undefined][]> {
  const { max_consume_count: attempts, backoff, dead_letter_queue_id: target, allowed_source_ids: sources } = queue
  const others = target !== undefined || sources?.length ? await listQueues(rest) : []
  const nameOf = (id: string) => others.find((other) => other.id === id)?.name ?? id
  const inSeconds = (count: number | undefined) => (count === undefined ? undefined : durationText(count * 1000))
  const into = target === undefined ? '' : `, into ${nameOf(target)}`
  const window = inSeconds(queue.deduplication_window)
  const retention = inSeconds(queue.retention_seconds ?? queue.reservation * 60)
  return [
    ['Dead letters', attempts === undefined ? 'no' : `after ${countOf(attempts, 'attempt')}${into}`],
    ['Back-off', backoff === undefined ? 'none' : backoffText(backoff)],
    ['Lock', inSeconds(queue.ack_wait)],
    ['Wait', inSeconds(queue.time_wait)],
    ['Delay', queue.delay_time ? durationText(queue.delay_time) : 'none'],
    ['De-duplication', window && `for ${window}, by id${queue.deduplicate_by_content ? ' or content' : ''}`],
    ['Fair', queue.fair ? 'yes' : 'no'],
    ['Priorities', queue.priorities ? 'yes' : 'no'],
    ['Largest message', sizeText(queue.max_msg_size_byte)],
    ['Retention', queue.expire === false ? `${retention}, and until finished` : retention],
    ['Allowed sources', sources === undefined ? 'all' : sources.map(nameOf).join(', ') || 'none'],
  ]
}

function backoffText({ initial_delay: initialMs, factor, max_delay: maxMs, jitter }: ShownBackoff): string {
  return `${durationText(initialMs)}, times ${factor} up to ${durationText(maxMs)}, jitter ${jitter}`
}
