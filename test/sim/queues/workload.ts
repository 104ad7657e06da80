// A sender, workers and a reader of dead letters on one queue, over REST at any node, while nodes fail. The sender
// repeats messages under their de-duplication ids. Workers succeed, fail with and without a delay, renew locks, and
// reject, release, postpone and drop messages at random. Some messages always fail. An operator cancels messages,
// retries them at once, asks for their states, and pauses the group. The nodes are simulated (../cluster/queue.ts) or
// real (test/clients/cluster/queues.ts); history.ts has the checks. Reminders that are due in months hold the inlet's
// start, and are all found and cancelled at the end.

import type { SeededRandom } from '../../../host/simulated/random.ts'
import { type Delivered, type Hold, MAX_ATTEMPTS, QueueHistory } from './history.ts'

export interface Reply {
  readonly status: number
  // biome-ignore lint/suspicious/noExplicitAny: parsed JSON, which the checks take apart
  readonly body: any
}

type Method = 'GET' | 'POST' | 'PUT' | 'PATCH'

export interface QueueSetting {
  /** Calls some node, with a path below the project. Resolves to null if there is no response. */
  readonly call: (method: Method, path: string, body?: unknown) => Promise<Reply | null>
  /** The time between two operations of a client. */
  readonly pause: () => Promise<void>
  readonly now: () => number
  readonly random: SeededRandom
  readonly mode: 'NORMAL' | 'FIFO'
  /** Half of the messages have a delay of their own, up to this. With `jobs`, the queue's delay changes too. */
  readonly maxDelayMs: number
  /** How often a worker drops its messages, which then return after 15 s. */
  readonly dropChance: number
  /** Adds keys, de-duplication, retry delays, renewals, rejections and releases. */
  readonly jobs?: JobSetting
}

interface JobSetting {
  /** Each message gets one of these. */
  readonly keys: readonly (string | undefined)[]
  /** The dead letters are read from another queue, to which the cluster forwards them. */
  readonly hasDeadLetterQueue: boolean
  /** A NORMAL queue serves its keys fairly. */
  readonly isFair?: boolean
  /** A NORMAL queue has priorities, and a message is repeated with another one. */
  readonly hasPriorities?: boolean
  /** Of the group. They are wide, and only make its deliveries take another path; limits.ts checks narrow ones. */
  readonly limits?: object | undefined
  /** Some messages stay locked for the whole run, which also keeps the group's start offset from moving. */
  readonly hasLongJobs: boolean
  /** As `call`, for an operation of SQS. */
  readonly callSqs: (name: string, input: object) => Promise<Reply | null>
}

interface Sent {
  readonly body: number
  readonly key: string | undefined
  readonly priority: string | undefined
  readonly delayTime: number | undefined
  readonly deduplication_id: string | undefined
}

interface Consumed {
  readonly message: { readonly body: number; readonly key?: string; readonly priority?: string }
  readonly handler: string
  readonly partition: number
  readonly message_offset: number
  readonly delivery_count: number
}

type Job = Delivered & { readonly handler: string; readonly hold: Hold | null }

interface Outcome {
  readonly status: 'success' | 'fail'
  readonly delay_time?: number | undefined
}

/** One more renews its locks, and one outlasts them. */
const WORKERS = 2
const LOCK_SECONDS = 15
const RENEWAL_SECONDS = 20
/** About as long as the faults of a simulated run last. */
const LONG_RETRY_DELAY_MS = 15_000
const MAX_HOLDING_PAUSES = 12
const BACKOFF = { initial_delay: 400, factor: 3, jitter: 0 }
const RETRY_DELAYS_MS = [undefined, undefined, 0, 500, 3000, 6000]
/** Longer than any run. */
const HOUR_SECONDS = 3600
const DAY_MS = 86_400_000
const POISON_INTERVAL = 9
/** The sender waits for the workers, so that draining is short. */
const MAX_OPEN = 20
const BEING_CREATED = 10240032
const STALE_HANDLE = 10542209
const UNKNOWN_JOB = 10240460

