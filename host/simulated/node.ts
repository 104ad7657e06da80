// A simulated machine, and the process that runs on it.

import type { Boot, Clock, Host, Random, Timers } from '../host.ts'
import type { Inspection } from '../inspection.ts'
import { SlabPool } from '../memory/slab.ts'
import type { ObjectStore } from '../object-store.ts'
import { afterMicrotasks } from '../scheduling/microtask.ts'
import { Scheduler } from '../scheduling/scheduler.ts'
import { windowsDisk } from '../windows-disk.ts'
import { SimulatedDisk } from './disk.ts'
import type { DiskOptions } from './disk-options.ts'
import { SimulatedLoop } from './event-loop.ts'
import { SimulatedHttp } from './http.ts'
import { inspectionOf } from './inspection.ts'
import { SimulatedLogger } from './logger.ts'
import type { SimulatedFabric } from './network.ts'
import type { SimulatedBucket } from './object-store.ts'
import type { SeededRandom } from './random.ts'
import type { VirtualTime } from './virtual-time.ts'

export interface NodeOptions {
  readonly disk?: DiskOptions
  /** The offset of the wall clock from the simulation's time. */
  readonly clockSkewMs?: number
  /** Directories that exist, durably, from the start; `/data` when not given. */
  readonly directories?: readonly string[]
  /** The simulation's when not given. */
  readonly bucket?: SimulatedBucket
  /** Assertions compare only the machines of one cluster, because a restore repeats its source's ids and epochs. */
  readonly cluster?: string
}

/** 2026-01-01T00:00:00Z: a run does not depend on the day. */
const startOfTimeMs = 1_767_225_600_000

/** About as fast as a small SSD, where an fsync is far slower than other calls. */
const defaultDisk: DiskOptions = {
  readLatencyMs: [0.02, 0.3],
  writeLatencyMs: [0.01, 0.1],
  syncLatencyMs: [0.3, 3],
  cacheLatencyMs: [0.001, 0.01],
}

export class SimulatedNode {
  readonly name: string
  readonly cluster: string
  readonly disk: SimulatedDisk
  readonly logger: SimulatedLogger
  readonly bucket: SimulatedBucket | undefined
  /** A change takes effect at once, which simulates a clock step. */
  clockSkewMs: number
  /** The longest time for which disk calls have blocked one turn of any process. A test may reset it. */
  longestStallMs = 0
  #host: SimulatedHost
  #bootCount = 0
  readonly #time: VirtualTime
  readonly #network: SimulatedFabric
  readonly #random: SeededRandom

  constructor(time: VirtualTime, network: SimulatedFabric, name: string, random: SeededRandom, options: NodeOptions) {
    this.name = name
    this.cluster = options.cluster ?? ''
    this.bucket = options.bucket
    this.clockSkewMs = options.clockSkewMs ?? 0
    this.#time = time
    this.#network = network
    this.#random = random
    this.disk = new SimulatedDisk(random.fork(), { ...defaultDisk, ...options.disk })
    this.logger = new SimulatedLogger(() => this.wallClockMs())
    for (const directory of options.directories ?? ['/data']) this.#makeDurably(directory)
    this.#host = this.#boot()
  }

  /** The process that runs now (after a crash: the one that has ended, until the restart). */
  get host(): Host {
    return this.#host
  }

  /** The HTTP servers of the process that runs now. */
  get http(): SimulatedHttp {
    return this.#host.http
  }

