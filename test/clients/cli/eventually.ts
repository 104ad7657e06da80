// Waits for a condition that takes a request or a command to check.

import { sleep } from '../harness.ts'

const LIMIT_MS = 60_000

export async function eventually(what: string, holds: () => Promise<boolean>): Promise<void> {
  const endMs = performance.now() + LIMIT_MS
  while (!(await holds())) {
    if (performance.now() > endMs) throw new Error(`${what}: not within ${LIMIT_MS / 1000} s`)
    await sleep(50)
  }
}
