// Runs the changes of one instance one after the other on this node. Most consist of several requests to the instance,
// which must not interleave with those of another change.

import { ApiFailure, DMS_ERROR } from '../../../http/failure.ts'

const MAX_WAITING = 100

export class Turns {
  /** By instance id. */
  readonly #queues = new Map<string, { last: Promise<unknown>; count: number }>()

  async run<Result>(instanceId: string, change: () => Promise<Result>): Promise<Result> {
    const queue = this.#queues.get(instanceId) ?? { last: Promise.resolve(), count: 0 }
    if (queue.count >= MAX_WAITING) {
      const message = 'Too many changes of this instance are waiting; try again.'
      throw new ApiFailure(429, DMS_ERROR.flowControl, message, { 'Retry-After': '1' })
    }
    this.#queues.set(instanceId, queue)
    queue.count++
    // The failure of an earlier change has gone to its own caller.
    const result = queue.last.then(change, change)
    queue.last = result
    try {
      return await result
    } finally {
      if (--queue.count === 0) this.#queues.delete(instanceId)
    }
  }
}
