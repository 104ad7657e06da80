// Keeps the broker of one further core running as a child process, and passes its log on to the node's.
//
//   start ──▶ starting ──▶ ready ── ends, or hangs and is killed ──▶ back-off ──▶ starting

import { type BrokerProcess, HEARTBEAT_INTERVAL_MS, type StartBrokerProcess } from '../../../host/broker-process.ts'
import type { Host, LogFields, Logger } from '../../../host/host.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { every } from '../../../host/scheduling/every.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { tryJson } from '../../../protocol/json.ts'
import type { Properties } from '../../config/properties.ts'

const RESTART = { firstMs: 250, maxMs: 30_000 }
/** A process that has served for this long is restarted without the delay that earlier failures have built up. */
const STABLE_MS = 60_000
/** Counted in this process's own ticks, so that a pause of the whole machine kills nothing. */
const MAX_STILL_TICKS = 90
/** The properties whose values config providers renew. */
const TLS_STORE = /(^|\.)ssl\.(keystore|truststore|key)\./
/** What `milena serve` prints beside its log. The reason of a failure comes with the end of the process. */
const STATUS_LINE = /^milena[: ]/
const READY_LINE = /^milena \S+ serves (.*?), data in /

export class CoreProcess {
  readonly core: number
  isReady = false
  /** Why the last process has ended; null before that, and once the next one is ready. */
  problem: string | null = null
  /** Of the processes that have ended since one was ready. */
  failureCount = 0
  readonly #host: Host
  readonly #start: StartBrokerProcess
  readonly #directory: string
  readonly #properties: Properties
  #process: BrokerProcess | null = null
  #running: { readonly ending: AbortController; readonly ended: Promise<void> } | null = null

  constructor(host: Host, core: number, directory: string, properties: Properties) {
    this.#host = host
    this.#start = host.startBroker!
    this.core = core
    this.#directory = directory
    this.#properties = properties
  }

  get isStarted(): boolean {
    return this.#running !== null
  }

  start(): void {
    const ending = new AbortController()
    this.#running = { ending, ended: this.#keepRunning(ending.signal) }
  }

  /** Resolves when the process has ended. */
  async stop(): Promise<void> {
    this.#running?.ending.abort()
    this.#process?.stop()
    await this.#running?.ended
    this.#running = null
  }

  async #keepRunning(signal: AbortSignal): Promise<void> {
    const { clock, timers, logger } = this.#host
    const backoff = new Backoff(RESTART)
    const aborted = new Promise((resolve) => signal.addEventListener('abort', resolve))
    while (!signal.aborted) {
      const startedMs = clock.monotonic()
      const reason = await this.#runOnce(signal)
      if (this.isReady && clock.monotonic() - startedMs >= STABLE_MS) backoff.reset()
      this.isReady = false
      if (signal.aborted) return
      this.problem = reason
      this.failureCount++
      logger.error('a core has ended, and is restarted', { core: this.core, reason, inMs: backoff.delayMs })
      await Promise.race([sleep(timers, backoff.next()), aborted])
    }
  }

  /** Resolves to the reason why the process has ended. */
  async #runOnce(signal: AbortSignal): Promise<string> {
    let stores = this.#currentStores()
    let lastTurnCount = -1
    let stillTicks = 0
    const child = await this.#start({
      directory: this.#directory,
      properties: { ...this.#properties, ...stores },
      wrapper: [],
      heapSize: null,
      onLine: (line) => relay(this.#host.logger, this.core, line),
      onHeartbeat: ({ turnCount }) => {
        if (turnCount !== lastTurnCount) stillTicks = 0
        lastTurnCount = turnCount
      },
      onReady: () => {
        this.isReady = true
        this.problem = null
        this.failureCount = 0
      },
    })
    this.#process = child
    if (signal.aborted) child.stop()
    const watch = every(this.#host.timers, HEARTBEAT_INTERVAL_MS, () => {
      // The recovery of logs may hold up a starting broker for any length of time.
      if (this.isReady && ++stillTicks >= MAX_STILL_TICKS) child.kill()
      const current = this.#currentStores()
      if (JSON.stringify(current) !== JSON.stringify(stores)) child.renew(current)
      stores = current
    })
    const reason = await child.ended
    watch.cancel()
    this.#process = null
    return stillTicks >= MAX_STILL_TICKS
      ? `it has hung for ${(MAX_STILL_TICKS * HEARTBEAT_INTERVAL_MS) / 1000} s`
      : reason
  }

  #currentStores(): Properties {
    const stores = Object.entries(this.#properties).filter(([name]) => TLS_STORE.test(name))
    return Object.fromEntries(
      stores.map(([name, text]) => [name, this.#host.resolveAgain?.(name, text.trim()) ?? text]),
    )
  }
}

function relay(logger: Logger, core: number, line: string): void {
  const at = READY_LINE.exec(line)?.[1]
  if (at !== undefined) logger.info('a core is ready', { core, at })
  if (STATUS_LINE.test(line) || line === '') return
  const event: LogEvent = parseEvent(line) ?? { level: 'error', message: line }
  const { time: _, level, message, ...fields } = event
  const threshold = logger.level
  // The core logs such an event only if its own loggers are set to that level.
  if (level === 'debug') logger.level = level
  logger[level](message, { core, ...fields })
  logger.level = threshold
}

type LogEvent = LogFields & { readonly level: 'debug' | 'info' | 'warn' | 'error'; readonly message: string }

/** null for what Node.js itself prints, such as the stack of a crash. */
function parseEvent(line: string): LogEvent | null {
  return line.startsWith('{"time":') ? (tryJson(line) ?? null) : null
}
