// Runs reassignments to their end: shows progress, elects the preferred leaders, and removes the throttles.
//
// The controller carries the moves out, so they survive this process. Throttles stay while any user's move runs, and
// whichever `milena cluster` command next finds none running removes them.

import { listProblems } from '../../client/admin/problems.ts'
import {
  cancelReassignments,
  electPreferredLeaders,
  listUserReassignments,
  type ReassignmentProgress,
  reassignmentProgress,
  removeFinishedThrottles,
  startReassignments,
} from '../../client/admin/reassignments.ts'
import { findTopics } from '../../client/admin/topics.ts'
import { ClientError } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { partitionKey } from '../../client/partitions.ts'
import type { Move } from '../../client/planner/layout.ts'
import { Retries } from '../../client/retries.ts'
import { abortable } from '../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { countOf, sizeText } from '../output/units.ts'
import { reportErrors } from './partial-failure.ts'

export interface SizedMove extends Move {
  /** To copy; null if unknown. */
  readonly bytes: number | null
}

export type RunState = 'started' | 'done' | 'cancelled' | 'failed'

const FIRST_POLL_MS = 50
const MAX_POLL_MS = 1000
/** How long the cluster may be unreachable, as in a controller's failover, before the command stops following. */
const MAX_OUTAGE_MS = 60_000
const STALL_WARNING_MS = 60_000
/** How often the cluster is asked what the moves wait for. */
const REASONS_MS = 5000
/** How long the end of a move may take to reach the broker that the client talks to. */
const PROPAGATION_MS = 5000

export async function cleanUpThrottles(context: Context): Promise<void> {
  const wereRemoved = await removeFinishedThrottles(await context.kafka())
  if (wereRemoved) context.output.note('Removed the throttles that an earlier reassignment left.')
}

/** Ctrl-C cancels the moves that have not finished. */
export async function runMoves(
  context: Context,
  moves: readonly SizedMove[],
  { throttle, waits }: { readonly throttle: number | null; readonly waits: boolean },
): Promise<RunState> {
  const client = await context.kafka()
  const signal = context.interruption()
  const refused = await startReassignments(client, moves, { throttle }).catch(async (error: unknown) => {
    if (error instanceof ClientError && error.kind === 'response') await removeFinishedThrottles(client)
    throw error
  })
  const errors = refused.map(({ error }) => error)
  reportErrors(context, errors)
  const refusedKeys = new Set(refused.map(partitionKey))
  const started = moves.filter((move) => !refusedKeys.has(partitionKey(move)))
  if (!waits && started.length > 0 && !signal.aborted) return 'started'
  if (await follow(context, started, signal)) {
    return (await finish(context, started)) && refused.length === 0 ? 'done' : 'failed'
  }
  context.output.note('Cancelling the moves that have not finished. Ctrl-C again leaves them running.')
  const failures = (await cancelReassignments(client, started)).map(({ error }) => error)
  await removeFinishedThrottles(client)
  reportErrors(context, failures)
  if (failures.length === 0) context.output.note('Cancelled. Run the command again to move the rest.')
  context.exitCode = ExitCode.INTERRUPTED
  return 'cancelled'
}

/** Shows progress until none of the moves is running. Resolves to false if the signal aborts first. */
export async function follow(context: Context, moves: readonly SizedMove[], signal: AbortSignal): Promise<boolean> {
  const { output } = context
  const client = await context.kafka()
  const { clock } = client.host
  const keys = new Set(moves.map(partitionKey))
  let reachedAtMs = clock.monotonic()
  let last = { text: '', sinceMs: reachedAtMs }
  let waits = { lines: new Set<string>(), atMs: reachedAtMs }
  for (let delayMs = 0; ; delayMs = Math.min(MAX_POLL_MS, Math.max(FIRST_POLL_MS, delayMs * 1.5))) {
    try {
      await client.sleep(delayMs, signal)
      const running = (await abortable(reassignmentProgress(client), signal)).filter((one) =>
        keys.has(partitionKey(one)),
      )
      if (running.length === 0) return true
      reachedAtMs = clock.monotonic()
      const text = progressText(moves, running)
      if (text !== last.text) last = { text, sinceMs: reachedAtMs }
      if (reachedAtMs - waits.atMs >= REASONS_MS) {
        const lines = await abortable(waitsOf(client, running), signal)
        for (const line of lines) if (!waits.lines.has(line)) output.warn(line)
        waits = { lines, atMs: clock.monotonic() }
      }
      if (waits.lines.size === 0 && reachedAtMs - last.sinceMs > STALL_WARNING_MS) {
        output.warn('no progress for a minute: is a broker down, or the throttle too low?')
        last.sinceMs = reachedAtMs
      }
      output.progress(text)
    } catch (error) {
      if (error === signal.reason) return false
      if (!(error instanceof ClientError && isTransient(error))) throw error
      output.progress(`Waiting for the cluster: ${error.message}`)
      if (clock.monotonic() - reachedAtMs < MAX_OUTAGE_MS) continue
      const hint = 'The moves go on. To follow and finish them: milena cluster reassignments --watch'
      throw new CommandFailure(error.message, ExitCode.UNREACHABLE, hint)
    }
  }
}

