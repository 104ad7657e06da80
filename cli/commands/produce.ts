// milena produce: writes lines, or a whole file, to a topic. It stops at the first line that cannot be stored.

import { type Command, InvalidArgumentError, Option } from 'commander'
import { ClientError, hasCode } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { ProduceError, Producer } from '../../client/records/producer.ts'
import type { OutgoingRecord, RecordHeader } from '../../client/records/record.ts'
import { checkPartition, topicLeaders } from '../../client/records/topic-leaders.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { CODECS, type Codec } from '../../protocol/records/layout.ts'
import { DELAY_HEADER, DELIVER_AT_HEADER, LABEL_HEADER } from '../../protocol/records/queue-headers.ts'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { openInput } from '../input/message-input.ts'
import { kafkaFailure } from '../kafka-failure.ts'
import { delay, dueTimeOption, examples, integer, keyValue, repeated } from '../options.ts'
import type { Output } from '../output/output.ts'
import { countOf } from '../output/units.ts'
import { addEncodingOptions, type EncodingOptions, openEncoders } from '../records/encoding.ts'
import { unescaped } from '../records/format-string.ts'
import { lineToRecord } from '../records/line-to-record.ts'

interface Options extends EncodingOptions {
  readonly file?: string
  readonly key?: string
  readonly keySeparator?: Buffer
  readonly header?: [key: string, value: string][]
  readonly label?: string[]
  readonly delay?: number
  readonly at?: number
  readonly partition?: number
  readonly repartition?: boolean
  readonly compression?: Codec
  readonly raw?: boolean
  readonly whole?: boolean
}

export function register(command: Command, context: Context): void {
  examples(
    command,
    'echo hello | milena produce greetings',
    "milena produce orders orders.tsv --key-separator '\\t' --header source=import",
    'milena produce orders order.bin --whole --key 7',
    'echo \'{"key":"a","value":null}\' | milena produce orders --json',
    'milena produce orders orders.jsonl --value-format schema     # by the subject orders-value',
    'echo ada:50 | milena produce counts -K : --value-format int64',
    'milena consume orders --until end --json | milena produce copy --json',
    'kcat -C -b old:9092 -t orders -e -J | milena produce orders --json',
  )
    .argument('<topic>')
    .argument('[file]', 'One record a line (default: the standard input); with --json, a JSON record a line')
    .addOption(new Option('-f, --file <file>').hideHelp())
    .addOption(new Option('-k, --key <key>', 'The key of every record').conflicts('keySeparator'))
    .option('-K, --key-separator <text>', 'Each line is a key, this text and a value; \\t is a tab', separator)
    .option('-H, --header <name=value>', 'Add a header; may be repeated', repeated(keyValue))
    .option('--label <label>', 'Add a label; may be repeated', repeated(String))
    .option('--delay <duration>', 'Deliver after this time, such as 30s; the topic needs milena.delay.enable', delay)
    .addOption(dueTimeOption())
    .addOption(new Option('-p, --partition <number>', 'Write to this partition').argParser(integer(0)))
    .addOption(new Option('--repartition', 'Ignore the partitions that JSON records name').conflicts('partition'))
    .addOption(new Option('-z, --compression <codec>', 'Compress the batches').choices(CODECS))
    .option('--raw', 'Take every line as it is: keep blank lines, CRs, byte order marks and binary data')
    .addOption(new Option('--whole', 'The whole input is one record, byte for byte').conflicts(['raw', 'keySeparator']))
  addEncodingOptions(command)
  command.action((topic: string, file: string | undefined, options: Options) => {
    const { isJson } = context.output
    if (file !== undefined && options.file !== undefined) throw new UsageError('give one file')
    if (isJson && (options.raw || options.keySeparator)) {
      throw new UsageError('--raw and --key-separator are for plain lines, but --json reads JSON records')
    }
    return produce(topic, { ...options, file: file ?? options.file }, context)
  })
}

function separator(text: string): Buffer {
  if (text === '') throw new InvalidArgumentError('It must not be empty.')
  return unescaped(text)
}

async function produce(topic: string, options: Options, context: Context): Promise<void> {
  const { output } = context
  const { raw: isRaw = false, whole: isWhole = false, keySeparator } = options
  const onWarning = (text: string) => output.warn(text)
  const input = await openInput(options.file, { isRaw, isWhole, keySeparator, isAnyEncoding: output.isJson, onWarning })
  const encoders = await openEncoders(topic, options, context)
  const key = options.key === undefined ? undefined : (encoders.key?.encode(options.key) ?? Buffer.from(options.key))
  const producer = await openProducer(await context.kafka(), topic, options, output)
  if (options.partition !== undefined) checkPartition(topic, options.partition, producer.partitionCount)
  const complete = withOptions(topic, key, options, producer.partitionCount, output)
  const form = { isJson: output.isJson, isRaw: isRaw || isWhole, keySeparator, encoders }
  const failed = new AbortController()
  void producer.failed.then(() => failed.abort())
  const signal = AbortSignal.any([context.interruption(), failed.signal])
  const { isTyped } = input
  if (isTyped)
    output.note(`${isWhole ? 'The input' : 'Each line'} becomes a record in ${topic}. Press Ctrl-D to finish.`)

  let lineNumber = 0
  let failure: unknown = null
  try {
    for await (const lines of input.read(signal)) {
      for (const { number, bytes } of lines) {
        lineNumber = number
        await producer.send(complete(lineToRecord(bytes, form)), number)
      }
      const count = producer.acknowledgedCount
      if (!isTyped && count > 0) output.progress(`Wrote ${countOf(count, 'record')}`)
    }
  } catch (error) {
    failure = error
  }
  // A record that the broker refuses precedes whatever has ended the reading.
  await producer.flush().catch((error: unknown) => {
    failure = error
  })

  const written = `Wrote ${countOf(producer.acknowledgedCount, 'record')} to ${topic}`
  if (output.isJson) output.json({ topic, records: producer.acknowledgedCount, complete: failure === null })
  if (failure !== null) throw failureOf(failure, isWhole ? null : lineNumber, written)
  if (!output.isJson) output.note(`${written}.`)
}

