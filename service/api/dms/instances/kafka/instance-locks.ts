// Runs the changes of one instance one after the other on this node. Most consist of several requests to the instance,
// which must not interleave with those of another change.

import { Semaphore } from '../../../../../host/scheduling/semaphore.ts'
import type { Caller } from '../../../../caller.ts'
import { holderOf } from '../../../../http/admission.ts'
import type { Pool } from '../../../../shares/pool.ts'
import type { Shares } from '../../../../shares/shares.ts'

export class InstanceLocks {
  readonly #shares: Shares
  /** By instance id. */
  readonly #queues = new Map<string, { readonly changes: Semaphore; readonly pool: Pool }>()

  constructor(shares: Shares) {
    this.#shares = shares
  }

  /** `confirm` is the call's: the caller may lose its rights while it waits. Rejects with ShareExceeded. */
  async run<Result>(instanceId: string, confirm: () => Caller, change: () => Promise<Result>): Promise<Result> {
    const queue = this.#queues.get(instanceId) ?? {
      changes: new Semaphore(1),
      pool: this.#shares.newPool('instance_changes'),
    }
    const release = queue.pool.take(holderOf(confirm()))
    this.#queues.set(instanceId, queue)
    try {
      return await queue.changes.run(() => {
        confirm()
        return change()
      })
    } finally {
      release()
      if (queue.changes.pendingCount === 0) this.#queues.delete(instanceId)
    }
  }
}
