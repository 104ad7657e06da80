// Waits for a job to end in one group. It finds the job's record, and the leader of that record's partition says when
// there is more to know. A job that is delayed or redriven has several records, which are watched one after another.

import { DELAYED } from '../../../broker/api/service-port.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { ProjectCaller } from '../../caller.ts'
import { invalid } from '../../errors.ts'
import type { GroupIds } from '../access.ts'
import { type QueueContext, topicImage } from '../context.ts'
import { topicOf } from '../definition.ts'
import { describeInGroup, isOpen } from '../jobs/describe.ts'
import type { JobStatus } from '../jobs/states.ts'
import { resultRefusal } from './admission.ts'
import { doneWith } from './read.ts'

/** For a job that is where it was before its last watch, such as one that is due and has yet to leave the inlet. */
const IN_TRANSIT = { firstMs: 2, maxMs: 1000 }
/** The job is looked for after this time, because the place of its send may be wrong, or the group may skip it. */
const HINTED_WAIT_MS = 200

export interface Waiting {
  readonly waitMs: number
  readonly signal: AbortSignal
}

/** Resolves to the job's status when it has ended, or else after the time limit. Throws ServiceError. */
export async function waitForJob(
  context: QueueContext,
  caller: ProjectCaller,
  ids: GroupIds,
  id: string,
  { waitMs, signal }: Waiting,
): Promise<JobStatus> {
  const { host, results } = context.services
  const endMs = host.clock.monotonic() + waitMs
  const target = await context.access.readyGroup(caller, 'ConsumeMessages', ids)
  const refusal = resultRefusal(context, target)
  if (refusal !== null) throw invalid(refusal)
  const topic = topicImage(context, topicOf(target.queue))
  const sent = context.recentSends.placeOf(id)
  if (sent?.topicId === topic.id) {
    // Even a call that does not want to wait asks the leader once.
    const hintedMs = Math.max(1, Math.min(waitMs, HINTED_WAIT_MS))
    const result = await results.wait({ ...sent, groupId: target.group.id }, id, hintedMs, signal)
    caller.confirm()
    if (result !== undefined) return doneWith(result)
  }
  const backoff = new Backoff(IN_TRANSIT)
  for (let watched = ''; ;) {
    const { status, record } = await describeInGroup({ context, caller, id }, target)
    caller.confirm()
    const leftMs = endMs - host.clock.monotonic()
    if (record === undefined || !isOpen(status) || leftMs <= 0 || signal.aborted) return status
    const isDelayed = status.state === 'delayed'
    const job = {
      groupId: isDelayed ? DELAYED : target.group.id,
      topicId: topicImage(context, record.topic).id,
      index: record.partition,
      offset: Number(record.offset),
    }
    const dueInMs = isDelayed ? status.next_at! - host.clock.now() : Infinity
    if (watched === JSON.stringify(job)) await sleep(host.timers, Math.ceil(Math.min(leftMs, backoff.next())))
    watched = JSON.stringify(job)
    const result = await results.wait(job, id, Math.min(endMs - host.clock.monotonic(), dueInMs), signal)
    caller.confirm()
    if (result !== undefined) return doneWith(result)
  }
}
