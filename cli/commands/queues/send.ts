// milena queues send

import { type Command, InvalidArgumentError, Option } from 'commander'
import { textOf } from '../../../client/records/record.ts'
import { encodingOf } from '../../../host/config-file.ts'
import type { SendResult } from '../../../service/api/dms/queues/send.ts'
import { UsageError } from '../../arguments.ts'
import type { Context } from '../../context.ts'
import { CommandFailure } from '../../failure.ts'
import { bodyJson } from '../../input/broken-json.ts'
import { openInput } from '../../input/message-input.ts'
import { notUtf8 } from '../../input/not-lines.ts'
import { delay, dueTimeOption, examples, keyValue, repeated } from '../../options.ts'
import { countOf } from '../../output/units.ts'
import { findQueue, type QueueRef } from './api.ts'
import { labels, priorityOption } from './messages.ts'

/** The limits of one request. */
const MAX_MESSAGES = 10
const MAX_PAYLOAD_SIZE = 512 * 1024
const MAX_NAME_LENGTH = 128

interface SendOptions {
  readonly file?: string
  readonly label?: string[]
  readonly attribute?: [string, string][]
  readonly delay?: number
  readonly at?: number
  readonly key?: string
  readonly priority?: string
  readonly deduplicationId?: string
  readonly ids?: boolean
  readonly text?: boolean
  readonly raw?: boolean
  readonly whole?: boolean
}

interface Input {
  /** Such as `line 3`. */
  readonly place: string
  /** null if the bytes are not UTF-8. */
  readonly text: string | null
}

export function registerSend(queues: Command, context: Context): void {
  examples(
    queues.command('send'),
    `milena queues send orders '{"order": 1}' --label urgent --attribute source=shop`,
    'milena queues send orders --delay 10m < orders.jsonl',
    'milena queues send orders --whole --file order.json',
    `milena queues send payments '{"charge": 7}' --key customer-12 --deduplication-id charge-7`,
  )
    .description('Send messages. Valid JSON is sent as it is, and other text as a string. Broken JSON is refused')
    .argument('<queue>')
    .argument('[bodies...]', 'Without any, each line of the standard input is a message')
    .option('--file <file>', 'Read the lines from this file')
    .addOption(new Option('--whole', 'The whole input is one message').conflicts('raw'))
    .option('--raw', 'Take every line as it is: keep blank lines, CRs, byte order marks and control characters')
    .option('--text', 'Send everything as a string, valid JSON too')
    .option('--label <label>', 'A label for every message; up to three', labels)
    .option('--attribute <name=value>', 'An attribute for every message; may be repeated', repeated(keyValue))
    .option('--delay <duration>', 'Deliver after this time, at most 366d (default: that of the queue)', delay)
    .addOption(dueTimeOption())
    .option('--key <key>', 'A key for every message; a FIFO queue keeps the order within each key', shortName)
    .addOption(priorityOption())
    .option('--deduplication-id <id>', 'Store the one message only if no recent one had this id', shortName)
    .option('--ids', 'Give the messages ids, by which they can be cancelled, and print those')
    .action(async (name: string, bodies: string[], options: SendOptions) => {
      if (bodies.length > 0 && options.file !== undefined) throw new UsageError('give bodies or --file, not both')
      if (bodies.length > 0 && options.whole) throw new UsageError('--whole reads the standard input or --file FILE')
      if (options.deduplicationId !== undefined && bodies.length !== 1 && !options.whole) {
        throw new UsageError('--deduplication-id names one message; give one body, or --whole')
      }
      if (bodies.some((body) => body.includes('\ufffd'))) {
        context.output.warn('a body has U+FFFD, which replaces the bytes of an argument that are not UTF-8')
      }
      const ids: string[] = []
      const onId = (id: string) => (context.output.isJson ? ids.push(id) : context.output.line(id))
      const sender = new Sender(await findQueue(context, name), options, options.ids ? onId : null)
      const given = [bodies.map((text, index) => ({ place: `message ${index + 1}`, text }))]
      for (const { place, text } of given[0]!) bodyJson(place, text, options.text)
      try {
        for await (const inputs of bodies.length > 0 ? given : inputsOf(context, options)) {
          for (const input of inputs) {
            await sender.add(input)
            context.output.progress(`Sent ${countOf(sender.count, 'message')}`)
          }
          await sender.flush()
        }
      } catch (error) {
        const sent = countOf(sender.count, 'message was', 'messages were')
        if (sender.count > 0) context.output.note(`${sent} sent before the command stopped.`)
        throw error
      }
      const { count: sent, duplicateCount: duplicates } = sender
      const dropped = `${countOf(duplicates, 'duplicate was', 'duplicates were')} not stored again`
      const text = `Sent ${countOf(sent, 'message')} to ${name}${duplicates > 0 ? `; ${dropped}` : ''}.`
      const result = { queue: name, sent, ...(duplicates > 0 && { duplicates }), ...(options.ids && { ids }) }
      context.output.result(result, options.ids ? () => context.output.note(text) : text)
    })
}

