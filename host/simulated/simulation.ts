// Several machines in one process, on virtual time, from one seed.
//
//   const simulation = simulate(seed)
//   const node = simulation.node('a')                    a machine: disk, clock, address `a`
//   const log = openLog(node.host)                       node.host: the process that runs on it
//   await simulation.run(1000)                           a second passes
//   await simulation.complete(promise)                   runs until the promise settles
//   node.crash()                                         power fails; node.kill() is kill -9, the page cache stays
//   const again = openLog(node.restart())                a new process on what is left
//
// Each event (a timer, a completed disk call, arriving bytes) runs, followed by every promise that it settled. Events
// due within a few microseconds share an event-loop iteration, and `endOfTurn` runs after the last of them. A seed
// reproduces a run as long as the code under test waits only for its host: libuv's thread pool (asynchronous zlib) does
// not follow virtual time.

import { Heap } from '../scheduling/heap.ts'
import { SimulatedFabric } from './network.ts'
import { type NodeOptions, SimulatedNode } from './node.ts'
import { SimulatedBucket } from './object-store.ts'
import { SeededRandom } from './random.ts'
import { isBefore, type SimulatedEvent, type VirtualTime } from './virtual-time.ts'

/** Events due within this time of the first one may run in the same event-loop iteration. */
const maxTurnMs = 0.05

/** Virtual milliseconds after which `complete` and `runUntil` report a hang. */
const defaultLimitMs = 600_000

export function simulate(seed: number): Simulation {
  return new Simulation(seed)
}

export class Simulation implements VirtualTime {
  readonly seed: number
  /** For the test's own choices. */
  readonly random: SeededRandom
  readonly network: SimulatedFabric
  readonly bucket: SimulatedBucket
  nowMs = 0
  turn = 0
  /** False turns Host.verify off, whose scans would distort a count of work. */
  verifies = true
  /** A storm of events hardly moves the virtual time, so no limit of time would end it. */
  maxEventCount = Number.POSITIVE_INFINITY
  readonly #queue = new Heap(isBefore)
  #sequence = 0
  readonly #nodes = new Map<string, SimulatedNode>()
  readonly #turnRandom: SeededRandom
  readonly #nodeRandom: SeededRandom
  #endOfTurn: (() => void)[] = []
  #eventCount = 0

  constructor(seed: number) {
    this.seed = seed
    this.random = new SeededRandom(seed)
    this.#turnRandom = this.random.fork()
    this.#nodeRandom = this.random.fork()
    this.network = new SimulatedFabric(this, this.random.fork())
    this.bucket = new SimulatedBucket(this, new SeededRandom(seed + 1).fork())
  }

  /** The machine of that name, created on first use. The name is also its network address. */
  node(name: string, options: NodeOptions = {}): SimulatedNode {
    return this.#nodes.getOrInsertComputed(
      name,
      () => new SimulatedNode(this, this.network, name, this.#nodeRandom.fork(), { bucket: this.bucket, ...options }),
    )
  }

  /** Runs what is due in the next `durationMs` virtual milliseconds. */
  async run(durationMs: number): Promise<void> {
    const endMs = this.nowMs + durationMs
    await settle()
    await this.#endTurn()
    await this.#advance(() => false, endMs)
    this.nowMs = endMs
  }

  /** Runs until `isDone`; throws with the seed when that takes more than `limitMs` or nothing more can happen. */
  async runUntil(isDone: () => boolean, limitMs = defaultLimitMs): Promise<void> {
    await settle()
    await this.#endTurn()
    const endMs = this.nowMs + limitMs
    if (isDone() || (await this.#advance(isDone, endMs))) return
    const reason = this.#queue.first === undefined ? 'nothing is left to happen' : `not within ${limitMs} virtual ms`
    throw new Error(`simulation with seed ${this.seed}: the awaited state was not reached: ${reason}`)
  }

  /** Runs until the promise is settled, and returns or throws its outcome. */
  async complete<T>(promise: Promise<T>, limitMs = defaultLimitMs): Promise<T> {
    let isSettled = false
    const settled = () => {
      isSettled = true
    }
    promise.then(settled, settled)
    await this.runUntil(() => isSettled, limitMs)
    return promise
  }

  /** How many events have run: equal for equal seeds. */
  get eventCount(): number {
    return this.#eventCount
  }

  schedule(delayMs: number, run: () => void): SimulatedEvent {
    if (!(delayMs >= 0)) throw new Error(`event with a delay of ${delayMs} ms`)
    const event = { timeMs: this.nowMs + delayMs, sequence: this.#sequence++, run }
    this.#queue.add(event)
    return event
  }

  endOfTurn(run: () => void): void {
    this.#endOfTurn.push(run)
  }

  async #advance(isDone: () => boolean, endMs: number): Promise<boolean> {
    let turnEndMs = this.nowMs
    for (;;) {
      const event = this.#queue.first
      const isNewTurn = event === undefined || event.timeMs > turnEndMs
      if (isNewTurn && this.#endOfTurn.length > 0) {
        await this.#endTurn()
        if (isDone()) return true
        continue
      }
      if (event === undefined || event.timeMs > endMs) return false
      this.#queue.take()
      if (event.run === null) continue
      this.nowMs = Math.max(this.nowMs, event.timeMs)
      if (isNewTurn) {
        turnEndMs = this.nowMs + maxTurnMs * this.#turnRandom.fraction()
        this.turn++
      }
      if (++this.#eventCount > this.maxEventCount) throw new Error(`simulation with seed ${this.seed}: too many events`)
      event.run()
      await settle()
      if (isDone()) return true
    }
  }

  async #endTurn(): Promise<void> {
    const callbacks = this.#endOfTurn
    this.#endOfTurn = []
    for (const run of callbacks) run()
    if (callbacks.length > 0) await settle()
    this.turn++
  }
}

/** Returns when all promises have settled that can: microtasks run before the event loop goes on. */
function settle(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve)
  })
}
