// The settings of a queue as the catalog holds them: only those that were set. protocol/queue-settings.ts defines them.

import {
  BACKOFF,
  type Backoff,
  defaultsOf,
  isKafkaMode,
  NUMBERS,
  type NumericSetting,
  rangeText,
  type Stored,
  SWITCHES,
} from '../../protocol/queue-settings.ts'
import { invalid } from '../errors.ts'

export const HOUR_MS = 60 * 60 * 1000

export const MAX_LOCK_DURATION_MS = NUMBERS.lockDurationMs.max
export const MAX_MESSAGE_SIZE = NUMBERS.maxMessageSize.max
export const MAX_ALLOWED_SOURCES = 10
const MAX_ATTRIBUTES_LENGTH = 16 * 1024

export interface QueueSettings extends Stored<typeof NUMBERS>, Omit<Stored<typeof SWITCHES>, 'isFair'> {
  /** null: a failed message is available again at once. */
  readonly backoff: Backoff | null
  /** The queue that gets this one's dead letters, as in references.ts. null: each group keeps its own. */
  readonly deadLetterQueueId: string | null
  /** The queues that may choose this one as their dead letter queue. null: all queues of the project. */
  readonly allowedSourceIds: readonly string[] | null
  /** false: the broker's default and the topic's own config decide. */
  readonly isEncrypted: boolean
  /** The name of a group; see sqs-group.ts. */
  readonly sqsGroup: string | null
  /** null: the topic's own config decides. */
  readonly isFair: boolean | null
  /** What an API stores with the queue and only reads back. */
  readonly attributes: Readonly<Record<string, string>>
}

export const DEFAULT_SETTINGS: QueueSettings = {
  ...defaultsOf({ ...NUMBERS, ...SWITCHES }),
  backoff: null,
  sqsGroup: null,
  deadLetterQueueId: null,
  allowedSourceIds: null,
  isEncrypted: false,
  isFair: null,
  attributes: {},
}

/** The members of a queue's definition that hold its settings. */
export interface StoredSettings {
  readonly mode: string
  /** The retention, rounded up. The entries of release 0.2 have no other. */
  readonly retentionHours: number
  /** Those that were set; `settingsOf` adds the defaults. Entries of an earlier release lack the member. */
  readonly settings?: Partial<QueueSettings>
}

export const wholeHours = (durationMs: number): number => Math.ceil(durationMs / HOUR_MS)

export function settingsOf({ mode, settings, retentionHours }: StoredSettings): QueueSettings {
  const exactMs = settings?.retentionMs
  // Release 0.2 has changed only `retentionHours`, which then overrides the exact retention.
  const isExact = exactMs !== undefined && wholeHours(exactMs) === retentionHours
  const retentionMs = isExact ? exactMs : retentionHours * HOUR_MS
  return { ...DEFAULT_SETTINGS, expires: exactMs !== undefined || isKafkaMode(mode), ...settings, retentionMs }
}

/** The age at which an unfinished message is lost. */
export function expiryMsOf(queue: StoredSettings): number {
  const { expires, retentionMs } = settingsOf(queue)
  return expires ? retentionMs : Number.POSITIVE_INFINITY
}

/**
 * Whether the queue's topic takes messages of any allowed size. It goes on doing so when the setting is lowered,
 * because delayed messages and dead letters of the former size may return.
 */
export const hasLargeBatches = ({ settings }: StoredSettings): boolean => settings?.maxMessageSize !== undefined

/** Throws unless every setting is within its range. */
export function checkSettings(settings: QueueSettings): void {
  const { backoff, allowedSourceIds, attributes } = settings
  checkRanges(settings, NUMBERS)
  if (backoff !== null) checkRanges(backoff, BACKOFF)
  if ((allowedSourceIds?.length ?? 0) > MAX_ALLOWED_SOURCES) {
    throw invalid(`A dead letter queue may name ${MAX_ALLOWED_SOURCES} allowed sources.`)
  }
  if (JSON.stringify(attributes).length > MAX_ATTRIBUTES_LENGTH) {
    throw invalid(`The attributes of a queue may have ${MAX_ATTRIBUTES_LENGTH} characters.`)
  }
}

function checkRanges<Name extends string>(values: NoInfer<Record<Name, number>>, rows: Record<Name, NumericSetting>) {
  for (const name in rows) {
    const row = rows[name]
    if (!(values[name] >= row.min && values[name] <= row.max))
      throw invalid(`${row.field} must be from ${rangeText(row)}.`)
  }
}
