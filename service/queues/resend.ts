// Sends dead letters back to their queue, marked for their group alone, or discards them.

import type { LockedRecord, Subscription } from '../../broker/delivery/sessionless/calls.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { ProjectCaller } from '../caller.ts'
import { ServiceError } from '../errors.ts'
import type { GrantedGroup, GroupIds, QueueGroup } from './access.ts'
import { type QueueContext, topicImage } from './context.ts'
import { deadLettersOf } from './delivery.ts'
import { kafkaFailure, QueueError } from './errors.ts'
import { type Cause, listLetters } from './inspect/sources.ts'
import { END, offsetsAt } from './offsets.ts'
import {
  accept,
  type Destination,
  LOCK_DURATION_MS,
  lockRecords,
  MAX_CHOSEN_PER_STEP,
  MAX_RECORDS_PER_STEP,
  stepSizeAt,
  transfer,
} from './transfer/transfer.ts'

const WAIT_MS = 100
/** One request, like a long poll. */
const TIME_LIMIT_MS = 60_000

/** With neither member, all letters that are there at the start. */
export interface Choice {
  /** Offsets in the dead letters. */
  readonly offsets: readonly number[] | undefined
  readonly cause: Cause | undefined
  /** Letters from this offset on are left out, such as those that have arrived since a user looked. */
  readonly endOffset?: number | undefined
}

export interface ResendOptions {
  /** Messages per second. */
  readonly rate: number
  readonly signal: AbortSignal
}

/** The next letters to send, locked; null when there are no more. */
type Source = (maxRecords: number) => Promise<readonly LockedRecord[] | null>

/**
 * Letters that somebody holds or has acknowledged are left out. Those that the queue refuses as too large stay dead
 * letters, and `tooLarge` has their offsets. `complete` is false if the time ran out.
 */
export async function resend(
  context: QueueContext,
  caller: ProjectCaller,
  ids: GroupIds,
  choice: Choice,
  { rate, signal }: ResendOptions,
) {
  const target = await context.access.readyGroup(caller, 'ResendDeadLetters', ids)
  checkChoice(choice)
  const { clock, timers } = context.services.host
  const letters = deadLettersOf(context, target)
  const tooLarge = new Set<number>()
  const next = await sourceOf(context, target, choice, tooLarge)
  const stepSize = stepSizeAt(rate)
  const startMs = clock.monotonic()
  let resent = 0
  try {
    while (!signal.aborted && clock.monotonic() - startMs < TIME_LIMIT_MS) {
      const records = await next(stepSize)
      if (records === null) return { resent, complete: true, tooLarge: [...tooLarge] }
      const earlyMs = startMs + (resent * 1000) / rate - clock.monotonic()
      if (earlyMs > 0) await sleep(timers, Math.ceil(earlyMs))
      const { movedCount, refused } = await move(context, target, letters, records)
      for (const offset of refused) tooLarge.add(offset)
      resent += movedCount
    }
  } catch (error) {
    throw withProgress(error, `Resent before that: ${resent}.`)
  }
  return { resent, complete: false, tooLarge: [...tooLarge] }
}

/** Takes the same letters as `resend`, but all of them only with `isAll`, so that a misspelt choice loses nothing. */
export async function discard(
  context: QueueContext,
  caller: ProjectCaller,
  ids: GroupIds,
  choice: Choice & { readonly isAll: boolean },
  signal: AbortSignal,
) {
  // The same rights as receiving the letters and acknowledging them.
  await context.access.group(caller, 'ConsumeDeadLetters', ids)
  const target = await context.access.group(caller, 'AckDeadLetters', ids)
  if (choice.isAll === ((choice.offsets ?? choice.cause) !== undefined)) throw new QueueError('letters-not-chosen')
  await context.access.whenReady(target.queue, target.group)
  checkChoice(choice)
  const { clock } = context.services.host
  const letters = deadLettersOf(context, target)
  const next = await sourceOf(context, target, choice)
  const endMs = clock.monotonic() + TIME_LIMIT_MS
  let discarded = 0
  try {
    while (!signal.aborted && clock.monotonic() < endMs) {
      const records = await next(MAX_RECORDS_PER_STEP)
      if (records === null) return { discarded, complete: true }
      await confirmOrGiveBack(context, caller, letters, records)
      await accept(context, letters, records)
      discarded += records.length
    }
  } catch (error) {
    throw withProgress(error, `Discarded before that: ${discarded}.`)
  }
  return { discarded, complete: false }
}

