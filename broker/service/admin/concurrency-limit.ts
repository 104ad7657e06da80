// Bounds how many requests of one kind a node works on at once, and with that their memory.

import type { ClientHost } from '../../../client/kafka-client.ts'
import { ApiFailure, DMS_ERROR } from '../http/failure.ts'

/** The returned function runs `work`, or rejects with a 429 that names `what`. */
export function concurrencyLimit(max: number, what: string) {
  const counts = new WeakMap<ClientHost, number>()
  return async <Result>(host: ClientHost, work: () => Promise<Result>): Promise<Result> => {
    const running = counts.get(host) ?? 0
    if (running >= max) {
      const message = `This node runs ${max} ${what} already; try again.`
      throw new ApiFailure(429, DMS_ERROR.flowControl, message, { 'Retry-After': '1' })
    }
    counts.set(host, running + 1)
    try {
      return await work()
    } finally {
      counts.set(host, counts.get(host)! - 1)
    }
  }
}