export class QueueWorkload {
  readonly history: QueueHistory
  readonly #setting: QueueSetting
  /** The stored messages that have a de-duplication id. */
  #repeatable: Sent[] = []
  /** Sent by several requests. A cancellation would free the id, and a late one would store the message again. */
  readonly #uncancellable = new Set<number>()
  #requestCount = 0
  #queue = ''
  #group = ''
  #deadLetterQueue: { readonly queue: string; readonly group: string } | null = null
  readonly #longJobs: { readonly job: Job; readonly hold: Hold }[] = []
  /** The messages for which a deletion was sent. Unless the queue is FIFO, that ends the lock of any holder. */
  readonly #deleting = new Set<number>()
  readonly #ids = new Map<number, string>()
  /** The messages that are due long after the run. */
  readonly #reminders = new Set<number>()
  /** A pause or a resume without a response can take effect at any later time. */
  #mayPauseLate = false
  #mayResumeLate = false
  #operator: Promise<void> = Promise.resolve()
  #isSending = true
  #isOver = false
  #sender: Promise<void> = Promise.resolve()
  #consumers: Promise<void>[] = []

  constructor(setting: QueueSetting) {
    this.#setting = setting
    this.history = new QueueHistory(setting.mode === 'FIFO')
  }

  /** Creates the queue and the group on a healthy cluster, and starts the clients. */
  async start(): Promise<void> {
    const { mode, maxDelayMs, jobs } = this.#setting
    const target = jobs?.hasDeadLetterQueue ? await this.#createQueue({ name: 'letters' }) : null
    const { queue, group } = await this.#createQueue({
      name: mode,
      redrive_policy: 'enable',
      max_consume_count: MAX_ATTEMPTS,
      ...(jobs?.isFair && mode === 'NORMAL' && { fair: true }),
      ...(jobs?.hasPriorities && mode === 'NORMAL' && { priorities: true }),
      ...(jobs && { backoff: BACKOFF, deduplication_window: HOUR_SECONDS, dead_letter_queue_id: target?.id }),
    })
    this.#queue = queue
    this.#group = group
    this.#deadLetterQueue = target
    if (jobs?.limits) await this.#call('PUT', `${group}/limits`, jobs.limits)
    if (jobs && maxDelayMs > 0) {
      // The simulation's audit needs all topics to exist, and the first delayed message creates one.
      await this.#acknowledge([await this.#sendAndReceive('delayed', RENEWAL_SECONDS, 1)], [{ status: 'success' }])
    }
    if (jobs?.hasLongJobs) await this.#beginLongJobs()
    this.#sender = this.#repeat(
      () => this.#isSending,
      () => this.#send(),
    )
    if (jobs)
      this.#operator = this.#repeat(
        () => this.#isSending,
        () => this.#intervene(),
      )
    const isOn = () => !this.#isOver
    this.#consumers = Array.from({ length: WORKERS }, () => this.#repeat(isOn, () => this.#work()))
    if (jobs)
      this.#consumers.push(
        this.#repeat(
          () => this.#isSending,
          () => this.#inspect(),
        ),
      )
    if (jobs) this.#consumers.push(this.#repeat(isOn, () => this.#workAndRenew()))
    if (jobs) this.#consumers.push(this.#repeat(isOn, () => this.#deleteLate(jobs)))
    this.#consumers.push(this.#repeat(isOn, () => this.#readDeadLetters()))
  }

  /** Resolves once another message has been sent, and the clients and the group's counters agree that none is left. */
  async drain(): Promise<void> {
    const { history } = this
    const { sent } = history.counts
    const until = async (isDone: () => boolean | Promise<boolean>) => {
      while (history.faults.length === 0 && !(await isDone())) await this.#setting.pause()
    }
    await until(() => history.counts.sent > sent)
    this.#isSending = false
    await this.#sender
    await this.#operator
    for (const number of history.open.filter((one) => this.#reminders.has(one))) await this.#endReminder(number)
    this.#consumers.push(
      this.#repeat(
        () => this.#mayPauseLate && !this.#isOver,
        () => this.#endLatePause(),
      ),
    )
    for (const { job, hold } of this.#longJobs) await this.#finish(job, hold)
    for (const queue of [this.#queue, this.#deadLetterQueue?.queue]) {
      if (queue !== undefined) await until(async () => history.open.length === 0 && (await this.#isEmpty(queue)))
    }
    if (this.#setting.jobs) await until(() => this.#countCancelled())
    this.#isOver = true
    await Promise.all(this.#consumers)
    history.verify()
  }

  async #createQueue(definition: object) {
    const { id } = await this.#create('/queues', { ...definition, queue_mode: this.#setting.mode })
    const { groups } = await this.#create(`/queues/${id}/groups`, { groups: [{ name: 'workers' }] })
    return { id, queue: `/queues/${id}`, group: `/queues/${id}/groups/${groups[0].id}` }
  }

  async #create(path: string, body: unknown) {
    const reply = await this.#setting.call('POST', path, body)
    if (reply?.status !== 201) throw new Error(`POST ${path}: ${JSON.stringify(reply)}`)
    return reply.body
  }

  async #repeat(isOn: () => boolean, operation: () => Promise<void>): Promise<void> {
    try {
      for (; isOn(); await this.#setting.pause()) await operation()
    } catch (error) {
      this.history.faults.push(String(error instanceof Error ? error.stack : error))
    }
  }

  /** Resolves to the body, or to null after a failure that a fault explains. Any other failure is thrown. */
  async #call(method: Method, path: string, body?: unknown) {
    const reply = await this.#reply(method, path, body)
    return reply === null || reply.body.code === STALE_HANDLE ? null : reply.body
  }

  /** Resolves to null if the call may or may not have taken effect. */
  async #reply(method: Method, path: string, body?: unknown): Promise<Reply | null> {
    const reply = await this.#setting.call(method, path, body)
    if (reply === null || reply.status > 500 || reply.body.code === BEING_CREATED) return null
    if (reply.status < 300 || [STALE_HANDLE, UNKNOWN_JOB].includes(reply.body.code)) return reply
    throw new Error(`${method} ${path}: ${JSON.stringify(reply)}`)
  }

  /** Messages with de-duplication ids are sent until they are stored, and the others once. */
  async #send(): Promise<void> {
    const { random, now, maxDelayMs, pause, jobs } = this.#setting
    const { history } = this
    if (jobs && maxDelayMs > 0 && random.chance(0.15)) {
      await this.#call('PATCH', this.#queue, { delay_time: random.pick([0, 0, 500, maxDelayMs]) })
    }
    const hasIds = jobs !== undefined && random.chance(0.6)
    const request_id = hasIds && random.chance(0.6) ? `request-${this.#requestCount++}` : undefined
    const count =
      history.open.filter((number) => !this.#reminders.has(number)).length >= MAX_OPEN ? 0 : random.between(1, 4)
    let messages = Array.from({ length: count }, (): Sent => {
      const isReminder =
        jobs !== undefined && maxDelayMs > 0 && (!hasIds || request_id !== undefined) && random.chance(0.1)
      const shortMs = random.chance(0.5) ? random.between(0, maxDelayMs) : 0
      const delayTime = isReminder ? random.between(8, 366) * DAY_MS : shortMs
      const key = jobs && random.pick(jobs.keys)
      const body = history.add(key, now(), delayTime)
      if (isReminder) this.#reminders.add(body)
      const hasId = hasIds && !isReminder && (request_id === undefined || random.chance(0.4))
      if (hasIds && request_id === undefined) this.#uncancellable.add(body)
      const deduplication_id = hasId ? `id-${body}` : undefined
      return { body, key, priority: this.#priorityOf(body), delayTime: delayTime || undefined, deduplication_id }
    })
    if (hasIds && this.#repeatable.length > 0 && random.chance(0.5)) {
      const repeated = random.pick(this.#repeatable)
      this.#uncancellable.add(repeated.body)
      messages.splice(random.between(0, count), 0, { ...repeated, priority: this.#priorityOf(repeated.body + 1) })
    }
    while (messages.length > 0) {
      const request = { messages, request_id, ...(jobs && { return_id: true }) }
      const results = (await this.#call('POST', `${this.#queue}/messages`, request))?.messages ?? []
      for (const [index, message] of messages.entries()) {
        if (results[index]?.state !== 0) continue
        const knownId = this.#ids.get(message.body)
        history.onSent(message.body, results[index].duplicate === true || results[index].id === knownId)
        this.#ids.set(message.body, results[index].id)
        if (message.deduplication_id !== undefined && knownId === undefined) this.#repeatable.push(message)
      }
      const failed = messages.filter((_, index) => hasIds && results[index]?.state !== 0)
      // A request with an id is repeated whole, and sometimes although it has succeeded.
      if (request_id === undefined) messages = failed
      else if (failed.length === 0 && random.chance(0.7)) messages = []
      if (messages.length > 0) await pause()
    }
  }

  #priorityOf(number: number): string | undefined {
    const { jobs, mode } = this.#setting
    return jobs?.hasPriorities && mode === 'NORMAL' ? [undefined, 'high', 'low'][number % 3] : undefined
  }

  async #intervene(): Promise<void> {
    const { random } = this.#setting
    await this.#endLatePause()
    if (random.chance(0.2)) await this.#cancel()
    else if (!this.#mayResumeLate && random.chance(0.05)) await this.#pauseGroup()
  }

  async #cancel(): Promise<void> {
    const { history } = this
    const open = history.open.filter((number) => this.#ids.has(number) && !this.#uncancellable.has(number))
    if (open.length === 0) return
    await this.#cancelOne(this.#setting.random.pick(open))
  }

  async #endReminder(number: number): Promise<void> {
    const path = `${this.#queue}/jobs/${this.#ids.get(number)}`
    let job = await this.#call('GET', path)
    for (; job === null; job = await this.#call('GET', path)) await this.#setting.pause()
    if (job.groups?.[0].state !== 'delayed') this.history.faults.push(`reminder ${number} is ${JSON.stringify(job)}`)
    else if (!(await this.#cancelOne(number))) this.history.faults.push(`reminder ${number} cannot be cancelled`)
  }

  /** Resolves to whether the cancellation is confirmed. */
  async #cancelOne(number: number): Promise<boolean> {
    const { history } = this
    this.#repeatable = this.#repeatable.filter(({ body }) => body !== number)
    for (const submittedAt = history.tick(); ; await this.#setting.pause()) {
      const response = await this.#call('POST', `${this.#queue}/messages/cancel`, { ids: [this.#ids.get(number)] })
      const isConfirmed = response?.messages[0].result === 'cancelled'
      if (response === null || isConfirmed) history.onCancelled(number, submittedAt, isConfirmed)
      if (response !== null) return isConfirmed
    }
  }

  /** Asks for the state of a message, mostly of an open one, and sometimes ends its wait. */
  async #inspect(): Promise<void> {
    const { random } = this.#setting
    const { history } = this
    const numbers = random.chance(0.7) ? history.open.filter((number) => this.#ids.has(number)) : [...this.#ids.keys()]
    if (numbers.length === 0 || random.chance(0.5)) return
    const number = random.pick(numbers)
    const id = this.#ids.get(number)
    const askedAt = history.tick()
    const job = await this.#call('GET', `${this.#queue}/jobs/${id}`)
    if (job === null) return
    if (job.groups && job.message.body !== number) throw new Error(`${number} is found as ${JSON.stringify(job)}`)
    const status = job.groups?.[0] ?? { state: 'not found' }
    history.onState(number, status, askedAt)
    if (status.state !== 'retrying' || status.next_at === undefined || random.chance(0.3)) return
    history.onRetrying(number)
    const response = await this.#call('POST', `${this.#group}/jobs/retry`, { ids: [id] })
    if (response?.jobs[0].result === 'retried') history.onRetried(number, askedAt)
  }

  async #countCancelled(): Promise<boolean> {
    const count = (await this.#call('GET', this.#queue))?.cancelled_messages
    if (count !== undefined) this.history.onCancelledCounted(count)
    return count !== undefined
  }

  async #pauseGroup(): Promise<void> {
    const { random, pause } = this.#setting
    if ((await this.#call('POST', `${this.#group}/pause`)) !== null) this.history.onPaused()
    else this.#mayPauseLate = true
    for (let left = random.between(2, MAX_HOLDING_PAUSES); left > 0; left--) await pause()
    this.history.onResuming()
    for (; (await this.#call('POST', `${this.#group}/resume`)) === null; await pause()) this.#mayResumeLate = true
  }

  async #endLatePause(): Promise<void> {
    if (!this.#mayPauseLate) return
    const listed = await this.#call('GET', `${this.#queue}/groups?include_messages_num=false`)
    if (listed?.groups[0].paused && (await this.#call('POST', `${this.#group}/resume`)) === null)
      this.#mayResumeLate = true
  }

  /** In a FIFO queue, every lock has to hold through every fault. */
  async #receive(count: number, lockSeconds = LOCK_SECONDS): Promise<Job[]> {
    const query = `max_msgs=${count}&${this.#setting.jobs ? 'lock_seconds' : 'ack_wait'}=${lockSeconds}`
    const untilMs = this.#setting.now() + lockSeconds * 1000
    const isHeld = this.#setting.jobs !== undefined && this.#setting.mode === 'FIFO'
    const requestedAt = this.history.tick()
    const consumed: Consumed[] = (await this.#call('GET', `${this.#group}/messages?time_wait=1&${query}`)) ?? []
    const jobs = consumed.map(({ message, handler, partition, message_offset, delivery_count }) => {
      const position = `${partition}:${message_offset}`
      this.#checkPriority(message)
      return { number: message.body, key: message.key, position, deliveryCount: delivery_count, handler }
    })
    if (jobs.length > 0) this.history.onDelivered(jobs, requestedAt, this.#setting.now())
    return jobs.map((job) => ({ ...job, hold: isHeld ? this.history.onHeld('lock', job.number, untilMs) : null }))
  }

  #checkPriority({ body, priority }: Consumed['message']): void {
    if (priority !== this.#priorityOf(body)) this.history.faults.push(`${body} has the priority ${priority}`)
  }

  async #work(): Promise<void> {
    const { random, dropChance } = this.#setting
    const jobs = await this.#receive(random.between(1, 5))
    if (jobs.length === 0 || random.chance(dropChance)) return
    if (random.chance(0.3)) await this.#setting.pause()
    if (this.#setting.jobs && random.chance(0.15)) await this.#giveUp(jobs, random.pick(['reject', 'release']))
    else await this.#acknowledge(jobs, this.#outcomesOf(jobs))
  }

  /** Rejects, releases or postpones the first message, and releases the others. */
  async #giveUp(jobs: readonly Job[], status: 'reject' | 'release'): Promise<void> {
    const delayMs = status === 'release' ? this.#setting.random.pick(RETRY_DELAYS_MS) : undefined
    const sentAtMs = this.#setting.now()
    const message = jobs.map(({ handler }, index) =>
      index === 0 ? { handler, status, delay_time: delayMs } : { handler, status: 'release' },
    )
    for (const { hold } of jobs) if (hold !== null) hold.untilMs = Math.min(hold.untilMs, this.#setting.now())
    const response = await this.#call('POST', `${this.#group}/ack`, { message })
    if (response === null || response.unconfirmed?.[0].index === 0) return
    if (status === 'reject') this.history.onRejected(jobs[0]!.number)
    else if (delayMs) this.history.onHeld('postponement', jobs[0]!.number, sentAtMs + delayMs)
    else this.history.onReleased()
  }

  /** Deletes a message through SQS after its lock has ended. It may have become a dead letter by then. */
  async #deleteLate({ callSqs }: JobSetting): Promise<void> {
    const { random, now, pause, mode } = this.#setting
    const [job] = await this.#receive(1, 1)
    if (job === undefined) return
    for (const endMs = now() + random.between(1000, 3000); now() < endMs;) await pause()
    const submittedAt = this.history.tick()
    if (mode !== 'FIFO') this.#deleting.add(job.number)
    const reply = await callSqs('DeleteMessage', { QueueUrl: mode, ReceiptHandle: job.handler })
    if (reply?.status === 400 && /has expired/.test(reply.body.message)) return
    // A node with a wrong clock refuses the signature.
    if (/SignatureDoesNotMatch/.test(reply?.body.__type)) return
    if (reply !== null && reply.status !== 200 && reply.status !== 503) throw new Error(JSON.stringify(reply))
    this.history.onSuccess(job.number, submittedAt)
    if (reply?.status === 200) this.history.onDeleted(job.number)
  }

  /**
   * Makes promises that span the faults: a long lock, a renewed lock and a retry delay. This needs the healthy cluster,
   * because after a lost response the run would have to wait for the lock.
   */
  async #beginLongJobs(): Promise<void> {
    const { history } = this
    const locked = await this.#sendAndReceive('locked', HOUR_SECONDS)
    const renewed = await this.#sendAndReceive('renewed', RENEWAL_SECONDS)
    for (const job of (await this.#renew(renewed, HOUR_SECONDS)) ? [locked, renewed] : [locked]) {
      this.#longJobs.push({ job, hold: history.onHeld('lock', job.number, Number.POSITIVE_INFINITY) })
    }
    const retried = await this.#sendAndReceive('retried', RENEWAL_SECONDS)
    await this.#acknowledge([retried], [{ status: 'fail', delay_time: LONG_RETRY_DELAY_MS }])
  }

  /** For a queue that has no other message available. */
  async #sendAndReceive(key: string, lockSeconds: number, delayTime = 0): Promise<Job> {
    const body = this.history.add(key, this.#setting.now(), delayTime)
    const message = { body, key, priority: this.#priorityOf(body), delayTime }
    await this.#create(`${this.#queue}/messages`, { messages: [message] })
    this.history.onSent(message.body, false)
    let job: Job | undefined
    while (job === undefined) [job] = await this.#receive(1, lockSeconds)
    return job
  }

  /** Resolves to true if the renewal is confirmed. */
  async #renew({ handler }: Job, seconds: number): Promise<boolean> {
    const message = [{ handler, status: 'renew', lock_seconds: seconds }]
    return (await this.#call('POST', `${this.#group}/ack`, { message }))?.success === 1
  }

  /** Holds one message for a while under a renewed lock, which has to survive a change of leader. */
  async #workAndRenew(): Promise<void> {
    const { random, now, pause } = this.#setting
    const [job] = await this.#receive(1)
    if (job === undefined) return
    const untilMs = now() + RENEWAL_SECONDS * 1000
    const isRenewed = await this.#renew(job, RENEWAL_SECONDS)
    const hold = isRenewed ? this.history.onHeld('lock', job.number, untilMs) : null
    for (let left = random.between(0, MAX_HOLDING_PAUSES); left > 0; left--) await pause()
    await this.#finish(job, hold)
  }

  /** Acknowledges until there is a response, because a lock that is left behind would hold up the end of the run. */
  async #finish(job: Job, hold: Hold | null): Promise<void> {
    const { now, pause } = this.#setting
    const lockEndMs = hold?.untilMs ?? 0
    if (hold !== null) hold.untilMs = Math.min(lockEndMs, now())
    const outcomes = this.#outcomesOf([job])
    let result = await this.#acknowledge([job], outcomes)
    if (result === 'refused' && now() < lockEndMs && !this.#deleting.has(job.number)) {
      throw new Error(`the holder of ${job.number} has lost its lock`)
    }
    for (; result === 'unknown'; result = await this.#acknowledge([job], outcomes)) await pause()
  }

  #outcomesOf(received: readonly Job[]): Outcome[] {
    const { random, jobs } = this.#setting
    return received.map(({ number }) =>
      number % POISON_INTERVAL === 4 || random.chance(0.1)
        ? { status: 'fail', delay_time: jobs && random.pick(RETRY_DELAYS_MS) }
        : { status: 'success' },
    )
  }

  /** Resolves to what has become of the first entry. */
  async #acknowledge(jobs: readonly Job[], outcomes: readonly Outcome[]): Promise<'applied' | 'refused' | 'unknown'> {
    const { history } = this
    const firstFailure = outcomes.findIndex(({ status }) => status === 'fail')
    const successCount = firstFailure < 0 ? jobs.length : firstFailure
    for (const { number } of jobs.slice(0, successCount)) history.onSuccess(number)
    const message = jobs.map(({ handler }, index) => ({ handler, ...outcomes[index] }))
    const sentAtMs = this.#setting.now()
    for (const { hold } of jobs) if (hold !== null) hold.untilMs = Math.min(hold.untilMs, sentAtMs)
    const reply = await this.#reply('POST', `${this.#group}/ack`, { message })
    if (reply === null) return 'unknown'
    if (reply.status >= 300) return 'refused'
    const confirmedCount = reply.body.success
    if (confirmedCount > successCount) throw new Error(`${confirmedCount} of ${JSON.stringify(outcomes)} are confirmed`)
    for (const { number } of jobs.slice(0, confirmedCount)) history.onConfirmed(number)
    // The response tells whether a failure was stored only for the first entry.
    if (firstFailure === 0 && this.#setting.jobs) {
      const { number } = jobs[0]!
      const backoffMs = BACKOFF.initial_delay * BACKOFF.factor ** (history.onFailureConfirmed(number) - 1)
      history.onHeld('retry delay', number, sentAtMs + (outcomes[0]!.delay_time ?? backoffMs))
    }
    return 'applied'
  }

  async #readDeadLetters(): Promise<void> {
    const group = this.#deadLetterQueue?.group
    const path = group === undefined ? `${this.#group}/deadletters` : `${group}/messages`
    const consumed: Consumed[] = (await this.#call('GET', `${path}?time_wait=1&ack_wait=15`)) ?? []
    for (const { message, partition, message_offset } of consumed) {
      this.#checkPriority(message)
      this.history.onDeadLetter(message.body, `${partition}:${message_offset}`)
    }
    const message = consumed.map(({ handler }) => ({ handler, status: 'success' }))
    if (message.length > 0) await this.#call('POST', `${group ?? path}/ack`, { message })
  }

  async #isEmpty(queue: string): Promise<boolean> {
    const group = (await this.#call('GET', `${queue}/groups?include_deadletter=true`))?.groups[0]
    if (group?.expired_messages > 0) this.history.faults.push(`${group.expired_messages} are counted as expired`)
    return group?.available_messages === 0 && group.available_deadletters === 0
  }
}
