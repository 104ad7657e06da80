// milena.limit.cpu.percent: a limit for the CPU time of the whole process, with all its threads. While the process has
// used more, it starts no request of a client. Replication, heartbeats and timers go on, so the broker stays in its
// cluster.

import type { Host } from '../../../host/host.ts'
import { TokenBucket } from '../../../host/metrics/token-bucket.ts'
import { Task } from '../../../host/scheduling/task.ts'
import { ThrottledClients } from './throttled-clients.ts'

/** Clients are served for this long between two measurements. */
const PERIOD_MS = 100
const BURST_SECONDS = 2
/** Below the sessions of group members. Compaction and replication alone can therefore not lock clients out. */
const MAX_PAUSE_MS = 2000
/** A higher debt is forgiven, so that clients do not pay for long for work that has ended. */
const MAX_DEBT_MS = 10_000

export type CpuHost = Pick<Host, 'clock' | 'timers' | 'usage'>

export class CpuLimit {
  readonly throttled = new ThrottledClients<string>()
  /** The limit, in percent of one core. */
  percent: number
  readonly #host: CpuHost
  readonly #bucket = new TokenBucket(BURST_SECONDS)
  readonly #task: Task
  #chargedMs: number
  #pausedUntilMs = 0

  constructor(host: CpuHost, percent: number) {
    this.#host = host
    this.percent = percent
    this.#chargedMs = this.#usedMs()
    this.#task = new Task(host, () => this.#measure())
    this.#task.schedule(PERIOD_MS)
  }

  /** How long a client's next request has to wait; 0 if it may start. */
  get pauseMs(): number {
    return Math.max(0, Math.floor(this.#pausedUntilMs - this.#host.clock.monotonic()))
  }

  stop(): void {
    this.#task.stop()
  }

  #usedMs(): number {
    return 1000 * (this.#host.usage?.().cpuSeconds ?? 0)
  }

  #measure(): number {
    const { clock } = this.#host
    const [nowMs, usedMs, msPerSecond] = [clock.monotonic(), this.#usedMs(), this.percent * 10]
    this.#bucket.take(usedMs - this.#chargedMs, msPerSecond, nowMs)
    this.#chargedMs = usedMs
    const debtMs = this.#bucket.debtMs(msPerSecond, nowMs)
    if (debtMs > MAX_DEBT_MS) this.#bucket.take(((MAX_DEBT_MS - debtMs) * msPerSecond) / 1000, msPerSecond, nowMs)
    const pauseMs = Math.min(debtMs, MAX_PAUSE_MS)
    this.#pausedUntilMs = nowMs + pauseMs
    if (pauseMs > 0) this.throttled.note({ key: '', limit: this.percent }, 'all clients', pauseMs, nowMs)
    return pauseMs + PERIOD_MS
  }
}
