// Stands in for a log's cipher after a start, while it is unknown whether its topic is encrypted (encryption.ts).
// Appends wait or fail. Clear batches are read and copied as usual.

import type { Host } from '../../../host/host.ts'
import { KeyUnavailable, type LogCipher } from '../../../storage/log-cipher.ts'
import type { Catalog } from '../../coordinator/catalog/catalog.ts'
import { settledOrLate } from './key-ring.ts'

const NO_LISTS = 'other nodes have not sent their lists of encrypted topics'

export class AwaitedCatalog implements LogCipher {
  readonly copyProblem = null
  readonly isLoading = true
  readonly #host: Host
  readonly #catalog: Catalog
  readonly #loaded = Promise.withResolvers<void>()
  /** Shared by all requests that wait at one time. */
  #wait: Promise<void> | null = null

  constructor(host: Host, catalog: Catalog) {
    this.#host = host
    this.#catalog = catalog
  }

  get appendProblem(): string {
    const { exists, isLoaded, problem } = this.#catalog
    const cause = exists && !isLoaded ? `${NO_LISTS}, and ${problem}` : NO_LISTS
    return `it is unknown whether the topic is encrypted, because ${cause}`
  }

  loadKeys(): Promise<void> {
    this.#wait ??= settledOrLate(this.#host, this.#loaded.promise).then(() => {
      this.#wait = null
    })
    return this.#wait
  }

  seal(): void {
    throw new KeyUnavailable(this.appendProblem)
  }

  open(): void {
    throw new KeyUnavailable(this.appendProblem)
  }

  end(): void {
    this.#loaded.resolve()
  }
}
