// Reads messages without consuming them, and shows them.

import { type Command, InvalidArgumentError, Option } from 'commander'
import { JsonSource } from '../../../client/records/json-source.ts'
import { PRIORITIES } from '../../../protocol/priorities.ts'
import { LABEL_PATTERN, MAX_LABELS } from '../../../protocol/records/queue-headers.ts'
import type { MessageDetails } from '../../../service/api/dms/queues/browse.ts'
import type { StoredMessage } from '../../../service/api/dms/queues/schemas.ts'
import type { Context } from '../../context.ts'
import { keyValue } from '../../options.ts'
import { inOneLine, toJson } from '../../output/json.ts'
import type { Cell, Column } from '../../output/table.ts'
import { countOf } from '../../output/units.ts'
import type { RestClient } from '../../rest/rest-client.ts'

const PAGE_SIZE = 200
const MAX_CELL_LENGTH = 100

export type Position = Pick<StoredMessage, 'partition' | 'message_offset'>

type Stored = Omit<Message, 'state'>

/** Its JSON values keep the text in which they were sent. */
export interface Message extends Omit<StoredMessage, 'message'>, MessageDetails {
  readonly message: StoredMessage['message'] & { readonly body: JsonSource; readonly attributes: JsonSource }
}

export interface FilterOptions {
  readonly search?: string
  readonly label?: string
  readonly key?: string
  readonly field?: [path: string, value: string]
}

export const filterOptions = (command: Command): Command =>
  command
    .option('--search <text>', 'Only messages that contain this text, in any letter case', searchText)
    .option('--label <label>', 'Only messages with this label')
    .option('--key <key>', 'Only messages with this key', searchText)
    .option('--field <path=value>', 'Only messages whose JSON body has this value, as in order.id=7', keyValue)

/** Every message contains the empty text, so an unset shell variable would have `discard` take all letters. */
function searchText(text: string): string {
  if (text === '') throw new InvalidArgumentError('It must not be empty.')
  return text
}

export const isFiltered = ({ search, label, key, field }: FilterOptions): boolean =>
  (search ?? label ?? key ?? field) !== undefined

export const filterOf = ({ search, label, key, field }: FilterOptions) => ({
  text: search,
  label,
  key,
  json_path: field?.[0],
  json_value: field?.[1],
})

/**
 * For a response that is a message, a list of them, or a page with the member `messages` or `jobs`. Replaces each body
 * and its attributes by their text, because parsing reorders members, drops repeated ones and forgets escapes.
 */
export function withSources(response: unknown, text: string): unknown {
  const source = new JsonSource(text)
  if (Array.isArray(response)) return source.items().map((item, index) => withSources(response[index], item.text))
  const parsed: Record<string, object> = Object(response)
  const members = source.members()
  const list = ['messages', 'jobs'].find((name) => members.has(name))
  if (list !== undefined) return { ...parsed, [list]: withSources(parsed[list], members.get(list)!.text) }
  const sent = members.get('message')?.members()
  return { ...parsed, message: { ...parsed['message'], body: sent?.get('body'), attributes: sent?.get('attributes') } }
}

/** Yields pages until `max` messages are found or the scan is complete. */
export async function* scan(context: Context, rest: RestClient, path: string, request: object, max = Infinity) {
  type Step = { messages: Message[]; cursor: string | null; remaining: number }
  let cursor: string | null = null
  for (let left = max; left > 0;) {
    const body: object = { ...request, whole: true, cursor, limit: Math.min(PAGE_SIZE, left) }
    const step: Step = await rest.call('POST', path, { body, revive: withSources })
    left -= step.messages.length
    cursor = step.cursor
    yield step.messages
    if (cursor === null) return
    context.output.progress(`${countOf(step.remaining, 'message')} left to search`)
  }
}

/** Says on the standard error if there are more than `max`. */
export async function firstMessages(context: Context, rest: RestClient, path: string, request: object, max: number) {
  const found: Message[] = []
  for await (const page of scan(context, rest, path, request, max + 1)) found.push(...page)
  if (found.length > max) context.output.note(`Only the first ${max} are shown; raise --max for more.`)
  const shown = found.slice(0, max)
  noteTruncated(context, shown)
  return shown
}

export const isTruncated = ({ message }: Stored): boolean => message.truncated === true

export function noteTruncated({ output }: Context, messages: readonly Stored[]): void {
  for (const one of messages.filter(isTruncated)) {
    output.note(`Message ${positionText(one)} is too large to show whole; milena consume --json reads all of it.`)
  }
}

/** Parses a repeated --label that is to be stored. */
export function labels(text: string, earlier: readonly string[] = []): string[] {
  if (LABEL_PATTERN.test(text) && earlier.length < MAX_LABELS) return [...earlier, text]
  throw new InvalidArgumentError('Give up to three labels, each of 1 to 64 letters, digits, _ and -.')
}

export const priorityOption = (): Option =>
  new Option('--priority <priority>', 'In a queue with --priorities; normal by default').choices(PRIORITIES)

export const positionText = ({ partition, message_offset: offset }: Position): string => `${partition}:${offset}`

export function position(text: string): Position {
  const [, partition, offset] = /^(\d{1,9}):(\d{1,15})$/.exec(text) ?? []
  if (offset === undefined) throw new InvalidArgumentError('Write PARTITION:OFFSET, as milena queues peek shows it.')
  return { partition: Number(partition), message_offset: Number(offset) }
}

export const isString = ({ text }: JsonSource): boolean => text.startsWith('"')

/** The body as it was sent: a string without its quotes, and other JSON as it was written. */
export const sentText = ({ message: { body } }: Stored): string => (isString(body) ? JSON.parse(body.text) : body.text)

/** As `sentText`, but JSON is joined into one line. */
export const bodyText = (one: Stored): string => (isString(one.message.body) ? sentText(one) : inOneLine(sentText(one)))

export const timeText = (ms: number): string => new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z')

/** Long texts are cut on a terminal only. The columns KEY and PRIORITY are there if a message has one. */
export function contentColumns(context: Context, messages: readonly Message[]): Column<Message>[] {
  return [
    ...columnIfUsed(context, messages, 'KEY', ({ message }) => message.key),
    ...columnIfUsed(context, messages, 'PRIORITY', ({ message }) => message.priority),
    ['LABELS', ({ message }) => message.tags],
    bodyColumn(context),
  ]
}

export const bodyColumn = (context: Context): Column<Stored> => ['BODY', (one) => cellText(context, bodyText(one))]

export const contentFields = (one: Message): [string, Cell][] => [
  ['Time', timeText(one.timestamp)],
  ['Key', one.message.key],
  ['Priority', one.message.priority],
  ['De-duplication id', one.message.deduplication_id],
  ['Labels', one.message.tags],
  ['Attributes', toJson(one.message.attributes)],
  ['Body', bodyText(one)],
]

export function columnIfUsed(
  context: Context,
  messages: readonly Message[],
  title: string,
  textOf: (one: Message) => string | undefined,
): Column<Message>[] {
  return messages.some(textOf) ? [[title, (one) => cellText(context, textOf(one) ?? '') || null]] : []
}

const cellText = ({ output }: Context, text: string): string =>
  output.isTerminal && text.length > MAX_CELL_LENGTH ? `${text.slice(0, MAX_CELL_LENGTH).toWellFormed()}…` : text
