// Periodic checks of everything that a shard holds, spread over turns. Each slice is an event of its own, so what it
// has read is still true when its records are appended.

import type { Host } from '../../../host/host.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import type { ShardTimers } from './shard.ts'
import type { Outcome } from './state-machine.ts'

export interface Sweep<Item, R> {
  /** The key of the sweep's timer, and the name of its work in the scheduler. */
  readonly name: string
  readonly delayMs: number
  /** It may change between two slices. */
  readonly items: ReadonlyMap<string, Item>
  /** Must read the slice to its end. */
  check(slice: Iterable<Item>): Outcome<R>
  onEnd(): void
}

export function scheduleSweep<Item, R>(
  { host, timers }: { readonly host: Host; readonly timers: ShardTimers<R> },
  { name, delayMs, items, check, onEnd }: Sweep<Item, R>,
): void {
  const budget = new TimeBudget(host, 'background', name)
  function* sliceOf(rest: Iterator<Item>): Generator<Item> {
    do {
      const next = rest.next()
      if (next.done) return onEnd()
      yield next.value
    } while (!budget.isOver)
    timers.post(() => check(sliceOf(rest)), budget)
  }
  timers.schedule(name, delayMs, () => check(sliceOf(items.values())))
}
