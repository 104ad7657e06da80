// The quota on partitions created and deleted (KIP-599). For a client that knows the error (strict), mutations above
// the quota fail with THROTTLING_QUOTA_EXCEEDED. For an older client (permissive) they succeed, and the client is
// throttled afterwards. Source: ControllerMutationQuotaManager.

import type { Clock } from '../../../host/host.ts'
import type { Windows } from '../../../host/metrics/rate.ts'
import { TokenBucket } from '../../../host/metrics/token-bucket.ts'
import type { Mutations } from '../../metadata/controller-channel.ts'
import type { Bounds } from './bounds.ts'
import { type QuotaClient, shortened } from './client-quota.ts'
import { ThrottledClients } from './throttled-clients.ts'

/** The most buckets that are tracked at a time. An evicted bucket starts full again. */
const MAX_BUCKETS = 10_000

export const UNLIMITED: Mutations = { admit: () => true, throttleTimeMs: 0 }

export class MutationQuota {
  readonly throttled = new ThrottledClients<QuotaClient>()
  readonly #clock: Clock
  readonly #burstSeconds: number
  readonly #buckets = new Map<string, TokenBucket>()
  bounds: Bounds

  constructor(clock: Clock, { count, sizeMs }: Windows, bounds: Bounds) {
    this.#clock = clock
    this.#burstSeconds = (count * sizeMs) / 1000
    this.bounds = bounds
  }

  forRequest({ user, clientId }: QuotaClient, isStrict: boolean): Mutations {
    const bound = this.bounds.find(user, clientId)
    if (bound === null) return UNLIMITED
    const bucket = this.#bucket(bound.key)
    const clock = this.#clock
    let throttleTimeMs = 0
    const owed = () => bucket.debtMs(bound.limit, clock.monotonic())
    const throttle = () => {
      throttleTimeMs = owed()
      if (throttleTimeMs > 0)
        this.throttled.note(bound, shortened({ user, clientId }), throttleTimeMs, clock.monotonic())
    }
    return {
      admit(partitionCount) {
        if (isStrict && owed() > 0) {
          throttle()
          return false
        }
        bucket.take(partitionCount, bound.limit, clock.monotonic())
        if (!isStrict) throttle()
        return true
      },
      get throttleTimeMs() {
        return throttleTimeMs
      },
    }
  }

  #bucket(key: string): TokenBucket {
    let bucket = this.#buckets.get(key)
    if (bucket === undefined) {
      if (this.#buckets.size >= MAX_BUCKETS) this.#buckets.clear()
      bucket = new TokenBucket(this.#burstSeconds)
      this.#buckets.set(key, bucket)
    }
    return bucket
  }
}
