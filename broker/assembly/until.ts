// A wait of a start for a condition that no event announces.

import { sleep } from '../../host/scheduling/sleep.ts'
import type { NodeSetup } from './setup.ts'

const POLL_MS = 100

/** Resolves to the first result of `check` that is neither null nor false. */
export function until<Result>(
  { host, startup, shutdownHooks }: NodeSetup,
  what: string,
  check: () => Result | null | false | Promise<Result | null | false>,
  problem: () => string | null = () => null,
): Promise<Result> {
  const ending = new AbortController()
  shutdownHooks.push(() => ending.abort())
  const poll = async (): Promise<Result> => {
    for (; ; await sleep(host.timers, POLL_MS, ending.signal)) {
      const result = await check()
      if (result) return result
    }
  }
  return startup.wait(what, problem, poll())
}
