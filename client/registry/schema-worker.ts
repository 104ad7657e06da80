// Runs the tasks of schema-tasks.ts in a thread, one job at a time, so that no schema or record can hold the event
// loop. The thread starts with the first job. A job that takes too long or too much memory ends the thread, and the
// next job gets a new one. On a host without threads the tasks run inline.

import type { Host, Timer } from '../../host/host.ts'
import { FairQueue } from '../../host/scheduling/fair-queue.ts'
import type { Thread } from '../../host/thread.ts'
import { SchemaError } from '../../schemas/schema.ts'
import { type Outcome, type Results, SLICE_SIZE, serve, type Task } from './schema-tasks.ts'

export type WorkerHost = Pick<Host, 'clock' | 'timers' | 'logger' | 'hold' | 'startThread'>

/** A task may spend the step budget several times, on parsing and comparing, and each takes up to a second. */
export const JOB_DEADLINE_MS = 10_000
/** The cache of parsed schemas and the costliest task take about 100 MB each. */
const MAX_HEAP_SIZE = 384 * 1024 * 1024
/** A whole fleet of producers may start at once. A job that waits holds no copy of its input. */
export const MAX_PENDING_JOBS = 1000
export const IDLE_MS = 60_000

/** scripts/build.mjs makes the second file, and puts every bundle in a folder beside it. */
const MODULE = import.meta.url.endsWith('.ts') ? './schema-tasks.ts' : '../chunks/schema-tasks.cjs'
const THREAD = { base: import.meta.url, module: MODULE, maxHeapSize: MAX_HEAP_SIZE }
const OVERRUN = new Error('a job has missed its deadline')

type SchemaThread = Thread<readonly Task[], Outcome[]>

/** Unlike a SchemaError, it says nothing about the schema, and a later attempt may succeed. */
export class WorkerUnavailable extends Error {
  override readonly name = 'WorkerUnavailable'
}

export type TaskRunner = Pick<SchemaWorker, 'run' | 'runSome'>

export class SchemaWorker {
  readonly #host: WorkerHost
  readonly #queue: FairQueue
  readonly #deadlineMs: number
  #inline: ReturnType<typeof serve> | undefined
  #thread: SchemaThread | undefined
  #idle: Timer | undefined
  #isClosed = false

  constructor(host: WorkerHost, deadlineMs = JOB_DEADLINE_MS) {
    this.#host = host
    this.#deadlineMs = deadlineMs
    this.#queue = new FairQueue(host)
  }

  /** Users share the thread's time equally. */
  as(user: string): TaskRunner {
    return { run: (task) => this.run(task, user), runSome: (tasks) => this.runSome(tasks, user) }
  }

  /** Rejects with SchemaError or WorkerUnavailable. */
  async run<Given extends Task>(task: Given, user = ''): Promise<Results[Given['kind']]> {
    const [result] = await this.runSome([task], user)
    if (result instanceof SchemaError) throw result
    return result!
  }

  /** Returns the results of the first tasks, and at least one. Rejects with WorkerUnavailable. */
  async runSome<Given extends Task>(
    tasks: readonly Given[],
    user = '',
  ): Promise<(Results[Given['kind']] | SchemaError)[]> {
    if (this.#queue.pendingCount >= MAX_PENDING_JOBS) {
      throw new WorkerUnavailable('Too many requests are waiting for work on schemas.')
    }
    const outcomes = await this.#queue.run(user, () => this.#runJob(tasks))
    if (outcomes instanceof SchemaError) {
      if (tasks.length === 1) return [outcomes]
      // Any of the tasks may have ended the thread. Running them singly finds it, and spares the others.
      const results: (Results[Given['kind']] | SchemaError)[] = []
      let size = 0
      for (const task of tasks) {
        const [result] = await this.runSome([task], user)
        results.push(result!)
        if (typeof result === 'string') size += result.length
        if (size >= SLICE_SIZE || (result instanceof SchemaError && result.reason === 'limit')) break
      }
      return results
    }
    return outcomes.map((one) =>
      'result' in one ? (one.result as Results[Given['kind']]) : new SchemaError(one.reason, one.message),
    )
  }

  /** The job in progress and all later ones reject with WorkerUnavailable. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#idle?.cancel()
    await this.#thread?.stop(stopping())
  }

  /** Returns an error if the job has ended the thread. */
  async #runJob(tasks: readonly Task[]): Promise<Outcome[] | SchemaError> {
    const { clock, timers, logger, hold, startThread } = this.#host
    if (this.#isClosed) throw stopping()
    if (startThread === undefined) {
      this.#inline ??= serve(clock)
      return await this.#inline(tasks)
    }
    this.#idle?.cancel()
    const held = hold?.()
    const used = this.#thread?.isAlive ? this.#thread : undefined
    try {
      const thread: SchemaThread = used ?? (await startThread(THREAD))
      this.#thread = thread
      if (this.#isClosed) await thread.stop(stopping())
      const deadline = timers.after(this.#deadlineMs, () => void thread.stop(OVERRUN))
      try {
        const outcomes = await thread.call(tasks.map(withOwnBytes)).finally(() => deadline.cancel())
        if (!this.#isClosed) this.#idle = timers.after(IDLE_MS, () => void thread.stop(new Error('it is idle')))
        return outcomes
      } catch (error) {
        if (this.#isClosed) throw stopping()
        logger.warn('the thread for schemas has ended and is replaced', { task: tasks[0]?.kind, error })
        // The schemas that earlier jobs left in the cache may have filled the heap, so the job gets a new thread.
        if (used !== undefined && error !== OVERRUN && !thread.isAlive) return await this.#runJob(tasks)
        return new SchemaError('limit', 'The schema or the value takes too much time or memory.')
      }
    } finally {
      held?.cancel()
    }
  }
}

const stopping = () => new WorkerUnavailable('The node is shutting down.')

/** Cloning a view would copy the whole buffer that it lies in. */
const withOwnBytes = (task: Task): Task =>
  task.kind === 'decode' ? { ...task, body: new Uint8Array(task.body) } : task