/** Kafka gives no reasons. */
async function waitsOf(client: KafkaClient, running: readonly ReassignmentProgress[]): Promise<Set<string>> {
  const topics = new Set(running.map(({ topic }) => topic))
  const brokerIds = [...new Set(running.flatMap(({ from, to }) => [...from, ...to]))]
  const { kinds } = await listProblems(client, brokerIds).catch((error: unknown) => {
    if (error instanceof ClientError) return { kinds: [] }
    throw error
  })
  const lines = kinds.flatMap(({ name, findings }) => {
    const own = findings.filter(({ subjectId }) => topics.has(subjectId))
    if (name === 'offline_partitions') return own.map(({ subjectId }) => `partitions of ${subjectId} have no leader`)
    return name === 'reassignment_waiting' ? own.map(({ part, detail }) => `moves wait for ${part}: ${detail}`) : []
  })
  return new Set(lines)
}

/** After the moves have ended. Resolves to whether all reached their target, which a cancellation prevents. */
export async function finish(context: Context, moves: readonly Move[]): Promise<boolean> {
  const { output } = context
  const client = await context.kafka()
  await removeFinishedThrottles(client)
  const { arrived, strayCount } = await outcomes(client, moves)
  const displaced = arrived.filter(({ leader, replicas }) => leader !== replicas[0])
  const { failures } = await electPreferredLeaders(client, displaced)
  if (failures.length > 0) {
    output.warn(`${countOf(failures.length, 'preferred leader')} could not take over yet; see milena cluster elect`)
  }
  if ((await listUserReassignments(client)).length > 0)
    output.note('Other reassignments are running, so throttles stay.')
  if (strayCount === 0) return true
  output.note(`milena: ${countOf(strayCount, 'move')} did not complete: cancelled or replaced by another command`)
  context.exitCode ||= ExitCode.FAILED
  return false
}

/** The partitions of a topic that was deleted meanwhile count as neither. */
async function outcomes(client: KafkaClient, moves: readonly Move[]) {
  const targets = new Map(moves.map((move) => [partitionKey(move), move.to.join()]))
  const names = moves.map(({ topic }) => topic)
  const retries = new Retries(client.host, PROPAGATION_MS)
  for (;;) {
    const all = (await findTopics(client, names)).flatMap(({ partitions }) => partitions)
    const moved = all.filter((one) => targets.has(partitionKey(one)))
    const arrived = moved.filter((one) => one.replicas.join() === targets.get(partitionKey(one)))
    const strayCount = moved.length - arrived.length
    if (strayCount === 0 || !(await retries.wait())) return { arrived, strayCount }
  }
}

const isTransient = ({ isConnectionLoss, errorCode }: ClientError): boolean =>
  isConnectionLoss || errorCode === ErrorCode.NOT_CONTROLLER || errorCode === ErrorCode.REQUEST_TIMED_OUT

function progressText(moves: readonly SizedMove[], running: readonly ReassignmentProgress[]): string {
  const runningKeys = new Set(running.map(partitionKey))
  const finished = moves.filter((move) => !runningKeys.has(partitionKey(move)))
  const moved = `${finished.length} of ${moves.length} partitions moved`
  const isSized =
    finished.every(({ bytes }) => bytes !== null) && running.every(({ totalBytes }) => totalBytes !== null)
  if (!isSized) return `${moved}; not all sizes are known`
  const finishedBytes = finished.reduce((sum, { bytes }) => sum + (bytes ?? 0), 0)
  const copied = running.reduce((sum, { copiedBytes }) => sum + copiedBytes, finishedBytes)
  const total = running.reduce((sum, { totalBytes }) => sum + (totalBytes ?? 0), finishedBytes)
  const percent = total === 0 ? '' : ` (${Math.floor((100 * copied) / total)} %)`
  return `${moved}, ${sizeText(copied)} of ${sizeText(total)}${percent}`
}
