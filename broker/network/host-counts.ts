// max.connections.per.ip.overrides: how many connections single hosts may have. They may be given by name, and are
// known by their addresses, which are added as they are found; who is not known yet is looked up again, a minute later.

import type { Host } from '../../host/host.ts'
import type { NetworkError } from '../../host/network.ts'
import { parsePairs } from './listeners.ts'

const ASK_AGAIN_MS = 60_000

export class HostCounts {
  readonly listed: string
  readonly #host: Pick<Host, 'clock' | 'network' | 'logger'>
  /** By name, and by address. */
  readonly #counts: Map<string, number>
  readonly #unknown: Set<string>
  #askedAt = 0

  /** `listed`: HOST:COUNT,… */
  constructor(listed: string, host: Pick<Host, 'clock' | 'network' | 'logger'>) {
    this.listed = listed
    this.#host = host
    this.#counts = new Map(Array.from(parsePairs(listed), ([name, count]) => [name, Number(count)]))
    this.#unknown = new Set(this.#counts.keys())
    this.#ask()
  }

  /** As far as they are known. Cheap: asked for at each connection. */
  get counts(): ReadonlyMap<string, number> {
    if (this.#unknown.size > 0 && this.#host.clock.monotonic() - this.#askedAt >= ASK_AGAIN_MS) this.#ask()
    return this.#counts
  }

  #ask(): void {
    const { clock, network, logger } = this.#host
    this.#askedAt = clock.monotonic()
    for (const name of this.#unknown) {
      const count = this.#counts.get(name)!
      network.addressesOf(name).then(
        (addresses) => {
          this.#unknown.delete(name)
          for (const address of addresses) this.#counts.set(address, count)
        },
        ({ code }: NetworkError) =>
          logger.warn('max.connections.per.ip.overrides names a host that is not known', { host: name, code }),
      )
    }
  }
}
