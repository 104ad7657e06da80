// The settings of a queue, as a table. The fields of REST and of resource files, the attributes of SQS, the options of
// the command line, the console's form and the reference are derived from it. The console bundles this file.
//
// A row's key is the name under which the catalog stores the setting. Its numbers are in milliseconds or bytes, as
// they are stored; `unit` is that of the field.

import { exactDuration, exactSize, parseDuration, parseSize } from './quantities.ts'
import { MAX_LOCK_DURATION_MS } from './share-record-state.ts'

const SECOND_MS = 1000
const MINUTE_MS = 60 * SECOND_MS
const HOUR_MS = 60 * MINUTE_MS
const DAY_MS = 24 * HOUR_MS
const KIB = 1024

export interface Setting {
  /** In REST and in resource files. */
  readonly field: string
  readonly flag: string
  /** In the console. */
  readonly label: string
  readonly doc: string
  readonly default?: number | boolean
  /** What differs in SQS. An attribute gives a duration in seconds. */
  readonly sqs?: { readonly attribute?: string; readonly default?: number | boolean; readonly max?: number }
}

export interface NumericSetting extends Setting {
  readonly unit: keyof typeof UNITS
  readonly min: number
  readonly max: number
  readonly default: number
}

export const NUMBERS = {
  lockDurationMs: {
    field: 'ack_wait',
    flag: '--lock',
    label: 'Lock',
    doc: 'How long a message stays locked, unless the receive says otherwise',
    unit: 'seconds',
    min: 0,
    max: MAX_LOCK_DURATION_MS,
    default: 30 * SECOND_MS,
    sqs: { attribute: 'VisibilityTimeout', default: 30 * SECOND_MS },
  },
  maxMessageSize: {
    field: 'max_msg_size_byte',
    flag: '--max-size',
    label: 'Largest message',
    doc: 'The size of the largest message',
    unit: 'bytes',
    min: KIB,
    max: 1024 * KIB,
    default: 512 * KIB,
    sqs: { attribute: 'MaximumMessageSize', default: 1024 * KIB },
  },
  retentionMs: {
    field: 'retention_seconds',
    flag: '--retention',
    label: 'Retention',
    doc: 'How long finished messages are kept, and unfinished ones if they expire',
    unit: 'seconds',
    min: MINUTE_MS,
    max: 14 * DAY_MS,
    default: 3 * DAY_MS,
    sqs: { attribute: 'MessageRetentionPeriod', default: 4 * DAY_MS },
  },
  delayMs: {
    field: 'delay_time',
    flag: '--delay',
    label: 'Delay',
    doc: 'The delay of a message, unless the send says otherwise',
    unit: 'milliseconds',
    min: 0,
    max: 7 * DAY_MS,
    default: 0,
    sqs: { attribute: 'DelaySeconds', max: 15 * MINUTE_MS },
  },
  waitMs: {
    field: 'time_wait',
    flag: '--wait',
    label: 'Wait',
    doc: 'How long a receive waits for a message, unless it says otherwise',
    unit: 'seconds',
    min: 0,
    max: MINUTE_MS,
    default: 3 * SECOND_MS,
    sqs: { attribute: 'ReceiveMessageWaitTimeSeconds', default: 0, max: 20 * SECOND_MS },
  },
  deduplicationWindowMs: {
    field: 'deduplication_window',
    flag: '--deduplication-window',
    label: 'De-duplication window',
    doc: 'How long a de-duplication id is remembered',
    unit: 'seconds',
    min: SECOND_MS,
    max: HOUR_MS,
    default: 5 * MINUTE_MS,
  },
} as const satisfies Record<string, NumericSetting>

/** The members of the field `backoff`. */
export const BACKOFF = {
  initialDelayMs: {
    field: 'initial_delay',
    flag: '--backoff',
    label: 'First back-off',
    doc: 'The wait after a first failure, or 0 for no back-off',
    unit: 'milliseconds',
    min: 0,
    max: MAX_LOCK_DURATION_MS,
    default: 3 * SECOND_MS,
    sqs: { default: 0 },
  },
  factor: {
    field: 'factor',
    flag: '--backoff-factor',
    label: 'Factor',
    doc: 'Each further wait is this many times as long',
    unit: 'ratio',
    min: 1,
    max: 100,
    default: 2,
  },
  maxDelayMs: {
    field: 'max_delay',
    flag: '--backoff-max',
    label: 'Longest back-off',
    doc: 'The longest wait after a failure',
    unit: 'milliseconds',
    min: 1,
    max: MAX_LOCK_DURATION_MS,
    default: HOUR_MS,
  },
  jitter: {
    field: 'jitter',
    flag: '--backoff-jitter',
    label: 'Jitter',
    doc: 'The share of a wait that is random',
    unit: 'ratio',
    min: 0,
    max: 1,
    default: 0.2,
    sqs: { default: 0 },
  },
} as const satisfies Record<string, NumericSetting>

