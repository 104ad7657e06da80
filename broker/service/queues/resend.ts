// Sends dead letters back to their queue, marked for their group alone. A letter is locked, appended to the queue, and
// only then acknowledged, so a crash in between repeats it and never loses it.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { isDeadLetterHeader, ONLY_GROUP_HEADER } from '../../../protocol/records/queue-headers.ts'
import { type LeasedRecord, OUTCOME, type Subscription } from '../../leases/calls.ts'
import { pause } from '../../metadata/pause.ts'
import { ApiFailure } from '../http/failure.ts'
import type { QueueGroup } from './access.ts'
import { type QueueContext, topicImage } from './context.ts'
import { topicOf } from './definition.ts'
import { deadLettersOf, MAX_PAYLOAD_SIZE } from './delivery.ts'
import { kafkaFailure } from './errors.ts'
import { textHeader } from './message-format.ts'
import { END, offsetsAt } from './offsets.ts'
import { append, choosePartition } from './send.ts'

const MAX_RECORDS_PER_STEP = 500
/** Chosen letters are locked whatever their sizes, so few are taken at a time. */
const MAX_CHOSEN_PER_STEP = 10
const STEPS_PER_SECOND = 10
/** Longer than an append can take, so that nobody else gets a letter that is being appended. */
const LOCK_DURATION_MS = 60_000
const WAIT_MS = 100
/** One request, like a long poll. */
const TIME_LIMIT_MS = 60_000

export interface ResendOptions {
  /** Offsets in the dead letters; null for all that are there at the start. */
  readonly offsets: readonly number[] | null
  /** Messages per second. */
  readonly rate: number
  readonly signal: AbortSignal
}

/** The next letters to send, locked; null when there are no more. */
type Source = (maxRecords: number) => Promise<readonly LeasedRecord[] | null>

/** Letters that somebody holds or has acknowledged are left out. `complete` is false if the time ran out. */
export async function resend(context: QueueContext, target: QueueGroup, { offsets, rate, signal }: ResendOptions) {
  const { clock, timers } = context.services.host
  const letters = deadLettersOf(context, target)
  const next = offsets === null ? await allLetters(context, letters) : chosenLetters(context, letters, offsets)
  const stepSize = Math.min(MAX_RECORDS_PER_STEP, Math.ceil(rate / STEPS_PER_SECOND))
  const startMs = clock.monotonic()
  let resent = 0
  try {
    while (!signal.aborted && clock.monotonic() - startMs < TIME_LIMIT_MS) {
      const records = await next(stepSize)
      if (records === null) return { resent, complete: true }
      const earlyMs = startMs + (resent * 1000) / rate - clock.monotonic()
      if (earlyMs > 0) await pause(timers, Math.ceil(earlyMs))
      await move(context, target, letters, records)
      resent += records.length
    }
  } catch (error) {
    if (!(error instanceof ApiFailure)) throw error
    throw new ApiFailure(error.status, error.code, `${error.message} Resent before that: ${resent}.`, error.headers)
  }
  return { resent, complete: false }
}

/** Stops at the present end, or a message that fails again would go round for ever. */
async function allLetters(context: QueueContext, letters: Subscription): Promise<Source> {
  const { leases } = context.services
  const [end = 0] = await offsetsAt(context, topicImage(context, letters.groupId), END)
  return async (maxRecords) => {
    const limits = { maxRecords, maxPayloadSize: MAX_PAYLOAD_SIZE, lockDurationMs: LOCK_DURATION_MS, waitMs: WAIT_MS }
    const { errorCode, records } = await leases.receive(letters, limits)
    if (errorCode !== ErrorCode.NONE) throw kafkaFailure('The dead letters cannot be read', errorCode)
    const later = records.filter(({ offset }) => offset >= end)
    await leases.giveBack(letters, later)
    return later.length === records.length ? null : records.filter(({ offset }) => offset < end)
  }
}

function chosenLetters({ services }: QueueContext, letters: Subscription, offsets: readonly number[]): Source {
  const left = [...new Set(offsets)].sort((a, b) => a - b)
  return async (maxRecords) => {
    if (left.length === 0) return null
    const step = left.splice(0, Math.min(maxRecords, MAX_CHOSEN_PER_STEP))
    const { errorCode, records } = await services.leases.claim(letters, 0, step, LOCK_DURATION_MS)
    if (errorCode !== ErrorCode.NONE) throw kafkaFailure('The dead letters cannot be read', errorCode)
    return records
  }
}

async function move(
  context: QueueContext,
  { queue, group }: QueueGroup,
  letters: Subscription,
  records: readonly LeasedRecord[],
): Promise<void> {
  const { leases } = context.services
  const topic = topicImage(context, topicOf(queue))
  const index = choosePartition(context, topic)
  const steps = bySize(records)
  for (const [at, step] of steps.entries()) {
    const copies = step.map(({ key, value, headers }) => {
      const own = headers.filter((header) => !isDeadLetterHeader(header.key))
      return { key, value, headers: [...own, textHeader(ONLY_GROUP_HEADER, group.id)] }
    })
    const failure = await append(context, topic.name, index, copies)
    if (failure !== null) {
      await leases.giveBack(letters, steps.slice(at).flat())
      throw failure
    }
    const accepted = step.map((record) => ({ ...record, isSuccess: true }))
    if ((await leases.acknowledge(letters, accepted)).some((outcome) => outcome !== OUTCOME.CONFIRMED)) {
      throw kafkaFailure('Resent dead letters cannot be acknowledged', ErrorCode.COORDINATOR_NOT_AVAILABLE)
    }
  }
}

/** Splits records into appends that stay within the size of a batch. */
function bySize(records: readonly LeasedRecord[]): LeasedRecord[][] {
  const steps: LeasedRecord[][] = []
  let size = Number.POSITIVE_INFINITY
  for (const record of records) {
    const { key, value, headers } = record
    const headersSize = headers.reduce((total, header) => total + header.key.length + (header.value?.length ?? 0), 0)
    const recordSize = (key?.length ?? 0) + (value?.length ?? 0) + headersSize
    size += recordSize
    if (size > MAX_PAYLOAD_SIZE) {
      steps.push([])
      size = recordSize
    }
    steps.at(-1)!.push(record)
  }
  return steps
}