function shortName(text: string): string {
  if (text.length >= 1 && text.length <= MAX_NAME_LENGTH) return text
  throw new InvalidArgumentError(`Write 1 to ${MAX_NAME_LENGTH} characters.`)
}

async function* inputsOf(context: Context, options: SendOptions): AsyncGenerator<Input[]> {
  const { output } = context
  const { file, text: isAnyText, raw: isRaw, whole: isWhole } = options
  const onWarning = (text: string) => output.warn(text)
  const input = await openInput(file, { isAnyText, isRaw, isWhole, needsUtf8: true, checksJson: !isAnyText, onWarning })
  if (input.isTyped) output.note(`${isWhole ? 'The input' : 'Each line'} is a message. End with Ctrl-D.`)
  for await (const lines of input.read(context.interruption())) {
    yield lines.map(({ number, bytes }) =>
      isWhole ? { place: 'the input', text: documentOf(bytes) } : { place: `line ${number}`, text: textOf(bytes) },
    )
  }
}

/** A byte order mark names the file's encoding. As part of the text, it would turn a JSON document into a string. */
function documentOf(bytes: Buffer): string | null {
  try {
    return new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes)
  } catch (error) {
    if (error instanceof TypeError) return null
    throw error
  }
}

/** Collects messages into requests, and sends those one after the other. */
class Sender {
  /** Including the duplicates. */
  count = 0
  duplicateCount = 0
  readonly #queue: QueueRef
  readonly #isText: boolean
  /** null: the messages get no ids. */
  readonly #onId: ((id: string) => void) | null
  /** The JSON members that follow each body, with the closing brace. */
  readonly #rest: string
  #batch: { readonly place: string; readonly json: string }[] = []
  #size = 0

  constructor(
    queue: QueueRef,
    { label = [], attribute, delay: delayMs, at, key, priority, deduplicationId, text = false }: SendOptions,
    onId: ((id: string) => void) | null,
  ) {
    this.#queue = queue
    this.#onId = onId
    this.#isText = text
    // Written as text, so that the names keep their order, and the service sees one that is repeated.
    const pairs = attribute?.map((pair) => pair.map((part) => JSON.stringify(part)).join(':'))
    const attributes = pairs === undefined ? '' : `"attributes":{${pairs.join()}},`
    const others = {
      tags: label,
      delay_time: at === undefined ? delayMs : new Date(at),
      key,
      priority,
      deduplication_id: deduplicationId,
    }
    this.#rest = attributes + JSON.stringify(others).slice(1)
  }

  /** Everything before a bad input is sent, so that the user can go on from there. */
  async add({ place, text }: Input): Promise<void> {
    let json: string
    try {
      if (text === null) throw notUtf8(place)
      json = `{"body":${bodyJson(place, text, this.#isText)},${this.#rest}`
    } catch (error) {
      await this.flush()
      throw error
    }
    const size = Buffer.byteLength(json)
    if (this.#batch.length === MAX_MESSAGES || this.#size + size > MAX_PAYLOAD_SIZE) await this.flush()
    this.#batch.push({ place, json })
    this.#size += size
  }

  async flush(): Promise<void> {
    const batch = this.#batch
    if (batch.length === 0) return
    this.#batch = []
    this.#size = 0
    const body = `{"return_id":${this.#onId !== null},"messages":[${batch.map(({ json }) => json).join()}]}`
    let results: readonly SendResult[]
    try {
      const { rest, path } = this.#queue
      results = (await rest.call<{ messages: SendResult[] }>('POST', `${path}/messages`, { body })).messages
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error
      const places = batch.length === 1 ? batch[0]!.place : `${batch[0]!.place} to ${batch.at(-1)!.place}`
      throw new CommandFailure(`${places}: ${error.message}`, error.exitCode, error.hint)
    }
    for (const { id } of results) if (id !== undefined) this.#onId?.(id)
    const failed = batch.filter((_, at) => results[at]!.state !== 0)
    this.count += batch.length - failed.length
    this.duplicateCount += results.filter(({ duplicate }) => duplicate).length
    if (failed.length === 0) return
    const { error } = results.find(({ state }) => state !== 0)!
    throw new CommandFailure(`${failed.map(({ place }) => place).join(', ')}: ${error}`)
  }
}
