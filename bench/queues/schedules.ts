// How late 1,000 schedules are that are due together, and what they and 100,000 cancelled jobs cost a receive.

import { setTimeout as sleep } from 'node:timers/promises'
import { MAX_SCHEDULES } from '../../service/queues/schedules/manage.ts'
import { type Figures, median, quantile } from '../statistics.ts'
import { type Queue, Service } from './service.ts'

const CANCELLED_JOBS = 100_000
const IDS_PER_CANCELLATION = 500
const RECEIVES = 3000
const BODY = 'x'.repeat(98)
const MESSAGES = Array.from({ length: 10 }, () => ({ body: BODY }))
/** The schedules are due this long after the first one is set. */
const LEAD_MS = { base: 3000, perSchedule: 10 }
const SEND_LIMIT_MS = 30_000

interface Received {
  readonly handler: string
  readonly timestamp: number
}

export async function schedules(service: Service, scale: number): Promise<Figures> {
  const queue = await service.createQueue('jobs')
  const lateness = await measureLateness(service, queue, Math.ceil(MAX_SCHEDULES * Math.min(1, scale)))
  await cancelJobs(service, queue, CANCELLED_JOBS * scale)
  // The baseline is a broker of its own. The two take turns, so that the machine's noise affects both alike.
  const bare = await Service.start()
  try {
    const bareQueue = await bare.createQueue('jobs')
    const [beside, alone]: [number[], number[]] = [[], []]
    for (let round = 0; round < RECEIVES * scale; round++) {
      beside.push(await timeReceive(service, queue))
      alone.push(await timeReceive(bare, bareQueue))
    }
    const warmedUp = (times: number[]) => median(times.slice(times.length >> 1))
    return {
      ...lateness,
      'receive beside none, median ms': warmedUp(alone),
      'receive beside schedules and cancelled jobs, median ms': warmedUp(beside),
      'ratio of the two': warmedUp(beside) / warmedUp(alone),
    }
  } finally {
    await bare.broker.dispose()
  }
}

async function measureLateness(service: Service, queue: Queue, count: number): Promise<Figures> {
  const { session } = service
  const dueMs = Math.ceil((Date.now() + LEAD_MS.base + count * LEAD_MS.perSchedule) / 1000) * 1000
  const due = new Date(dueMs)
  const schedule = { cron: `${due.getUTCSeconds()} ${due.getUTCMinutes()} * * * *`, message: { body: BODY } }
  for (let at = 0; at < count; at++) {
    const set = await session.call('PUT', `${queue.path}/schedules/s${at}`, schedule, 'v2')
    if (set.next_due !== dueMs) throw new Error(`only ${at} schedules were set before their time`)
  }
  await sleep(dueMs - Date.now())
  while ((await session.call('GET', queue.path)).produced_messages < count) {
    if (Date.now() > dueMs + SEND_LIMIT_MS) throw new Error('not all schedules have sent')
    await sleep(10)
  }
  const committedMs = Date.now() - dueMs
  const lateness: number[] = []
  while (lateness.length < count) {
    for (const { timestamp } of (await receive(service, queue)).received) lateness.push(timestamp - dueMs)
  }
  lateness.sort((a, b) => a - b)
  return { 'p99 lateness of the append, ms': quantile(lateness, 0.99), 'all are committed after, ms': committedMs }
}

async function cancelJobs({ session }: Service, { path }: Queue, count: number): Promise<void> {
  const send = () => session.call('POST', `${path}/messages`, { messages: MESSAGES, return_id: true })
  for (let done = 0; done < count; done += IDS_PER_CANCELLATION) {
    const sent = await Promise.all(Array.from({ length: IDS_PER_CANCELLATION / MESSAGES.length }, send))
    const ids = sent.flatMap(({ messages }) => messages.map(({ id }: { id: string }) => id))
    const { messages } = await session.call('POST', `${path}/messages/cancel`, { ids }, 'v2')
    if (messages.some(({ result }: { result: string }) => result !== 'cancelled')) throw new Error('a job is left')
  }
}

async function timeReceive(service: Service, queue: Queue): Promise<number> {
  await service.session.call('POST', `${queue.path}/messages`, { messages: MESSAGES })
  return (await receive(service, queue)).elapsedMs
}

/** The acknowledgement is not timed. */
async function receive({ session }: Service, { groupPath }: Queue) {
  const startMs = performance.now()
  const received: Received[] = await session.call('GET', `${groupPath}/messages?max_msgs=10&time_wait=10`)
  const elapsedMs = performance.now() - startMs
  const message = received.map(({ handler }) => ({ handler, status: 'success' }))
  await session.call('POST', `${groupPath}/ack`, { message })
  return { received, elapsedMs }
}
