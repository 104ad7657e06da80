// Promotes or deletes a mirror, and waits for the end. The cluster carries both out, so they survive this process.

import { grouped, obstacleFindings, problemsOf } from '../../../client/admin/mirror-summary.ts'
import { callMirrors, promoteMirror } from '../../../client/admin/mirrors.ts'
import { asClientError, hasCode } from '../../../client/errors.ts'
import { Retries } from '../../../client/retries.ts'
import { abortable } from '../../../host/scheduling/sleep.ts'
import { MIRROR_ERROR_CODES } from '../../../protocol/messages/cluster/mirror-calls.ts'
import type { MirroredTopicStatus, MirrorObstacle, MirrorStatus } from '../../../protocol/mirrors.ts'
import type { Context } from '../../context.ts'
import { CommandFailure, ExitCode } from '../../failure.ts'
import { escapeControls } from '../../output/escape.ts'
import { snakeCase } from '../../output/json.ts'
import { countOf } from '../../output/units.ts'
import { abortedOf, groupsText, printAborted, printFindings } from './show.ts'

export interface WaitOptions {
  readonly timeout?: number
}

export interface PromoteOptions extends WaitOptions {
  readonly topics?: string[]
  readonly groups?: string[]
  readonly acceptTopics?: string[]
  readonly acceptGroups?: string[]
  readonly force?: boolean
  readonly cancel?: boolean
}

const DEFAULT_TIMEOUT_MS = 3_600_000
const MIN_POLL_MS = 100
const MAX_POLL_MS = 1000
const MAX_OUTAGE_MS = 120_000
/** A failed partition is tried again within this time, and a status shows the promotion. */
const PATIENCE_MS = 15_000
/** Kafka Streams and static members stop without leaving their group, whose sessions last 45 s by default. */
const SESSION_PATIENCE_MS = 60_000
const FORCE = 'Records that have not arrived stay behind, and open transactions are aborted.'

const isPending = ({ state }: { readonly state: string }): boolean => state !== 'promoted'

export async function promote(context: Context, name: string, options: PromoteOptions): Promise<void> {
  const { output } = context
  const { topics: patterns = null, force = false } = options
  const client = await context.kafka()
  if (options.cancel) {
    await callMirrors(client, 'cancelPromotion', { name })
    const text = `Withdrew the promotions of ${name} that still waited. Promoted topics stay so, and forced ones go on.`
    return output.result({ name, cancelled: true }, text)
  }
  const withdrawal = force ? '' : ` To withdraw it: milena mirrors promote ${name} --cancel`
  const hint = `The promotion goes on. Run the command again to wait for it.${withdrawal}`
  const accept = { topics: options.acceptTopics ?? [], groups: options.acceptGroups ?? [] }
  const request = () => promoteMirror(client, { name, topics: patterns, force, accept }, options.groups)
  const names = new Set(await submit(context, request))
  const chosen = ({ topics }: MirrorStatus) => topics.filter((topic) => patterns === null || names.has(topic.name))
  const { clock } = client.host
  let unhinderedAtMs = clock.monotonic()
  const status = await poll(context, options, hint, async () => {
    const status = await callMirrors(client, 'describe', { name })
    const pending = chosen(status).filter(isPending)
    if (patterns === null ? !isPending(status) : pending.length === 0) return status
    const obstacles = patterns === null || pending.some((topic) => topic.hasObstacles) ? (status.obstacles ?? []) : []
    const failure = failureOf(status, pending, hint) ?? stopAt(obstacles, withdrawal)
    const mayPass = obstacles.length > 0 && obstacles.every((obstacle) => obstacle.mayPass)
    if (failure === null) unhinderedAtMs = clock.monotonic()
    else if (clock.monotonic() - unhinderedAtMs > (mayPass ? SESSION_PATIENCE_MS : PATIENCE_MS)) throw failure
    return reasonOf(status, pending)
  })
  const topics = chosen(status)
  const promoted = topics.map((topic) => topic.name)
  const stillMirrored = status.topics.filter(isPending).map((topic) => topic.name)
  const findings = [...grouped(status.findings), ...problemsOf({ findings: [], topics })]
  const leftBehind = patterns === null ? leftOutOf(status) : []
  const { groups = null } = status
  const result = { name, promoted, stillMirrored, leftBehind, groups, aborted: abortedOf(topics), findings }
  output.result(snakeCase(result), () => {
    output.line(`Promoted ${countOf(promoted.length, 'topic')} of ${name}. Producers can now write here.`)
    if (groups !== null) output.line(`Copied groups: ${groupsText(groups)}`)
    if (stillMirrored.length > 0) output.line(`Still mirrored: ${stillMirrored.join(', ')}`)
    if (force && abortedOf(topics).length === 0) output.line('No transaction had to be aborted.')
    printAborted(output, topics)
    printFindings(output, findings)
    if (leftBehind.length > 0) output.line(`Left behind, for another mirror to copy: ${leftBehind.join(', ')}`)
  })
}

function leftOutOf({ findings, topics }: MirrorStatus): string[] {
  const errors = findings.filter(({ level }) => level === 'error')
  const names = new Set(errors.flatMap(({ subject }) => /^topic (.+)/.exec(subject)?.[1] ?? []))
  return [...names].filter((name) => !topics.some((topic) => topic.name === name))
}

