// A topic that is being restored keeps its point in the bucket, but only once the topic exists. So the backup
// coordinator drops no point while it chooses one and creates the topic (restore/restore-requests.ts).

import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import type { TieringContext } from '../context.ts'

const CATCH_UP_MS = 5000

export class PointHolds {
  readonly #metadata: TieringContext['metadata']
  readonly #writes = new Semaphore(1)
  #holdCount = 0
  /** The holds whose work has ended. They last until this node's metadata shows their topics. */
  #endedCount = 0

  constructor({ metadata }: TieringContext) {
    this.#metadata = metadata
  }

  async holding<Result>(work: () => Promise<Result>): Promise<Result> {
    // The write in flight may drop points, so `work` must not list them before it has ended.
    await this.#writes.run(() => this.#holdCount++)
    return await work().finally(() => this.#endedCount++)
  }

  writing<Result>(write: (keepsAll: boolean) => Promise<Result>): Promise<Result> {
    return this.#writes.run(async () => {
      const endedCount = this.#endedCount
      if (endedCount > 0 && (await this.#metadata.catchUp(CATCH_UP_MS))) {
        this.#holdCount -= endedCount
        this.#endedCount -= endedCount
      }
      return await write(this.#holdCount > 0)
    })
  }
}
