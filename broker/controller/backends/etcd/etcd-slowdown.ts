// The factor by which the lease and the limits on calls to etcd grow while this process or etcd is slow.

import type { Clock } from '../../../../host/host.ts'
import { Slowdown } from '../../../../host/scheduling/slowdown.ts'
import type { Starvation } from '../../../../host/scheduling/starvation.ts'

/** A read takes two round trips. With five busy processes per CPU, they often add up to 50 ms. */
const READ_TIME = { harmlessMs: 80, severeMs: 200 }

export class EtcdSlowdown {
  readonly #clock: Clock
  readonly #starvation: Starvation
  readonly #reads = new Slowdown(READ_TIME)

  constructor(clock: Clock, starvation: Starvation) {
    this.#clock = clock
    this.#starvation = starvation
  }

  get factor(): number {
    return Math.max(this.#starvation.slowdown, this.#reads.factor(this.#clock.monotonic()))
  }

  /** Only a read that succeeds is counted: an outage says nothing about etcd's speed afterwards. */
  async timed<Result>(read: () => Promise<Result>): Promise<Result> {
    const startMs = this.#clock.monotonic()
    const result = await read()
    const nowMs = this.#clock.monotonic()
    this.#reads.record(nowMs - startMs, nowMs)
    return result
  }
}
