// The fencing tokens (metadata/sender-fence.ts) for one piece of work of the catalog's leader. The term is taken before
// the work reads the catalog, so that a decision from an earlier leadership cannot be sent in the name of a later one.

import { fencedClientId } from '../../metadata/sender-fence.ts'

export class Term {
  readonly #leaderEpoch: number
  /** Shared by all terms of this node. */
  readonly #attempts: { count: number }
  #lastAttempt = -1

  constructor(leaderEpoch: number, attempts: { count: number }) {
    this.#leaderEpoch = leaderEpoch
    this.#attempts = attempts
  }

  /** The attempt of the next request. */
  get attempt(): number {
    return this.#attempts.count
  }

  /** The client id for the next request. */
  clientId(topicId?: string): string {
    this.#lastAttempt = this.attempt
    return fencedClientId({ scope: 'catalog', epoch: this.#leaderEpoch, attempt: this.attempt, topicId })
  }

  /** The last request may still be on its way. A receiver refuses it once any later one of this node has arrived. */
  abandon(): void {
    if (this.#lastAttempt === this.attempt) this.#attempts.count++
  }
}
