// Keeps a slow name server from stopping connections. While the first name server is down, the C library takes 5 s for
// each lookup, which is longer than most requests between nodes may take.
//
// Every connection still looks its name up, because the addresses of containers change. Only if that is slow, or no
// name server responds, does it try the addresses that the name had last.

import dns, { type LookupAddress } from 'node:dns'
import { isIP, type LookupFunction } from 'node:net'
import type { Host } from '../host.ts'
import { type Connection, canonicalAddress } from '../network.ts'
import { within } from '../scheduling/sleep.ts'
import { networkError } from './socket-facts.ts'
import { realClock, realTimers } from './time.ts'

/** A lookup that has taken this long is slow. */
const SLOW_MS = 250
/** The age up to which addresses are used without a later check. It covers a job that retries each minute. */
const RECENT_MS = 120_000
/** Beyond this, the name that was resolved longest ago is forgotten. */
export const MAX_NAMES = 4096
/** The name does not exist. Any other error says nothing about its addresses. */
const NO_SUCH_NAME = 'ENOTFOUND'

type Addresses = readonly LookupAddress[]

interface Lookup {
  /** Rejects with NetworkError. */
  readonly result: Promise<Addresses>
  /** False if the lookup is slow or no name server responds. */
  readonly isPrompt: Promise<boolean>
}

export class NameCache {
  readonly #host: Pick<Host, 'clock' | 'timers'>
  readonly #resolve: (name: string) => Promise<Addresses>
  /** Oldest first. */
  readonly #last = new Map<string, { readonly addresses: Addresses; readonly atMs: number }>()
  /**
   * A lookup holds a thread of the pool and cannot be cancelled, so all callers share one for each name. libuv gives
   * lookups at most half of the threads, which leaves the others to the disk.
   */
  readonly #inFlight = new Map<string, Lookup>()

  constructor(host: Pick<Host, 'clock' | 'timers'>, resolve: (name: string) => Promise<Addresses>) {
    this.#host = host
    this.#resolve = resolve
  }

  /**
   * Connects with `open`, which passes its argument to node:net. The last addresses may be of any age and may now be
   * another machine's. A failure there is therefore never reported, since a refusal counts as proof that a node is
   * dead, and a connection there is reset if the lookup contradicts it. Rejects with NetworkError.
   */
  async connect(name: string, open: (lookup?: LookupFunction) => Promise<Connection>): Promise<Connection> {
    if (name === '' || isIP(name) !== 0) return await open()
    const openAt = (addresses: Addresses) => open(asLookupOption(async () => addresses))
    const last = this.#last.get(name)?.addresses
    const { result, isPrompt } = this.#lookUp(name)
    if (last === undefined || (await isPrompt)) return await openAt(await result)

    const current = result.catch(({ code }) => (code === NO_SUCH_NAME ? [] : last))
    const early = openAt(last).catch(() => null)
    // An address that nobody has any more can leave the attempt without a response for minutes.
    const unlessMoved = current.then((addresses) => (last.some((one) => has(addresses, one.address)) ? early : null))
    const used = await Promise.race([early, unlessMoved])
    void Promise.all([early, current]).then(([connection, addresses]) => {
      if (used === null || !has(addresses, used.remote.host)) connection?.reset()
    })
    return used ?? (await openAt(await result))
  }

  /** For a caller that cannot undo its use of an address, and so gets only recent ones. Rejects with NetworkError. */
  async addressesOf(name: string): Promise<Addresses> {
    const last = this.#last.get(name)
    const { result, isPrompt } = this.#lookUp(name)
    if (last === undefined || this.#host.clock.monotonic() - last.atMs > RECENT_MS) return await result
    return (await isPrompt) ? await result : last.addresses
  }

  #lookUp(name: string): Lookup {
    const shared = this.#inFlight.get(name)
    if (shared !== undefined) return shared
    const result = this.#refresh(name).finally(() => this.#inFlight.delete(name))
    const isDefinite = result.then(
      () => true,
      ({ code }) => code === NO_SUCH_NAME,
    )
    const lookup = { result, isPrompt: within(this.#host.timers, SLOW_MS, isDefinite, false) }
    this.#inFlight.set(name, lookup)
    return lookup
  }

  async #refresh(name: string): Promise<Addresses> {
    try {
      const addresses = await this.#resolve(name)
      this.#last.delete(name)
      this.#last.set(name, { addresses, atMs: this.#host.clock.monotonic() })
      if (this.#last.size > MAX_NAMES) this.#last.delete(this.#last.keys().next().value!)
      return addresses
    } catch (cause) {
      const error = networkError(cause)
      if (error.code === NO_SUCH_NAME) this.#last.delete(name)
      throw error
    }
  }
}

function has(addresses: Addresses, wanted: string): boolean {
  // A socket reports the zone of a link-local address, and a lookup does not.
  const bare = (address: string) => canonicalAddress(address).split('%')[0]
  return addresses.some(({ address }) => bare(address) === bare(wanted))
}

/** Makes the `lookup` option of node:net and node:http. */
export function asLookupOption(addressesOf: (name: string) => Promise<Addresses>): LookupFunction {
  return (name, { all }, done) =>
    void addressesOf(name).then(
      (addresses) => (all ? done(null, [...addresses]) : done(null, addresses[0]!.address, addresses[0]!.family)),
      (error) => done(error, []),
    )
}

const cacheOf = (options: dns.LookupOptions) =>
  new NameCache({ clock: realClock, timers: realTimers }, (name) =>
    dns.promises.lookup(name, { ...options, all: true }),
  )

/** The names that this process connects to. The hints are those that node:net uses. */
export const remoteNames = cacheOf({ hints: process.platform === 'win32' ? 0 : dns.ADDRCONFIG })
/** The names that this process listens at. */
export const localNames = cacheOf({ order: 'ipv4first' })
