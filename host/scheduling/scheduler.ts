// Shares the thread. A turn is one iteration of the event loop, and all work draws on the time since the turn began:
//
//   0 ms         1                       3                       5
//   ├────────────┼───────────────────────┼───────────────────────┤
//   background ──┤                       │                       │
//   bulk ────────┤                       │                       │
//   request ─────────────────────────────┤                       │
//   cluster ─────────────────────────────────────────────────────┤
//
// Until its class reaches its limit, work runs at once, wherever it arises. After that it is posted as a job. Jobs run
// at the end of a turn, the most urgent class first. Within a class, the kinds of work take turns, and the jobs of one
// kind keep their order. A class that has to wait earns a share of the time, which it may spend beyond its limit.
//
// Nothing is preempted, so a turn exceeds a limit by the step that is running.

export type Priority = 'cluster' | 'request' | 'bulk' | 'background'

/** A kind of work. There are few names, and none is chosen by a client. */
export interface Work {
  readonly priority: Priority
  readonly name: string
}

export interface EventLoop {
  monotonic(): number
  endOfTurn(run: () => void): void
  /** Runs in this turn, after the current callback and all the promise callbacks that follow from it. */
  afterMicrotasks(run: () => void): void
}

/** Bounds both the time that a class saves up during a stall and the time that it repays after a long step. */
const MAX_CREDIT_MS = 4

type Job = () => void

class WorkClass {
  readonly limitMs: number
  readonly share: number
  /** The waiting jobs by name, in the order in which the kinds are served. Those who post jobs bound them. */
  readonly kinds = new Map<string, Job[]>()
  creditMs = 0

  constructor(limitMs: number, share: number) {
    this.limitMs = limitMs
    this.share = share
  }
}

export class Scheduler {
  /** Is told which work runs from now on. */
  onWork: ((name: string, nowMs: number) => void) | null = null
  readonly #loop: EventLoop
  /** A record passes through about four turns on its way to a consumer, so bulk work delays it by four limits. */
  readonly #classes: Record<Priority, WorkClass> = {
    cluster: new WorkClass(5, 0.25),
    request: new WorkClass(3, 0.2),
    bulk: new WorkClass(1, 0.2),
    background: new WorkClass(1, 0.15),
  }
  #waitingCount = 0
  /** A turn is measured from its first call to the scheduler, so that an idle process is never woken. */
  #isInTurn = false
  #turnStartMs = 0
  /** The class whose jobs are running, and the time at which they have to stop. */
  #served: WorkClass | null = null
  #servedUntilMs = 0
  #dueJobs: Iterator<Job, void> | null = null

  constructor(loop: EventLoop) {
    this.#loop = loop
  }

  /** Whether work that is running has to stop, and to post the rest. */
  isOver({ priority, name }: Work): boolean {
    const nowMs = this.#loop.monotonic()
    if (!this.#isInTurn) this.#beginTurn(nowMs)
    this.onWork?.(name, nowMs)
    const workClass = this.#classes[priority]
    return nowMs >= (workClass === this.#served ? this.#servedUntilMs : this.#turnStartMs + workClass.limitMs)
  }

  /** Whether new work may run at once: there is time for it, and it would overtake no job of its kind. */
  mayStart(work: Work): boolean {
    if (this.#waitingCount > 0 && this.#classes[work.priority].kinds.get(work.name)?.length) return false
    return !this.isOver(work)
  }

  /** Runs the job at the end of this turn or of a later one. The promise callbacks that it causes count as its time. */
  post({ priority, name }: Work, job: Job): void {
    if (!this.#isInTurn) this.#beginTurn(this.#loop.monotonic())
    const { kinds } = this.#classes[priority]
    const jobs = kinds.get(name)
    if (jobs === undefined) kinds.set(name, [job])
    else jobs.push(job)
    this.#waitingCount++
  }

  #beginTurn(nowMs: number): void {
    this.#isInTurn = true
    this.#turnStartMs = nowMs
    this.#loop.endOfTurn(this.#onEndOfTurn)
  }

  /** The other callbacks of the turn's end go first, so that the disk works while the jobs run. */
  readonly #onEndOfTurn = (): void => this.#loop.afterMicrotasks(this.#runNext)

  readonly #runNext = (): void => {
    if (this.#waitingCount > 0) this.#dueJobs ??= this.#jobsOfTurn()
    const job = this.#dueJobs?.next().value
    if (job === undefined) this.#endTurn()
    else {
      this.#loop.afterMicrotasks(this.#runNext)
      job()
    }
  };

  *#jobsOfTurn(): Generator<Job, void> {
    for (const workClass of Object.values(this.#classes)) {
      if (workClass.kinds.size > 0) yield* this.#jobsOf(workClass)
    }
  }

  *#jobsOf(workClass: WorkClass): Generator<Job, void> {
    const { kinds, limitMs, creditMs } = workClass
    const startMs = this.#loop.monotonic()
    let nowMs = startMs
    this.#served = workClass
    this.#servedUntilMs = Math.max(this.#turnStartMs + limitMs, startMs + creditMs)
    for (const [name, jobs] of [...kinds]) {
      if (nowMs >= this.#servedUntilMs) break
      // A job that posts itself again waits for the next turn, so a turn also ends if the clock stands still.
      for (let left = jobs.length; left > 0 && nowMs < this.#servedUntilMs; left--) {
        this.#waitingCount--
        this.onWork?.(name, nowMs)
        yield jobs.shift()!
        nowMs = this.#loop.monotonic()
      }
      kinds.delete(name)
      if (jobs.length > 0) kinds.set(name, jobs)
    }
    this.#served = null
    workClass.creditMs = kinds.size === 0 ? 0 : Math.max(-MAX_CREDIT_MS, creditMs - (nowMs - startMs))
  }

  #endTurn(): void {
    this.#dueJobs = null
    this.#isInTurn = false
    if (this.#waitingCount === 0) return
    const nowMs = this.#loop.monotonic()
    for (const workClass of Object.values(this.#classes)) {
      if (workClass.kinds.size === 0) continue
      const earnedMs = workClass.share * (nowMs - this.#turnStartMs)
      workClass.creditMs = Math.min(MAX_CREDIT_MS, workClass.creditMs + earnedMs)
    }
    this.#beginTurn(nowMs)
  }
}
