// max.connections.per.ip.overrides: connection limits of single hosts. Connections are matched by address, so host
// names are resolved in the background. A name that does not resolve is looked up again after a minute.

import type { Host } from '../../host/host.ts'
import { canonicalAddress, type NetworkError } from '../../host/network.ts'
import { parsePairs } from './listeners.ts'

const RETRY_LOOKUP_MS = 60_000

export class PerHostLimits {
  readonly listed: string
  readonly #host: Pick<Host, 'clock' | 'network' | 'logger'>
  /** The limits, by host name and by address. */
  readonly #counts: Map<string, number>
  readonly #unresolved: Set<string>
  #lookedUpAt = 0

  /** `listed`: HOST:COUNT,… */
  constructor(listed: string, host: Pick<Host, 'clock' | 'network' | 'logger'>) {
    this.listed = listed
    this.#host = host
    this.#counts = new Map(Array.from(parsePairs(listed), ([name, count]) => [canonicalAddress(name), Number(count)]))
    this.#unresolved = new Set(this.#counts.keys())
    this.#lookUp()
  }

  /** The limits of the hosts resolved so far. Read on every accept, so it must be cheap. */
  get counts(): ReadonlyMap<string, number> {
    if (this.#unresolved.size > 0 && this.#host.clock.monotonic() - this.#lookedUpAt >= RETRY_LOOKUP_MS) this.#lookUp()
    return this.#counts
  }

  #lookUp(): void {
    const { clock, network, logger } = this.#host
    this.#lookedUpAt = clock.monotonic()
    for (const name of this.#unresolved) {
      const count = this.#counts.get(name)!
      network.addressesOf(name).then(
        (addresses) => {
          this.#unresolved.delete(name)
          for (const address of addresses) this.#counts.set(address, count)
        },
        ({ code }: NetworkError) =>
          logger.warn('max.connections.per.ip.overrides names a host that is not known', { host: name, code }),
      )
    }
  }
}
