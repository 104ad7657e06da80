// Reads the clocks of a few other nodes, hands the readings to the ClusterClock, and raises the alarm if this machine's
// clock differs. Rounds are rare while the clock is right, and frequent after a step or while it is in doubt.

import type { Host, Timer } from '../../../../host/host.ts'
import { every } from '../../../../host/scheduling/every.ts'
import { within } from '../../../../host/scheduling/sleep.ts'
import { isFurtherCore, nodeOf } from '../../../../protocol/broker-ids.ts'
import { float64, versions } from '../../../../protocol/schema.ts'
import { isMilena } from '../../../metadata/features.ts'
import type { MetadataLoader } from '../../../metadata/loader.ts'
import { directCall, type PrivateCalls } from '../private-calls.ts'
import { areClose, CLOCK_TOLERANCE_MS, type ClusterClock, type Reading } from './cluster-clock.ts'
import { TimeSaver } from './saved-time.ts'

const NOT_AGREED = -1
/** Both in milliseconds since the Unix epoch. */
const ReadClock = directCall(
  'ReadClock',
  versions(0, 0, { flexible: 0 }),
  {},
  { machineMs: float64(), agreedMs: float64() },
)

/** With this node's own, seven clocks vote, however large the cluster is. */
const MAX_PEERS = 6
/** A reading is behind by up to its round trip, so a slower one is dropped: load must not look like a wrong clock. */
const MAX_ROUND_TRIP_MS = CLOCK_TOLERANCE_MS / 2
/** Longer than a round, so that a slow connection is set up for the next one. */
const CALL_TIMEOUT_MS = 10_000
/** How soon a step of the machine's clock is noticed. */
const TICK_MS = 250
const ROUND_INTERVAL_MS = 10_000
const MAX_DOUBTFUL_INTERVAL_MS = 2000
const SAVE_INTERVAL_MS = 5000
/** When all clocks are set together, one of them is the first. */
const ALARM_AFTER_MS = 2000
/** After a reboot the clock is ahead of the saved time, until another node runs. */
const UNVERIFIED_ALARM_AFTER_MS = 60_000
const REPEAT_ALARM_MS = 600_000

const ALARMS = {
  agreed: "this node's clock is wrong; the node uses the time that the cluster has agreed on",
  disputed: "this node's clock differs from another's, and no majority decides; the earlier one decides what expires",
  unverified:
    "this node's clock differs from its last known time, and no other node confirms it; " +
    'delays and expiry are late until one does, or until you run milena cluster confirm-clock',
} as const

export interface ClockWatchOptions {
  readonly host: Host
  readonly clock: ClusterClock
  readonly nodeId: number
  readonly metadata: Pick<MetadataLoader, 'image' | 'subscribe'>
  readonly calls: PrivateCalls
  /** The log directory that has the saved time. */
  readonly directory: string
}

export class ClockWatch {
  readonly #options: ClockWatchOptions
  readonly #saver: TimeSaver
  /** The peers whose response is outstanding. */
  readonly #asked = new Set<number>()
  #ticks: Timer | null = null
  #round: Promise<void> | null = null
  /** The machine's clock as of the last round. */
  #judgedBase = 0
  #isStopped = false
  // These times are on the monotonic clock.
  #intervalMs = 0
  #nextRoundMs = 0
  #nextSaveMs = 0
  #offSinceMs: number | null = null
  #alarmedMs: number | null = null

  /** To be created once this broker is registered: other nodes respond only to a member of the cluster. */
  constructor(options: ClockWatchOptions) {
    const { host, clock, metadata, calls, directory } = options
    this.#options = options
    this.#saver = new TimeSaver(host, directory)
    calls.serve(ReadClock, () => ({
      machineMs: clock.machineBase + clock.monotonic(),
      agreedMs: clock.state === 'agreed' ? clock.now() : NOT_AGREED,
    }))
    metadata.subscribe((_image, { changedBrokers }) => {
      if (changedBrokers.size > 0) this.#followBrokers()
    })
    this.#followBrokers()
  }

  get isAlarmed(): boolean {
    return this.#alarmedMs !== null
  }

  get offsetMs(): number {
    return this.#options.clock.offsetMs
  }

  /** Resolves once the running nodes have been asked for the time, which takes a second at most. */
  async check(): Promise<void> {
    if (this.#isInDoubt) await this.#startRound()
  }

  stop(): void {
    this.#isStopped = true
    this.#ticks?.cancel()
    this.#saver.close()
  }

  get #isInDoubt(): boolean {
    const { state, offsetMs } = this.#options.clock
    return state !== 'alone' && (state !== 'agreed' || offsetMs !== 0)
  }

