// milena queues send

import type { Command } from 'commander'
import { UsageError } from '../../arguments.ts'
import type { Context } from '../../context.ts'
import { CommandFailure } from '../../failure.ts'
import { openInput, readLines } from '../../input/lines.ts'
import { duration, examples, keyValue, repeated } from '../../options.ts'
import { countOf } from '../../output/units.ts'
import { findQueue, type QueueRef } from './api.ts'
import { labels } from './messages.ts'

/** The limits of one request. */
const MAX_MESSAGES = 10
const MAX_PAYLOAD_SIZE = 512 * 1024
const MAX_DELAY_MS = 7 * 24 * 3_600_000

const utf8 = new TextDecoder('utf-8', { fatal: true })

interface SendOptions {
  readonly file?: string
  readonly label?: string[]
  readonly attribute?: [string, string][]
  readonly delay?: number
  readonly text?: boolean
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
  )
    .description('Send messages. Valid JSON is sent as it is, and any other text as a string')
    .argument('<queue>')
    .argument('[bodies...]', 'Without any, each line of the standard input is a message')
    .option('--file <file>', 'Read the lines from this file')
    .option('--text', 'Send everything as a string, valid JSON too')
    .option('--label <label>', 'A label for every message; up to three', labels)
    .option('--attribute <name=value>', 'An attribute for every message; may be repeated', repeated(keyValue))
    .option('--delay <duration>', 'Deliver after this time, at most 7d', duration)
    .action(async (name: string, bodies: string[], options: SendOptions) => {
      if (bodies.length > 0 && options.file !== undefined) throw new UsageError('give bodies or --file, not both')
      if ((options.delay ?? 0) > MAX_DELAY_MS) throw new UsageError('--delay is at most 7d')
      const sender = new Sender(await findQueue(context, name), options)
      const given = [bodies.map((text, index) => ({ place: `message ${index + 1}`, text }))]
      try {
        for await (const inputs of bodies.length > 0 ? given : linesOf(context, options.file)) {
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
      context.output.result({ queue: name, sent: sender.count }, `Sent ${countOf(sender.count, 'message')} to ${name}.`)
    })
}

async function* linesOf(context: Context, file: string | undefined): AsyncGenerator<Input[]> {
  const { output } = context
  if (file === undefined && process.stdin.isTTY) output.note('Each line is a message. End with Ctrl-D.')
  const options = { signal: context.interruption(), onWarning: (text: string) => output.warn(text) }
  for await (const lines of readLines(openInput(file), options)) {
    yield lines.map(({ number, bytes }) => ({ place: `line ${number}`, text: textOf(bytes) }))
  }
}

/** Collects messages into requests, and sends those one after the other. */
class Sender {
  count = 0
  readonly #queue: QueueRef
  readonly #isText: boolean
  /** The JSON members that follow each body, with the closing brace. */
  readonly #rest: string
  #batch: { readonly place: string; readonly json: string }[] = []
  #size = 0

  constructor(queue: QueueRef, { label = [], attribute, delay, text = false }: SendOptions) {
    this.#queue = queue
    this.#isText = text
    const attributes = attribute && Object.fromEntries(attribute)
    this.#rest = JSON.stringify({ tags: label, attributes, delay_time: delay }).slice(1)
  }

  /** Everything before a bad input is sent, so that the user can go on from there. */
  async add({ place, text }: Input): Promise<void> {
    if (text === null) {
      await this.flush()
      throw new CommandFailure(`${place} is not valid UTF-8; the messages of a queue are JSON or text`)
    }
    const json = `{"body":${!this.#isText && isJson(text) ? text : JSON.stringify(text)},${this.#rest}`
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
    const body = `{"messages":[${batch.map(({ json }) => json).join()}]}`
    try {
      await this.#queue.rest.call('POST', `${this.#queue.path}/messages`, { body })
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error
      const places = batch.length === 1 ? batch[0]!.place : `${batch[0]!.place} to ${batch.at(-1)!.place}`
      throw new CommandFailure(`${places}: ${error.message}`, error.exitCode, error.hint)
    }
    this.count += batch.length
  }
}

function textOf(bytes: Uint8Array): string | null {
  try {
    return utf8.decode(bytes)
  } catch (error) {
    if (error instanceof TypeError) return null
    throw error
  }
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch (error) {
    if (error instanceof SyntaxError) return false
    throw error
  }
}
