// A job's state in each group, by its id. A redrive or a move task appends a copy with the same id, so the search goes
// on to the end of the queue if the first record may have left a group in one of these ways.

import { MAX_CLOCK_SKEW_MS, timeOfId } from '../../../broker/api/service-port.ts'
import type { ConsumedRecord } from '../../../client/records/record.ts'
import { isKafkaMode } from '../../../protocol/queue-settings.ts'
import type { ProjectCaller } from '../../caller.ts'
import { unavailable } from '../../errors.ts'
import type { QueueGroup } from '../access.ts'
import type { QueueContext } from '../context.ts'
import { type Group, type Queue, topicOf } from '../definition.ts'
import { QueueError } from '../errors.ts'
import { skipReason } from '../inspect/delivery-state.ts'
import { isCancellable, LETTERS_CUT_SHORT, type Letters, statusOfRecord, statusWithoutRecord } from '../inspect/fate.ts'
import { originOf } from '../message-format.ts'
import { findResult } from '../results/read.ts'
import { type Found, isCancelledNow, type Located, type Lookup, locate, search } from './locate.ts'
import { CANCELLED, type JobState, type JobStatus, unknownStatus } from './states.ts'

/** Of a job's records, one in the first of these states tells the job's state. Otherwise the last record does. */
const OPEN_STATES: readonly JobState[] = ['running', 'retrying', 'waiting', 'delayed']
const CUT_SHORT = 'The search for the job was cut short. A repeated request searches further.'
const NO_REPORTS = { last_error: undefined, result: undefined, result_error: undefined, progress: undefined }

interface InGroup {
  readonly status: JobStatus
  readonly record: ConsumedRecord | undefined
  /** The record for which an open job has its status. */
  readonly open?: ConsumedRecord | undefined
  /** The job has further records, so the end of that one need not be the job's. */
  readonly hasOthers?: boolean
  /** How many of the records with the id are the job's, if the later ones are known to be others. */
  readonly ownCount?: number | undefined
  /** A reset has brought the job back, and one of its runs may have left a dead letter. */
  readonly isReplayed?: boolean
}

/** Resolves to a record of the job, and to its state in each group that the caller may see. Throws ServiceError. */
export async function describeJob(context: QueueContext, caller: ProjectCaller, queueId: string, id: string) {
  const { access } = context
  const queue = await access.readyQueue(caller, 'ConsumeMessages', queueId)
  const groups = queue.groups.filter((group) => access.allows(caller, 'GetGroups', queue, group))
  for (const group of groups) await access.whenReady(queue, group)
  const { record, located, found } = await examine({ context, caller, id }, queue, groups)
  const statuses = found.map(({ status }) => status)
  // What a worker reports can quote any data, so only those who may consume from the group see it.
  const shown = (group: Group, status: JobStatus): JobStatus =>
    access.allows(caller, 'ConsumeMessages', queue, group) ? status : { ...status, ...NO_REPORTS }
  const mayCancel = !isKafkaMode(queue.mode) && access.allows(caller, 'ProduceMessages', queue)
  const isInQueue = located.records.length > 0 || located.delayed !== undefined
  return {
    record,
    cancellable: mayCancel && isInQueue && isCancellable(statuses, located.records.length > 1),
    groups: groups.map((group, at) => ({ id: group.id, name: group.name, ...shown(group, statuses[at]!) })),
  }
}

/** As `describeJob`, for one group, from which the caller may consume. That suffices to learn the job's end. */
export async function describeInGroup(lookup: Lookup, { queue, group }: QueueGroup): Promise<InGroup> {
  const found = (await examine({ ...lookup, searchesLetters: true }, queue, [group])).found[0]!
  if (found.status.detail === CUT_SHORT || found.status === LETTERS_CUT_SHORT) throw unavailable(CUT_SHORT)
  const isHidden = found.status.state === 'dead' && group.deadLetters !== null && !mayReadLetters(lookup, queue, group)
  return isHidden ? { status: { state: 'dead', detail: 'It has failed for good.' }, record: undefined } : found
}

async function examine(lookup: Lookup, queue: Queue, groups: readonly Group[]) {
  let located = await locate(lookup, queue)
  const inGroups = () => Promise.all(groups.map((group) => inGroup(lookup, { queue, group }, located)))
  let found = await inGroups()
  const first = located.records[0]?.record
  if (first !== undefined && timeOfId(lookup.id) !== null && found.some(mayHaveCopy)) {
    const all = await search(lookup, topicOf(queue), Number(first.timestamp) - MAX_CLOCK_SKEW_MS)
    const hasMore = all.records.length > located.records.length
    located = { ...located, ...(hasMore && all), isComplete: all.isComplete }
    if (hasMore) found = await inGroups()
  }
  const own = located.records.slice(0, Math.max(1, ...found.map(({ ownCount }) => ownCount ?? Infinity)))
  const record = (own.at(-1) ?? located.delayed)?.record ?? found.find((one) => one.record)?.record
  if (record === undefined) {
    const isComplete = located.isComplete && found.every(({ status }) => status.detail !== CUT_SHORT)
    throw isComplete ? new QueueError('unknown-job') : unavailable(CUT_SHORT)
  }
  const isCertain = ({ status }: InGroup) => located.isComplete || isOpen(status)
  return {
    record,
    located,
    found: found.map((one) => (isCertain(one) ? one : { ...one, status: unknownStatus(CUT_SHORT) })),
  }
}

