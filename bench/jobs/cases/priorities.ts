// Jobs with priorities: their throughput, and an urgent job's wait behind a backlog.

import { setTimeout } from 'node:timers/promises'
import { Queue } from 'milena/jobs'
import { median } from '../../statistics.ts'
import { type Case, type Load, type Subject, throughput } from '../case.ts'
import { NAME } from '../subjects.ts'

const PRIORITIES = ['high', 'normal', 'low']

/** BullMQ's most urgent priority is 1. */
function withPriorities(levelOf: (at: number) => number) {
  const send = (at: number) => ({ priority: PRIORITIES[levelOf(at)] })
  const bullmq = { jobOptions: (at: number) => ({ priority: levelOf(at) + 1 }) }
  return { queue: { priorities: true }, sendOptions: send, sendFields: send, bullmq }
}

export const priorities: Case = {
  name: 'priorities',
  unit: 'jobs/s',
  floor: 1.5,
  measure: throughput,
  ...withPriorities((at) => at % PRIORITIES.length),
}

const MAX_BACKLOG = 1_000_000
const MAX_BACKLOG_SIZE = 1_000_000_000
const SAMPLES = 300
const SENT_TOGETHER = 5000
/** Both times are those of a worker that has been running, at moments that do not depend on its responses. */
const WARM_UP = 2000
const PAUSE_MS = 3
const CONCURRENCY = 10

/** The time from an urgent job's send to its confirmed end while the worker is busy with a backlog ÷ without one. */
async function waitBehindBacklog(subject: Subject, { body }: Load): Promise<number> {
  const backlog = Math.min(MAX_BACKLOG, Math.ceil(MAX_BACKLOG_SIZE / JSON.stringify(body).length))
  const queue = new Queue(NAME)
  const fill = async (count: number) => {
    for (let left = count; left > 0; left -= SENT_TOGETHER) {
      await Promise.all(Array.from({ length: Math.min(left, SENT_TOGETHER) }, () => queue.send(body)))
    }
  }
  // A job can be done before its send has returned its id.
  const doneAt = new Map<string, number>()
  let doneCount = 0
  subject.work(CONCURRENCY, (id) => {
    doneCount++
    doneAt.set(id, performance.now())
  })
  const medianWait = async (goesOn: () => boolean) => {
    const waits: number[] = []
    while (waits.length < SAMPLES && goesOn()) {
      doneAt.clear()
      const startMs = performance.now()
      const id = await subject.send(body, 0)
      do await setTimeout(PAUSE_MS)
      while (!doneAt.has(id))
      waits.push(doneAt.get(id)! - startMs)
    }
    return median(waits)
  }
  await fill(WARM_UP)
  while (doneCount < WARM_UP) await setTimeout(PAUSE_MS)
  const emptyMs = await medianWait(() => true)
  await queue.pause()
  await fill(backlog)
  doneCount = 0
  await queue.resume()
  return (await medianWait(() => doneCount < backlog / 2)) / emptyMs
}

export const urgent: Case = {
  name: 'urgent',
  unit: 'ratio',
  floor: 2,
  measure: waitBehindBacklog,
  ...withPriorities(() => 0),
}