  /** Apache Kafka's brokers cannot tell their time. The cores of a node share one clock, which gets one vote. */
  #peers() {
    const { metadata, nodeId } = this.#options
    const brokers = [...metadata.image.brokers.values()].filter(isMilena)
    return brokers.filter(({ id }) => id !== nodeOf(nodeId) && !isFurtherCore(id))
  }

  #followBrokers(): void {
    const { host, clock } = this.#options
    if (this.#isStopped) return
    if (this.#peers().length === 0) {
      this.#ticks?.cancel()
      this.#ticks = null
      clock.standAlone()
      this.#updateAlarm()
      return
    }
    if (clock.state === 'alone') clock.judge([])
    this.#ticks ??= every(host.timers, TICK_MS, () => this.#tick())
    if (!this.#isInDoubt) return
    this.#hurry()
    void this.#startRound()
  }

  #tick(): void {
    const { clock } = this.#options
    const nowMs = clock.monotonic()
    if (!areClose(clock.machineBase, this.#judgedBase)) this.#hurry()
    if (nowMs >= this.#nextRoundMs) void this.#startRound()
    this.#saveIfDue()
  }

  #saveIfDue(): void {
    const { clock } = this.#options
    const timeMs = clock.monotonic() >= this.#nextSaveMs ? clock.timeToSave : null
    if (timeMs === null) return
    this.#nextSaveMs = clock.monotonic() + SAVE_INTERVAL_MS
    void this.#saver.save(timeMs)
  }

  #hurry(): void {
    this.#intervalMs = 0
    this.#nextRoundMs = 0
  }

  #startRound(): Promise<void> {
    this.#round ??= this.#readPeers().then((readings) => {
      const { clock } = this.#options
      this.#round = null
      if (this.#isStopped || clock.state === 'alone') return
      this.#judgedBase = clock.machineBase
      clock.judge(readings)
      this.#nextRoundMs = clock.monotonic() + (this.#isInDoubt ? this.#intervalMs : ROUND_INTERVAL_MS)
      this.#intervalMs = Math.min(MAX_DOUBTFUL_INTERVAL_MS, 1.5 * this.#intervalMs + TICK_MS / 2)
      this.#saveIfDue()
      this.#updateAlarm()
    })
    return this.#round
  }

  async #readPeers(): Promise<Reading[]> {
    const { host, nodeId } = this.#options
    const running = this.#peers().flatMap(({ id, fenced }) => (fenced ? [] : id))
    const readings: Reading[] = []
    const calls = spread(running, nodeId).map((id) => this.#read(id, readings))
    await within(host.timers, MAX_ROUND_TRIP_MS, Promise.all(calls), [])
    return readings
  }

  /** The peer has read its clocks before the response arrives, so a reading is never ahead of them. */
  async #read(brokerId: number, readings: Reading[]): Promise<void> {
    const { clock, calls } = this.#options
    if (this.#asked.has(brokerId)) return
    this.#asked.add(brokerId)
    const sentMs = clock.monotonic()
    const response = await calls.toBroker(brokerId, ReadClock, {}, CALL_TIMEOUT_MS)
    const arrivedMs = clock.monotonic()
    this.#asked.delete(brokerId)
    if (response === null || arrivedMs - sentMs > MAX_ROUND_TRIP_MS) return
    const { machineMs, agreedMs } = response
    readings.push({
      machineBase: machineMs - arrivedMs,
      agreedBase: agreedMs === NOT_AGREED ? null : agreedMs - arrivedMs,
    })
  }

  #updateAlarm(): void {
    const { host, clock } = this.#options
    const { state, offsetMs } = clock
    const nowMs = clock.monotonic()
    if (state === 'alone' || offsetMs === 0) {
      if (this.isAlarmed) host.logger.info("this node's clock is in use again")
      this.#offSinceMs = null
      this.#alarmedMs = null
      return
    }
    this.#offSinceMs ??= nowMs
    const graceMs = state === 'unverified' && offsetMs > 0 ? UNVERIFIED_ALARM_AFTER_MS : ALARM_AFTER_MS
    const dueMs = this.#alarmedMs === null ? this.#offSinceMs + graceMs : this.#alarmedMs + REPEAT_ALARM_MS
    if (nowMs < dueMs) return
    this.#alarmedMs = nowMs
    host.logger.warn(ALARMS[state], offsetMs > 0 ? { aheadMs: offsetMs } : { behindMs: -offsetMs })
  }
}

/** Evenly spaced from this node on, because neighbouring ids often share a rack and its time source. */
function spread(brokerIds: readonly number[], nodeId: number): number[] {
  const sorted = brokerIds.toSorted((a, b) => a - b)
  const count = Math.min(MAX_PEERS, sorted.length)
  const first = sorted.filter((id) => id < nodeId).length
  const indexOf = (step: number) => (first + Math.floor((step * sorted.length) / count)) % sorted.length
  return Array.from({ length: count }, (_, step) => sorted[indexOf(step)]!)
}
