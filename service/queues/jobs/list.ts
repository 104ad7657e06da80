// Lists a group's jobs that are running, wait for a retry, or are dead letters, one page at a time.

import { BROKER } from '../../../broker/api/service-port.ts'
import type { ConsumedRecord } from '../../../client/records/record.ts'
import { contentSizeOf } from '../../../protocol/records/headers.ts'
import type { ProjectCaller } from '../../caller.ts'
import { invalid } from '../../errors.ts'
import { scan } from '../../messages/scan.ts'
import type { GroupIds, QueueGroup } from '../access.ts'
import { type QueueContext, topicImage } from '../context.ts'
import { topicOf } from '../definition.ts'
import { groupState } from '../inspect/delivery-state.ts'
import { holderNames } from '../inspect/locks.ts'
import { deadLetters, withinSource } from '../inspect/sources.ts'
import { readRecords } from './locate.ts'
import { type JobStatus, letterStatus, openStatus } from './states.ts'

export const LISTED_STATES = ['running', 'retrying', 'dead'] as const
/** A page takes no further job once its records have this many bytes. */
const MAX_PAGE_SIZE = 4 * 1024 * 1024
/** The partition and the offset at which a list of running or retrying jobs goes on. */
const CURSOR = /^(\d{1,9}):(\d{1,15})$/

export interface PageRequest {
  readonly state: (typeof LISTED_STATES)[number]
  readonly limit: number
  readonly cursor?: string | undefined
}

interface Page {
  readonly jobs: { readonly record: ConsumedRecord; readonly status: JobStatus }[]
  readonly cursor: string | null
}

export async function listJobs(context: QueueContext, caller: ProjectCaller, ids: GroupIds, request: PageRequest) {
  const { state } = request
  const target = await context.access.readyGroup(
    caller,
    state === 'dead' ? 'ConsumeDeadLetters' : 'ConsumeMessages',
    ids,
  )
  return await (state === 'dead' ? listDead(context, target, request) : listOpen(context, target, state, request))
}

async function listDead(context: QueueContext, target: QueueGroup, { limit, cursor }: PageRequest): Promise<Page> {
  if (target.group.deadLetters === null) return { jobs: [], cursor: null }
  const source = await deadLetters(context, target)
  const present = (record: ConsumedRecord) => ({ record, status: letterStatus(record, Number(record.offset)) })
  const request = withinSource({ order: 'oldest', limit, ...(cursor !== undefined && { cursor }) }, source)
  const step = await scan(context.localClient.as(BROKER), source.topic, request, { accepts: source.accepts, present })
  return { jobs: step.messages, cursor: step.cursor }
}

async function listOpen(
  context: QueueContext,
  target: QueueGroup,
  listed: 'running' | 'retrying',
  { limit, cursor = '0:0' }: PageRequest,
): Promise<Page> {
  if (target.group.isBroadcast) throw invalid('Each subscriber of a broadcast group has jobs of its own.')
  const { name, partitions } = topicImage(context, topicOf(target.queue))
  const [, first, from] = CURSOR.exec(cursor)?.map(Number) ?? []
  if (first === undefined || from === undefined) throw invalid('The cursor is not one that this list has returned.')
  const nameOf = await holderNames(context, target.group.id)
  const jobs: Page['jobs'] = []
  let size = 0
  for (let partition = first; partition < partitions.length; partition++) {
    let next = partition === first ? from : 0
    // One run more than fits the page shows whether the list goes on.
    const query = { firstOffset: next, listed, maxRuns: limit - jobs.length + 1 }
    const { runs } = await groupState(context, target, partition, query)
    for (const run of runs) {
      for (next = Math.max(next, run.firstOffset); next <= run.lastOffset;) {
        if (jobs.length >= limit || size >= MAX_PAGE_SIZE) return { jobs, cursor: `${partition}:${next}` }
        const last = Math.min(run.lastOffset, next + limit - jobs.length - 1)
        const records = await readRecords(context, name, partition, next, last)
        for (const record of records) {
          jobs.push({ record, status: openStatus(run, nameOf) })
          size += contentSizeOf(record)
        }
        next = Number(records.at(-1)?.offset ?? last) + 1
      }
    }
    if (runs.length === query.maxRuns) return { jobs, cursor: `${partition}:${next}` }
  }
  return { jobs, cursor: null }
}