/** `docOff` says what `false` means. */
export const SWITCHES = {
  deduplicatesByContent: {
    field: 'deduplicate_by_content',
    flag: '--deduplicate-by-content',
    label: 'De-duplicate by content',
    doc: 'A message without a de-duplication id gets the hash of its body as one',
    docOff: 'Every message without a de-duplication id is stored',
    default: false,
    sqs: { attribute: 'ContentBasedDeduplication' },
  },
  isFair: {
    field: 'fair',
    flag: '--fair',
    label: 'Fair between keys',
    doc: 'A key with few messages in flight is served before one with many',
    docOff: 'The oldest message is delivered first, whatever its key',
    default: false,
    sqs: { default: true },
  },
  hasPriorities: {
    field: 'priorities',
    flag: '--priorities',
    label: 'Priorities',
    doc: 'Messages can have a high or low priority, each in partitions of its own',
    docOff: 'All messages are served alike, and a send with a priority is refused',
    default: false,
  },
  expires: {
    field: 'expire',
    flag: '--expire',
    label: 'Expire unfinished messages',
    doc: 'Unfinished messages and dead letters are deleted after the retention too',
    docOff: 'Messages and dead letters stay until every group is done with them',
    default: false,
    sqs: { default: true },
  },
} as const satisfies Record<string, Setting & { docOff: string }>

/** With the default back-off, the default attempts take 20 to 26 minutes, and so outlast an ordinary outage. */
export const ATTEMPTS = {
  field: 'max_attempts',
  flag: '--max-attempts',
  label: 'Attempts',
  doc: 'A message that fails or times out this often becomes a dead letter',
  unit: 'count',
  min: 1,
  max: 1000,
  default: 10,
  sqs: { attribute: 'RedrivePolicy' },
} as const satisfies NumericSetting

/** These name other queues or a group, which each interface does in its own way. */
export const REFERENCES = {
  deadLetterQueueId: {
    field: 'dead_letter_queue_id',
    flag: '--dead-letter-queue',
    label: 'Dead letter queue',
    doc: 'The queue that gets the dead letters, which each group keeps otherwise',
    sqs: { attribute: 'RedrivePolicy' },
  },
  allowedSourceIds: {
    field: 'allowed_source_ids',
    flag: '--allow-source',
    label: 'Allowed sources',
    doc: 'The queues that may send their dead letters here, or * for all',
    sqs: { attribute: 'RedriveAllowPolicy' },
  },
  sqsGroup: {
    field: 'sqs_group',
    flag: '--sqs-group',
    label: 'Group for SQS',
    doc: 'The name of the shared group that SQS receives from',
  },
} as const satisfies Record<string, Setting>

export const DEFAULT_SETS = ['rest', 'sqs'] as const
export type DefaultSet = (typeof DEFAULT_SETS)[number]

/** The name of a new queue's group. REST itself creates none with its own defaults. */
export const FIRST_GROUP = { rest: 'default', sqs: 'sqs' } as const

/** The settings that SQS's CreateQueue gives a queue of this mode. */
export function sqsDefaults(mode: string): Partial<Stored<typeof NUMBERS & typeof SWITCHES>> {
  const numbers = Object.entries<Setting>(NUMBERS).filter(([, { sqs }]) => sqs?.default !== undefined)
  return {
    ...Object.fromEntries(numbers.map(([name, { sqs }]) => [name, sqs?.default])),
    ...(mode !== 'FIFO' && { isFair: SWITCHES.isFair.sqs.default }),
    expires: SWITCHES.expires.sqs.default,
  }
}

export const isKafkaMode = (mode: string): boolean => mode === 'KAFKA_HA' || mode === 'KAFKA_HT'

/** The retries of a new queue. null: no limit, no dead letters and no back-off, as in DMS, SQS and Kafka. */
export function defaultRetries(defaults: DefaultSet | undefined, mode: string) {
  if (defaults !== 'rest' || isKafkaMode(mode)) return null
  return { attempts: ATTEMPTS.default, backoff: defaultsOf(BACKOFF) }
}

/** The fields that `defaults` stands for in an existing queue too. */
export const defaultFields = (defaults: DefaultSet | undefined, mode: string) =>
  toFields({ ...NUMBERS, ...SWITCHES }, defaults === 'sqs' ? sqsDefaults(mode) : {})