async function openProducer(client: KafkaClient, topic: string, options: Options, output: Output): Promise<Producer> {
  const { compression } = options
  const isDelayed = (options.delay ?? options.at) !== undefined
  const openIfExists = (name: string) =>
    Producer.open(client, name, { compression }).catch((error: unknown) => {
      if (hasCode(error, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) return null
      throw error
    })
  const existing = await openIfExists(isDelayed ? `${topic}.delayed` : topic)
  if (existing !== null) return existing
  if (isDelayed) {
    await topicLeaders(client, topic)
    const hint = `Set the topic's config milena.delay.enable=true. Apache Kafka has no delay.`
    throw new CommandFailure(`topic ${topic} does not take delayed records`, ExitCode.FAILED, hint)
  }
  try {
    const producer = await Producer.open(client, topic, { compression, createsTopic: true })
    output.note(`Created the topic ${topic} with ${countOf(producer.partitionCount, 'partition')}.`)
    return producer
  } catch (error) {
    if (!hasCode(error, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) throw error
    throw new CommandFailure(error.message, ExitCode.NOT_FOUND, `Create it with: milena topics create ${topic}`)
  }
}

/** Returns the function that applies the options to a record. */
function withOptions(
  topic: string,
  key: Uint8Array | undefined,
  options: Options,
  partitionCount: number,
  output: Output,
) {
  const added: RecordHeader[] = [
    ...(options.header ?? []),
    ...(options.label ?? []).map((label) => [LABEL_HEADER, label] as const),
    ...(options.delay === undefined ? [] : [[DELAY_HEADER, String(options.delay)] as const]),
    ...(options.at === undefined ? [] : [[DELIVER_AT_HEADER, String(options.at)] as const]),
  ].map(([name, value]) => ({ key: name, value: Buffer.from(value) }))
  let hasWarned = false
  const partitionOf = ({ partition }: OutgoingRecord): number | undefined => {
    if (partition === undefined || options.repartition) return undefined
    if (partition >= partitionCount && !hasWarned) {
      const moved = `records of partition P go to P modulo ${partitionCount}; --repartition places them by key`
      output.warn(`${topic} has only ${countOf(partitionCount, 'partition')}, so ${moved}`)
      hasWarned = true
    }
    return partition % partitionCount
  }
  return (record: OutgoingRecord): OutgoingRecord => ({
    key: key ?? record.key,
    value: record.value,
    headers: record.headers === undefined ? added : [...record.headers, ...added],
    timestamp: record.timestamp,
    partition: options.partition ?? partitionOf(record),
  })
}

/** `lineNumber` is null if the input is one record. */
function failureOf(error: unknown, lineNumber: number | null, written: string): unknown {
  if (lineNumber === null && error instanceof ClientError) {
    const isUnknown = error instanceof ProduceError && error.mayBeStored
    const exitCode = error instanceof ProduceError ? kafkaFailure(error).exitCode : ExitCode.FAILED
    return new CommandFailure(error.message, exitCode, isUnknown ? 'The record may be stored.' : `${written}.`)
  }
  const writtenBefore = (line: number | null) =>
    line === 1 ? `${written}.` : `${written}. All lines before line ${line} are stored.`
  if (error instanceof ProduceError) {
    const rest = error.mayBeStored
      ? `Line ${error.tag} and later lines may be stored.`
      : `Line ${error.tag} is not stored, but later lines may be.`
    const hint = `${writtenBefore(error.tag)} ${rest}`
    return new CommandFailure(`line ${error.tag}: ${error.message}`, kafkaFailure(error).exitCode, hint)
  }
  if (error instanceof ClientError) {
    const hint = `${writtenBefore(lineNumber)} Nothing from line ${lineNumber} on is stored.`
    return new CommandFailure(`line ${lineNumber}: ${error.message}`, ExitCode.FAILED, hint)
  }
  const hint = `${written}${lineNumber ? `, up to line ${lineNumber}` : ''}.`
  if (error instanceof CommandFailure) return new CommandFailure(error.message, error.exitCode, hint)
  const isAbort = error instanceof Error && error.name === 'AbortError'
  return isAbort ? new CommandFailure('interrupted', ExitCode.INTERRUPTED, hint) : error
}