function checkChoice({ offsets, cause }: Choice): void {
  if (offsets !== undefined && cause !== undefined) throw new QueueError('letters-chosen-twice')
}

function withProgress(error: unknown, progress: string): unknown {
  if (error instanceof ServiceError) error.message += ` ${progress}`
  return error
}

/** Unlocks the letters if the caller's rights have ended, so that others need not wait for them. */
async function confirmOrGiveBack(
  { services }: QueueContext,
  caller: ProjectCaller,
  letters: Subscription,
  records: readonly LockedRecord[],
): Promise<void> {
  try {
    caller.confirm()
  } catch (error) {
    await services.sessionless.giveBack(letters, records)
    throw error
  }
}

/** `skipped` are the offsets of letters that were given back. The caller may add to it. */
async function sourceOf(
  context: QueueContext,
  target: QueueGroup,
  { offsets, cause, endOffset = Number.POSITIVE_INFINITY }: Choice,
  skipped: ReadonlySet<number> = new Set(),
): Promise<Source> {
  const letters = deadLettersOf(context, target)
  const chosenBefore = (end: number) => (all: readonly number[]) =>
    chosenLetters(
      context,
      letters,
      all.filter((offset) => offset < end && !skipped.has(offset)),
    )
  if (offsets !== undefined) return chosenBefore(endOffset)(offsets)
  // The source stops at the present end, or a message that fails again would go round for ever.
  const [logEnd = 0] = await offsetsAt(context, topicImage(context, letters.groupId), END)
  const end = Math.min(logEnd, endOffset)
  const listed = listedLetters(listLetters(context, target, cause), chosenBefore(end))
  if (cause !== undefined) return listed
  const received = allLetters(context, letters, end)
  // Receiving is faster, but would return a skipped letter again and again.
  return (maxRecords) => (skipped.size === 0 ? received : listed)(maxRecords)
}

function listedLetters(steps: ReturnType<typeof listLetters>, chosen: (offsets: readonly number[]) => Source): Source {
  let current = chosen([])
  return async (maxRecords) => {
    const records = await current(maxRecords)
    if (records !== null) return records
    const step = await steps.next()
    if (step.done) return null
    current = chosen(step.value.letters.map(({ offset }) => offset))
    return []
  }
}

function allLetters(context: QueueContext, letters: Subscription, end: number): Source {
  return async (maxRecords) => {
    const records = await lockRecords(context, letters, { maxRecords, waitMs: WAIT_MS })
    const later = records.filter(({ offset }) => offset >= end)
    await context.services.sessionless.giveBack(letters, later)
    return later.length === records.length ? null : records.filter(({ offset }) => offset < end)
  }
}

function chosenLetters({ services }: QueueContext, letters: Subscription, offsets: readonly number[]): Source {
  const left = [...new Set(offsets)].sort((a, b) => a - b)
  return async (maxRecords) => {
    if (left.length === 0) return null
    const step = left.slice(0, Math.min(maxRecords, MAX_CHOSEN_PER_STEP))
    const { errorCode, records, unreadCount } = await services.sessionless.claim(letters, 0, step, LOCK_DURATION_MS)
    if (errorCode !== ErrorCode.NONE) throw kafkaFailure('The dead letters cannot be read', errorCode)
    left.splice(0, step.length - unreadCount)
    return records
  }
}

/** `refused` has the offsets of the letters that are too large for the queue, which are unlocked again. */
async function move(context: QueueContext, target: GrantedGroup, from: Subscription, records: readonly LockedRecord[]) {
  const destinationOf = (): Destination => {
    target.caller.confirm()
    return { queue: target.queue, groupId: target.group.id }
  }
  let movedCount = 0
  const onMoved = (count: number): void => {
    movedCount += count
  }
  const tooLarge = await transfer(context, { from, destinationOf, onMoved }, records)
  await context.services.sessionless.giveBack(from, tooLarge)
  return { movedCount, refused: tooLarge.map(({ offset }) => offset) }
}