const isOpen = ({ state }: JobStatus): boolean => OPEN_STATES.includes(state)

/** A cancellation spares a copy that a worker holds. */
const mayHaveCopy = ({ status: { state, deadletter_offset }, isReplayed = false }: InGroup): boolean =>
  isReplayed ||
  ['skipped', 'unknown', 'cancelled'].includes(state) ||
  (state === 'dead' && deadletter_offset === undefined)

async function inGroup(lookup: Lookup, target: QueueGroup, { records, delayed }: Located): Promise<InGroup> {
  const { context } = lookup
  const statuses: JobStatus[] = []
  const recordOf = new Map<JobStatus, ConsumedRecord>()
  let isReplayed = false
  let ownCount: number | undefined
  for (const [at, { record, isCancelled: wasCancelled }] of records.entries()) {
    if (skipReason(target.group, record) === 'other group') continue
    const isCancelled = async (isFresh: boolean) => wasCancelled || (isFresh && (await isCancelledNow(lookup, record)))
    const findLetter = async (isWanted: (letter: ConsumedRecord) => boolean): Promise<Letters> => {
      const found = await lettersOf(lookup, target, record)
      isReplayed ||= found?.letters.every(isWanted) === false
      return found && { letter: found.letters.findLast(isWanted), isComplete: found.isComplete }
    }
    const status = await statusOfRecord(context, target, record, {
      isCancelled,
      findLetter,
      findResult: (mayBeOutdated) => {
        isReplayed ||= mayBeOutdated
        return findResult(lookup, target, record)
      },
    })
    recordOf.set(status, record)
    // A copy can be cancelled while a worker holds the original, and that worker may then finish the job.
    if (status !== CANCELLED || statuses.at(-1)?.state !== 'done') statuses.push(status)
    // A record that is done has left no copy, so a later one has only borrowed an id that was made for this job.
    if (status.state === 'done' && !isReplayed && timeOfId(lookup.id) !== null) {
      ownCount = at + 1
      break
    }
  }
  if (delayed?.isCancelled) statuses.push(CANCELLED)
  else if (delayed) statuses.push({ state: 'delayed', detail: 'Not due yet.', attempts: 0, next_at: delayed.dueAtMs })
  const open = OPEN_STATES.flatMap((state) => statuses.filter((status) => status.state === state))
  const status = open[0] ?? statuses.at(-1)
  if (status === undefined) return await withoutRecord(lookup, target)
  const openRecord = open[0] && (recordOf.get(status) ?? delayed?.record)
  return { status, record: undefined, isReplayed, ownCount, open: openRecord, hasOthers: statuses.length > 1 }
}

async function lettersOf(lookup: Lookup, target: QueueGroup, original: ConsumedRecord) {
  const found = await searchLetters(lookup, target, Number(original.timestamp))
  const isOfOriginal = (letter: ConsumedRecord) => {
    const { partition, message_offset: offset } = originOf(letter)
    return partition === original.partition && offset === Number(original.offset)
  }
  return (
    found && { letters: found.records.map(({ record }) => record).filter(isOfOriginal), isComplete: found.isComplete }
  )
}

/** A dead letter is kept for longer than its original. The time in the id may be wrong, so all are searched. */
async function withoutRecord(lookup: Lookup, target: QueueGroup): Promise<InGroup> {
  const found = await searchLetters(lookup, target, 0)
  if (found?.isComplete === false) return { status: unknownStatus(CUT_SHORT), record: undefined }
  const record = found?.records.at(-1)?.record
  if (record === undefined) return { status: unknownStatus("The queue no longer has the group's message."), record }
  return { status: await statusWithoutRecord(lookup.context, target, record), record }
}

const mayReadLetters = ({ context, caller }: Lookup, queue: Queue, group: Group): boolean =>
  context.access.allows(caller, 'ConsumeDeadLetters', queue, group)

/** null if the caller may not read the group's dead letters. */
async function searchLetters(lookup: Lookup, { queue, group }: QueueGroup, sentAtMs: number): Promise<Found | null> {
  if (group.deadLetters === null) return { records: [], isComplete: true }
  if (!lookup.searchesLetters && !mayReadLetters(lookup, queue, group)) return null
  return await search(lookup, group.deadLetters, sentAtMs - MAX_CLOCK_SKEW_MS)
}