  wallClockMs(): number {
    return Math.floor(startOfTimeMs + this.#host.nowMs + this.clockSkewMs)
  }

  /** All machines count their uptime from the start of the simulation. */
  get boot(): Boot {
    const id = `${Buffer.from(this.name).toString('hex')}-${this.#bootCount}`.padStart(36, '0').slice(-36)
    return { id, uptimeMs: this.#host.nowMs }
  }

  /** Power fails: of what was not synced anything may be lost; peers hear nothing for a while. */
  crash(): void {
    this.#end('crash')
    this.disk.crash()
    this.#bootCount++
  }

  /** kill -9: the process ends, the operating system goes on. */
  kill(): void {
    this.#end('kill')
    this.disk.kill()
  }

  /** SIGSTOP: the process runs nothing until `resume`, while its clocks, disk and connections go on. */
  pause(): void {
    this.#host.pause()
  }

  get isPaused(): boolean {
    return this.#host.isPaused
  }

  resume(): void {
    this.#host.resume()
  }

  /** Starts a new process on the same disk, and kills the previous one if it still runs. */
  restart(): Host {
    if (this.#host.isAlive) this.kill()
    this.#host = this.#boot()
    return this.#host
  }

  #end(how: 'crash' | 'kill'): void {
    this.#host.isAlive = false
    this.#network.endProcess(this.#host, how)
  }

  #boot(): SimulatedHost {
    return new SimulatedHost(this, this.#time, this.#network, this.#random.fork())
  }

  #makeDurably(path: string): void {
    const names = path.split('/').filter((name) => name !== '')
    const disk = this.disk.session(() => {})
    disk.makeDirectory(path)
    if (this.disk.options.hasWindowsRules) return
    for (let depth = 0; depth < names.length; depth++) disk.syncDirectory(`/${names.slice(0, depth).join('/')}`)
  }
}

export class SimulatedHost extends SimulatedLoop implements Host {
  readonly clock: Clock
  readonly boot: () => Boot
  readonly timers: Timers
  readonly random: Random
  readonly disk: Host['disk']
  readonly network: Host['network']
  readonly http: SimulatedHttp
  readonly bucket?: ObjectStore
  readonly slabs = new SlabPool({ poisons: true })
  readonly offload: Host['offload'] = async (_inPool, atOnce) => atOnce()
  readonly logger: SimulatedLogger
  readonly #inspection: Inspection
  readonly #time: VirtualTime

  constructor(node: SimulatedNode, time: VirtualTime, network: SimulatedFabric, random: SeededRandom) {
    super(time, (durationMs) => {
      node.longestStallMs = Math.max(node.longestStallMs, durationMs)
    })
    this.#time = time
    this.random = random
    this.logger = node.logger
    this.#inspection = inspectionOf(node.disk, time, node.cluster)
    this.clock = { now: () => node.wallClockMs(), monotonic: () => this.nowMs }
    this.boot = () => node.boot
    const whileAlive = (run: () => void) => () => this.dispatch(run)
    this.timers = {
      after: (delayMs, run) => {
        // An overdue timer of a paused process can still be cancelled.
        const unlessCancelled = () => {
          if (event.run !== null) run()
        }
        const event = this.schedule(Math.max(0, Math.ceil(delayMs)), whileAlive(unlessCancelled))
        return {
          cancel: () => {
            event.run = null
          },
        }
      },
      endOfTurn: (run) => this.endOfTurn(run),
      scheduler: new Scheduler({
        monotonic: () => this.clock.monotonic(),
        endOfTurn: (run) => this.timers.endOfTurn(run),
        afterMicrotasks: (run) => afterMicrotasks(whileAlive(run)),
      }),
    }
    const disk = node.disk.session((delayMs, run) => this.schedule(delayMs, whileAlive(run)), this)
    this.disk = node.disk.options.hasWindowsRules
      ? windowsDisk(disk, this.timers, (durationMs) => this.block(durationMs))
      : disk
    this.network = network.session(this, node.name)
    this.http = new SimulatedHttp(this.network, this.timers)
    if (node.bucket !== undefined) this.bucket = node.bucket.session(this.timers)
  }

  /** A failure ends the simulation, because the caller might only log it. */
  readonly verify = (check: (inspection: Inspection) => void): void => {
    try {
      if (this.#time.verifies && this.isAlive) check(this.#inspection)
    } catch (error) {
      this.#time.endOfTurn(() => {
        throw error
      })
    }
  }
}
