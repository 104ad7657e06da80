// A job's state in each group, by its id. A redrive or a move task appends a copy with the same id, so a job can have
// several records. The first of them that is open or done tells its state, and otherwise the last one does.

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
import { isCancellable, LETTERS_CUT_SHORT, statusOfRecord, statusWithoutRecord } from '../inspect/fate.ts'
import { originOf } from '../message-format.ts'
import { findResult } from '../results/read.ts'
import { type Found, isCancelledNow, type JobRecord, type Located, type Lookup, locate, search } from './locate.ts'
import { CANCELLED, type JobState, type JobStatus, unknownStatus } from './states.ts'

const OPEN_STATES: readonly JobState[] = ['running', 'retrying', 'waiting', 'delayed']
const CUT_SHORT = 'The search for the job was cut short. A repeated request searches further.'
const NO_REPORTS = { last_error: undefined, result: undefined, result_error: undefined, progress: undefined }

interface InGroup {
  readonly status: JobStatus
  /** The record that tells the status. It is a dead letter if the queue has deleted the original. */
  readonly record: ConsumedRecord | undefined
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
  // The search for an id with a time has ended near that time, and a copy can be anywhere after it.
  if (first !== undefined && timeOfId(lookup.id) !== null && !found.every(({ status }) => isOpenOrDone(status))) {
    const all = await search(lookup, topicOf(queue), Number(first.timestamp) - MAX_CLOCK_SKEW_MS)
    const hasMore = all.records.length > located.records.length
    located = { ...located, ...(hasMore && all), isComplete: all.isComplete }
    if (hasMore) found = await inGroups()
  }
  const telling = new Set(found.map((one) => one.record))
  const stored = [located.delayed ?? [], located.records].flat().map((one) => one.record)
  const record = stored.findLast((one) => telling.has(one)) ?? stored.at(-1) ?? found.find((one) => one.record)?.record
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

export const isOpen = ({ state }: JobStatus): boolean => OPEN_STATES.includes(state)

const isOpenOrDone = (status: JobStatus): boolean => isOpen(status) || status.state === 'done'

async function inGroup(lookup: Lookup, target: QueueGroup, { records, delayed }: Located): Promise<InGroup> {
  if (delayed !== undefined) {
    const waiting = { state: 'delayed', detail: 'Not due yet.', attempts: 0, next_at: delayed.dueAtMs } as const
    return { status: delayed.isCancelled ? CANCELLED : waiting, record: delayed.record }
  }
  let last: InGroup | undefined
  for (const one of records) {
    if (skipReason(target.group, one.record) === 'other group') continue
    last = { status: await statusOf(lookup, target, one), record: one.record }
    if (isOpenOrDone(last.status)) break
  }
  return last ?? (await withoutRecord(lookup, target))
}

function statusOf(lookup: Lookup, target: QueueGroup, { record, isCancelled }: JobRecord): Promise<JobStatus> {
  return statusOfRecord(lookup.context, target, record, {
    isCancelled: async (isFresh) => isCancelled || (isFresh && (await isCancelledNow(lookup, record))),
    findResult: () => findResult(lookup, target, record),
    async findLetter(isWanted) {
      const found = await lettersOf(lookup, target, record)
      return found && { letter: found.letters.findLast(isWanted), isComplete: found.isComplete }
    },
  })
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
