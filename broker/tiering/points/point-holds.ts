// A topic that is being restored keeps its point in the bucket, but only once the topic exists. So the keeper drops no
// point while a restore chooses one and creates the topic.

import { randomUuid } from '../../../host/random/random-uuid.ts'
import { every } from '../../../host/scheduling/every.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { bool, string, versions } from '../../../protocol/schema.ts'
import { privateCall } from '../../network/peers/private-calls.ts'
import type { TieringContext } from '../context.ts'

const HoldPoints = privateCall('HoldPoints', versions(0, 0, { flexible: 0 }), { id: string(), isHeld: bool() }, {})

const CALL_TIMEOUT_MS = 10_000
/** The search for a point can outlast a hold, and a new keeper learns of the hold only from its renewal. */
const RENEWAL_MS = 5000
const CATCH_UP_MS = 5000
/** The holder may die before it ends its hold. */
const MAX_HOLD_MS = 120_000

/** `work` runs even if no keeper responds. If the point is dropped after all, the download reports that. */
export async function withPointsHeld<Result>({ host, calls }: TieringContext, work: () => Promise<Result>) {
  const id = randomUuid(host.random)
  const send = (isHeld: boolean) => calls.toLeader(CATALOG_TOPIC, 0, HoldPoints, { id, isHeld }, CALL_TIMEOUT_MS)
  await send(true)
  const renewal = every(host.timers, RENEWAL_MS, () => void send(true))
  try {
    return await work()
  } finally {
    renewal.cancel()
    await send(false)
  }
}

/** The keeper's side. */
export class PointHolds {
  readonly #context: TieringContext
  readonly #writes = new Semaphore(1)
  /** When each hold expires, on the monotonic clock. */
  readonly #holds = new Map<string, number>()

  constructor(context: TieringContext) {
    const { host, calls, metadata } = context
    this.#context = context
    calls.serve(HoldPoints, async ({ id, isHeld }) => {
      // The write in flight may drop points, so the holder must not list them before it has ended.
      if (isHeld) await this.#writes.run(() => this.#holds.set(id, host.clock.monotonic() + MAX_HOLD_MS))
      else if (await metadata.catchUp(CATCH_UP_MS)) this.#holds.delete(id)
      return {}
    })
  }

  /** No hold begins while `write` runs. */
  writing<Result>(write: (keepsAll: boolean) => Promise<Result>): Promise<Result> {
    return this.#writes.run(() => {
      const nowMs = this.#context.host.clock.monotonic()
      for (const [id, untilMs] of this.#holds) if (untilMs <= nowMs) this.#holds.delete(id)
      return write(this.#holds.size > 0)
    })
  }
}