function stopAt(obstacles: readonly MirrorObstacle[], withdrawal: string): CommandFailure | null {
  if (obstacles.length === 0) return null
  const flags = [...new Set(obstacles.map(({ type }) => `--accept-${type}s NAMES`))].join(' and ')
  const lines = [
    ...obstacleFindings(obstacles).map(({ subject, message }) => escapeControls(`${subject}: ${message}`)),
    `To promote in spite of that, repeat the command with ${flags}.`,
    `The promotion goes on by itself once the trouble is gone.${withdrawal}`,
  ]
  return new CommandFailure('the promotion has stopped before opening its topics', ExitCode.FAILED, lines.join('\n'))
}

/** What keeps the promotion from ending without an operator. */
function failureOf({ name, state }: MirrorStatus, pending: readonly MirroredTopicStatus[], hint: string) {
  const failed = pending.filter((topic) => topic.state === 'failed')
  if (failed.length === 0) {
    const isWithdrawn = [{ state }, ...pending].some((one) => one.state === 'mirroring' || one.state === 'paused')
    return isWithdrawn ? new CommandFailure('the promotion has been withdrawn') : null
  }
  const names = failed.map((topic) => topic.name)
  const ways = [
    'The copy may hold records that the source has lost. It goes on if the source is repaired.',
    `To promote what has arrived: milena mirrors promote ${name} --force --topics ${names}`,
  ]
  const [first] = problemsOf({ findings: [], topics: failed })
  return new CommandFailure(`${first?.subject}: ${first?.message}`, ExitCode.FAILED, [...ways, hint].join('\n'))
}

function reasonOf({ findings }: MirrorStatus, pending: readonly MirroredTopicStatus[]): string {
  const error = findings.find(({ level }) => level === 'error')
  const reason = pending.find(({ waitingFor }) => waitingFor !== null)?.waitingFor
  return reason ?? (error ? `${error.subject}: ${error.message}` : `${countOf(pending.length, 'topic')} to go`)
}

export async function remove(context: Context, name: string, options: WaitOptions): Promise<void> {
  const { output, isDryRun } = context
  const client = await context.kafka()
  const describe = () => callMirrors(client, 'describe', { name })
  // Topics whose mirror has lost its definition have no status, and only a deletion lets them take writes.
  const before = await (isDryRun ? describe() : describe().catch(nullIfUnknown))
  const isKnown = before !== null && !(before.hiddenTopicCount && isPending(before))
  const forced = isKnown ? before.topics.filter(isPending).map((topic) => topic.name) : null
  const which = forced === null ? 'any topics that still name it' : countOf(forced.length, 'topic')
  if (forced?.length !== 0) await context.confirm(`Delete ${name}, and promote ${which} by force? ${FORCE}`)
  if (!isDryRun) {
    const request = () => callMirrors(client, 'delete', { name })
    await submit(context, before === null ? request : () => request().catch(nullIfUnknown))
    await poll(context, options, 'The deletion goes on.', async () => {
      const status = await describe().catch(nullIfUnknown)
      return status && reasonOf(status, status.topics.filter(isPending))
    })
  }
  const promotion = forced?.length === 0 ? '' : `, and ${isDryRun ? 'promote' : 'promoted'} ${which} by force`
  const text = `${isDryRun ? 'Would delete' : 'Deleted'} ${name}${promotion}. Its topics stay.`
  output.result({ name, forced, dry_run: isDryRun }, text)
}

function nullIfUnknown(error: unknown): null {
  if (hasCode(error, MIRROR_ERROR_CODES.unknown)) return null
  throw error
}

/** Throws the error on, unless a restart of a broker can be its cause. */
function asOutage(thrown: unknown) {
  const error = asClientError(thrown)
  if (error.isConnectionLoss || error.errorCode === MIRROR_ERROR_CODES.unavailable) return error
  throw error
}

/** Repeats an idempotent request during an outage, but not if the bootstrap addresses have never responded. */
async function submit<Result>(context: Context, request: () => Promise<Result>): Promise<Result> {
  const retries = new Retries(await context.host(), MAX_OUTAGE_MS)
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await request()
    } catch (error) {
      const { kind, brokerId, message } = asOutage(error)
      if ((isFirst && kind !== 'response' && brokerId === undefined) || !(await retries.wait())) throw error
      context.output.progress(`Waiting for the cluster: ${message}`)
    }
  }
}

/** Repeats `step` while it resolves to text, which says what it waits for. */
async function poll<Result extends object | null>(
  context: Context,
  { timeout = DEFAULT_TIMEOUT_MS }: WaitOptions,
  hint: string,
  step: () => Promise<Result | string>,
): Promise<Result> {
  const client = await context.kafka()
  const signal = context.interruption()
  const { clock } = client.host
  const startMs = clock.monotonic()
  for (let reachedAtMs = startMs; ;) {
    let reason: string
    try {
      await client.sleep(Math.min(MAX_POLL_MS, MIN_POLL_MS + Math.floor((clock.monotonic() - startMs) / 20)), signal)
      const result = await abortable(step(), signal)
      if (typeof result !== 'string') return result
      reachedAtMs = clock.monotonic()
      reason = result
    } catch (error) {
      if (error === signal.reason) throw new CommandFailure('interrupted', ExitCode.INTERRUPTED, hint)
      reason = asOutage(error).message
      if (clock.monotonic() - reachedAtMs > MAX_OUTAGE_MS) throw new CommandFailure(reason, ExitCode.UNREACHABLE, hint)
    }
    if (clock.monotonic() - startMs >= timeout) throw new CommandFailure(`timed out: ${reason}`, ExitCode.FAILED, hint)
    context.output.progress(`Waiting: ${reason}`)
  }
}
