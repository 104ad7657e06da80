// A store for work that has no next round, such as a restore. Each request outlasts throttling and short outages.

import type { Host } from '../../host/host.ts'
import { LogRateLimiter } from '../../host/logging/log-rate-limiter.ts'
import { type ObjectStore, StoreError, StoreUnavailable } from '../../host/object-store.ts'
import { retry } from '../../host/scheduling/retry.ts'

const RETRY = { firstMs: 500, maxMs: 10_000 }
const PATIENCE_MS = 600_000

/** A refusal of the first request of a kind means wrong settings or rights, so it is not repeated. */
export function retryingStore(host: Host, store: ObjectStore, signal: AbortSignal): ObjectStore {
  const warnings = new LogRateLimiter(host.clock)
  const hasWorked = new Set<keyof ObjectStore>()
  const withRetries = async <Result>(kind: keyof ObjectStore, request: () => Promise<Result>): Promise<Result> => {
    const isRetried = (error: unknown): boolean => {
      if (!(error instanceof StoreError) || error.reason !== 'failed' || signal.aborted) return false
      if (!(error instanceof StoreUnavailable) && !hasWorked.has(kind)) return false
      host.failures?.repeated('restoring from the bucket', error, RETRY.maxMs)
      if (warnings.take()) host.logger.warn('waiting for the bucket', { error: error.message, limitMs: PATIENCE_MS })
      return true
    }
    const deadlineMs = host.clock.monotonic() + PATIENCE_MS
    const result = await retry(host, { ...RETRY, isRetried, deadlineMs, signal }, request)
    hasWorked.add(kind)
    return result
  }
  return {
    put: (key, parts) => withRetries('put', () => putOnce(store, key, parts)),
    get: (key, position, size) => withRetries('get', () => store.get(key, position, size)),
    list: (prefix, after) => withRetries('list', () => store.list(prefix, after)),
    delete: (key) => withRetries('delete', () => store.delete(key)),
  }
}

/** For a key that an earlier attempt may have written: a locked bucket refuses to replace the object. */
export async function putOnce(store: ObjectStore, key: string, parts: readonly Uint8Array[]): Promise<void> {
  try {
    await store.put(key, parts)
  } catch (error) {
    if (!(error instanceof StoreError) || error instanceof StoreUnavailable) throw error
    if ((await store.list(key, '')).objects[0]?.key !== key) throw error
  }
}