const parseNumber = (pattern: RegExp) => (text: string) => (pattern.test(text) ? Number(text) : Number.NaN)

/** `scale` is what a field's 1 is when it is stored. */
export const UNITS = {
  seconds: { kind: 'duration', scale: SECOND_MS, parse: parseDuration, format: exactDuration },
  milliseconds: { kind: 'duration', scale: 1, parse: parseDuration, format: exactDuration },
  bytes: { kind: 'size', scale: 1, parse: parseSize, format: exactSize },
  count: { kind: 'count', scale: 1, parse: parseNumber(/^\d+$/), format: String },
  ratio: { kind: 'number', scale: 1, parse: parseNumber(/^\d*\.?\d+(e-\d+)?$/), format: String },
} as const

type Range = Pick<NumericSetting, 'unit' | 'min' | 'max'>

/** `1m to 14d` */
export const rangeText = ({ unit, min, max }: Range): string =>
  `${UNITS[unit].format(min)} to ${UNITS[unit].format(max)}`

/** The value of the field for what a person has typed, rounded up to its unit; null unless it is within the range. */
export function parseField({ unit, min, max }: Range, text: string): number | null {
  const { parse, scale } = UNITS[unit]
  const parsed = parse(text.trim())
  const value = unit === 'ratio' ? parsed : Math.ceil(parsed / scale)
  return value * scale >= min && value * scale <= max ? value : null
}

export type Table = Readonly<Record<string, Setting | NumericSetting>>
type ValueOf<Row> = Row extends NumericSetting ? number : boolean
export type Stored<Rows extends Table> = { readonly [Name in keyof Rows]: ValueOf<Rows[Name]> }
export type Fields<Rows extends Table> = { [Name in keyof Rows as Rows[Name]['field']]: ValueOf<Rows[Name]> }

export const defaultsOf = <Rows extends Table>(rows: Rows) =>
  Object.fromEntries(Object.entries(rows).map(([name, row]) => [name, row.default])) as Stored<Rows>

/** What is absent stays absent, here and in `fromFields`. */
export function toFields<Rows extends Table>(rows: Rows, stored: NoInfer<Partial<Stored<Rows>>>) {
  const fields = Object.entries(rows).flatMap(([name, row]) => {
    const value: unknown = stored[name]
    return value === undefined ? [] : [[row.field, 'unit' in row ? Number(value) / UNITS[row.unit].scale : value]]
  })
  return Object.fromEntries(fields) as Partial<Fields<Rows>>
}

export function fromFields<Rows extends Table>(rows: Rows, fields: NoInfer<Partial<Fields<Rows>>>) {
  const stored = Object.entries(rows).flatMap(([name, row]) => {
    const value: unknown = Reflect.get(fields, row.field)
    return value === undefined ? [] : [[name, 'unit' in row ? Number(value) * UNITS[row.unit].scale : value]]
  })
  return Object.fromEntries(stored) as Partial<Stored<Rows>>
}

/** After its nth failure a message waits for `initialDelayMs * factor ** (n - 1)`, and at most for `maxDelayMs`. */
export type Backoff = Stored<typeof BACKOFF>

/** What a change begins with in a queue without a back-off. */
export const NO_BACKOFF: Backoff = { ...defaultsOf(BACKOFF), initialDelayMs: 0, jitter: 0 }

/** The parts that are not given stay, except that the longest wait rises to the first. A string is a refusal. */
export function changedBackoff(current: Partial<Backoff> | null, change: Partial<Backoff>): Backoff | string {
  const next = { ...NO_BACKOFF, ...current, ...change }
  if (next.initialDelayMs === 0 && change.initialDelayMs === undefined) return 'the back-off needs its first wait'
  const { maxDelayMs = Math.max(next.initialDelayMs, next.maxDelayMs) } = change
  return maxDelayMs < next.initialDelayMs ? "the back-off's longest wait is below its first" : { ...next, maxDelayMs }
}

type BackoffFields = Partial<Fields<typeof BACKOFF>>

/** Those of a new queue. */
export const defaultBackoffFields = (defaults: DefaultSet, mode: string): BackoffFields =>
  toFields(BACKOFF, defaultRetries(defaults, mode)?.backoff ?? {})

/** As `changedBackoff`, for the fields of the REST API. */
export function changedBackoffFields(
  current: BackoffFields | undefined,
  change: BackoffFields,
): BackoffFields | string {
  const next = changedBackoff(fromFields(BACKOFF, current ?? {}), fromFields(BACKOFF, change))
  return typeof next === 'string' ? next : toFields(BACKOFF, next)
}
