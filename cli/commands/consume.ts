// milena consume: prints the records of topics.

import { fstatSync } from 'node:fs'
import { type Command, InvalidArgumentError, Option } from 'commander'
import type { DecodedRecord } from '../../client/payloads/decoder.ts'
import { READ_FORMATS } from '../../client/payloads/formats.ts'
import { encodeRecords, formatRecord } from '../../client/records/json-lines.ts'
import type { Position } from '../../client/records/ranges.ts'
import { type ReadOptions, readTopics } from '../../client/records/reader.ts'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { examples, integer, TIME_FORMS, timeOrNull } from '../options.ts'
import { escapeControlsInLines } from '../output/escape.ts'
import type { Output } from '../output/output.ts'
import { countOf } from '../output/units.ts'
import { type DecodingOptions, isDecodingAsked, openDecoding } from '../records/decoding.ts'
import { applyFormat, FORMAT_HELP, type Format, hasKey, parseFormat } from '../records/format-string.ts'
import { pipeReader } from '../records/pipe-reader.ts'
import { plainLines } from '../records/plain-lines.ts'
import { selectTopics, topicPattern } from '../records/topic-selection.ts'

interface Options extends DecodingOptions {
  readonly pattern?: RegExp
  readonly from?: Position
  readonly until?: Position
  readonly partition?: number[]
  readonly count?: number
  readonly group?: string
  readonly format?: Format
  readonly uncommitted?: boolean
}

/** A read that has an end gives up on an unreadable partition after this long. One that follows never does. */
const RETRY_FOR_MS = 30_000

export function register(command: Command, context: Context): void {
  examples(
    command,
    'milena consume orders --from beginning --until end',
    'milena consume orders --from end                             # follows new records until Ctrl-C',
    "milena consume orders --from -1h --format '%d %k %s\\n'",
    "milena consume --pattern 'shop\\..*' --format '%t %s\\n'",
    'milena consume orders --decode | jq .total                   # Avro, Protobuf or JSON Schema',
    "milena consume counts --value-format int64 --format '%k %s\\n'",
    'milena consume orders --until end --json > orders.jsonl      # milena produce reads it back exactly',
  )
    .argument('[topics...]')
    .option(
      '--pattern <regex>',
      'Also the topics whose whole name matches, including those created later',
      topicPattern,
    )
    .option('--from <position>', `beginning (default), end, an offset, -N for the last N, or ${TIME_FORMS}`, position)
    .option(
      '--until <position>',
      'Stop before this position, or at the end if that is sooner (default: follow)',
      position,
    )
    .option('-p, --partition <numbers>', 'Only these partitions, separated by commas', partitionList)
    .option('-n, --count <number>', 'Stop after this many records', integer(1, Number.MAX_SAFE_INTEGER))
    .option('-g, --group <group>', "Continue at the group's offsets, and commit what was printed")
    .option('-f, --format <format>', FORMAT_HELP, parseFormat)
    .option('--decode', 'Decode keys and values by their schemas, as is the default on a terminal')
    .addOption(new Option('--value-format <format>', 'How to read values; implies --decode').choices(READ_FORMATS))
    .addOption(new Option('--key-format <format>', 'How to read keys; implies --decode').choices(READ_FORMATS))
    .option('--uncommitted', 'Also print the records of open and aborted transactions')
    .action((topics: string[], options: Options) => consume(topics, options, context))
}

function position(text: string): Position {
  if (['beginning', 'start', 'earliest'].includes(text)) return 'beginning'
  if (['end', 'latest'].includes(text)) return 'end'
  if (/^\d+$/.test(text)) return { offset: BigInt(text) }
  if (/^-\d+$/.test(text)) return { last: -BigInt(text) }
  const timeMs = timeOrNull(text)
  if (timeMs === null) throw new InvalidArgumentError(`Write beginning, end, an offset, -N, or a time: ${TIME_FORMS}.`)
  return { timeMs }
}

const partitionList = (text: string, earlier: number[] = []): number[] => [
  ...earlier,
  ...text.split(',').map(integer(0)),
]

async function consume(names: readonly string[], options: Options, context: Context): Promise<void> {
  const { output } = context
  const { pattern, from, until = 'never', count = Number.POSITIVE_INFINITY } = options
  if (names.length === 0 && pattern === undefined) throw new UsageError('give a topic, or --pattern')
  if (options.format !== undefined && output.isJson) throw new UsageError('give --json or --format, not both')
  const client = await context.kafka()
  const group =
    options.group === undefined
      ? undefined
      : await (await import('../records/group-position.ts')).groupPosition(client, options.group)
  const read: ReadOptions = {
    from,
    until,
    partitions: options.partition,
    isolation: options.uncommitted ? 'read_uncommitted' : 'read_committed',
    retryForMs: until === 'never' ? Number.POSITIVE_INFINITY : RETRY_FOR_MS,
    onWarning: (text) => output.warn(text),
  }
  const isDecoded = isDecodingAsked(options, context) || (output.isTerminal && !output.isJson)
  const showsKeys = output.isJson || hasKey(options.format ?? [])
  const decoding = isDecoded ? await openDecoding(options, showsKeys, context) : null
  const { topics, discover } = await selectTopics({ client, read, group, output }, names, pattern)
  const format = formatter(options, output)
  const signal = context.interruption()
  const followed = topics.length === 1 ? topics[0]!.topic : countOf(topics.length, 'topic')
  if (until === 'never' && output.isTerminal) output.note(`Following ${followed}. Press Ctrl-C to stop.`)
  // The reader of a pipe may be writing to the same terminal.
  const showsProgress = until !== 'never' && fstatSync(1).isFile()
  const chunks = readTopics(client, topics, { ...read, discover, signal })
  let printedCount = 0
  try {
    for await (const { topic, partition, records, nextOffset } of chunks) {
      const wanted = records.slice(0, count - printedCount)
      for await (const piece of decoding?.(wanted) ?? [wanted]) if (!(await output.write(format(piece)))) return
      printedCount += wanted.length
      await group?.commit(topic, partition, records[wanted.length]?.offset ?? nextOffset)
      if (printedCount === count) return
      if (showsProgress) output.progress(`Read ${countOf(printedCount, 'record')}`)
    }
  } catch (error) {
    // A signal is the normal end of a read that has no other.
    if (error !== signal.reason || until !== 'never' || options.count !== undefined) throw error
  }
  if (printedCount === 0 && output.isTerminal) output.note('No records.')
}

function formatter({ format }: Options, output: Output): (records: readonly DecodedRecord[]) => Uint8Array | string {
  if (format !== undefined) return (records) => applyFormat(format, records, output.isTerminal)
  const reader = output.isJson ? null : pipeReader()
  if (reader === 'unknown') output.note('milena: only values are printed; use --json for a pipe into milena produce')
  if (reader === 'unknown' || reader === 'other') return plainLines(output)
  if (!output.isTerminal) return encodeRecords
  return (records) => escapeControlsInLines(records.map((record) => `${formatRecord(record)}\n`).join(''))
}
