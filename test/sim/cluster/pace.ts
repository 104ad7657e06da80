// The rate at which clients work and retry. Requests cost CPU time, and those in flight when a fault strikes find the
// bugs, so clients are slow except during a burst.

import type { SeededRandom } from '../../../host/simulated/random.ts'
import type { Simulation } from '../../../host/simulated/simulation.ts'
import type { Pace } from '../lasting-client.ts'

const MAX_SLOW_DELAY_MS = 900
const MAX_BURST_DELAY_MS = 5
const MAX_EASED_DELAY_MS = 4000

export class BurstPace implements Pace {
  readonly #simulation: Simulation
  readonly #random: SeededRandom
  readonly #waiting = new Set<() => void>()
  #maxDelayMs = MAX_SLOW_DELAY_MS
  #easesAtMs = Infinity

  constructor(simulation: Simulation) {
    this.#simulation = simulation
    this.#random = simulation.random.fork()
  }

  later(run: () => void): void {
    const release = () => {
      if (this.#waiting.delete(release)) run()
    }
    this.#waiting.add(release)
    const maxDelayMs = this.#simulation.nowMs < this.#easesAtMs ? this.#maxDelayMs : MAX_EASED_DELAY_MS
    this.#simulation.schedule(maxDelayMs * this.#random.fraction(), release)
  }

  /** Each client that waits takes its next step now. */
  wake(): void {
    for (const release of [...this.#waiting]) release()
  }

  /** Slows the clients down further for the rest of a wait that outlasts `afterMs`. */
  async easing(afterMs: number, wait: () => Promise<void>): Promise<void> {
    this.#easesAtMs = this.#simulation.nowMs + afterMs
    await wait()
    this.#easesAtMs = Infinity
  }

  /** Runs the simulation for this many events with all clients at full speed, or until `isOver`. */
  async burst(eventCount: number, isOver = () => false): Promise<void> {
    const simulation = this.#simulation
    this.#maxDelayMs = MAX_BURST_DELAY_MS
    this.wake()
    const [lastEvent, endMs] = [simulation.eventCount + eventCount, simulation.nowMs + MAX_SLOW_DELAY_MS]
    // Only timers of clients run while all brokers are down, and there may be none.
    simulation.schedule(MAX_SLOW_DELAY_MS, () => {})
    await simulation.runUntil(() => simulation.eventCount >= lastEvent || simulation.nowMs >= endMs || isOver())
    this.#maxDelayMs = MAX_SLOW_DELAY_MS
  }
}
