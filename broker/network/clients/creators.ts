// Counts who has lately created how much of one kind of state, such as producer ids, so that a problem can name the
// client. Clients are counted by user and address, since many draw a new client id at each start.

import type { Clock } from '../../../host/host.ts'
import { type ClientIdentity, truncated } from './client.ts'

/** A further client replaces the one with the lowest count. */
const MAX_CREATORS = 100
/** Counts are halved at this interval, so that a client that has stopped leaves the list. */
const HALF_LIFE_MS = 600_000

/** As a request's context has it. */
export interface CreatingClient {
  readonly clientId: string | null
  readonly principal: string
  readonly clientHost: string
  readonly listener: string
}

interface Creator {
  /** The one whose client id has a majority, if there is one (the Boyer-Moore vote). */
  client: ClientIdentity
  votes: number
  count: number
}

const addressOf = (clientHost: string): string => clientHost.replace(/^\//, '')

export class Creators {
  readonly #clock: Clock
  readonly #creators = new Map<string, Creator>()
  #halvedAtMs: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#halvedAtMs = clock.monotonic()
  }

  add({ clientId, principal, clientHost, listener }: CreatingClient, amount = 1): void {
    this.#age()
    const creators = this.#creators
    const client = {
      clientId: clientId && truncated(clientId),
      softwareName: null,
      softwareVersion: null,
      user: truncated(principal),
      address: addressOf(clientHost),
      listener,
    }
    const key = `${client.address} ${client.user}`
    if (!creators.has(key) && creators.size >= MAX_CREATORS) {
      creators.delete([...creators].reduce((least, one) => (one[1].count < least[1].count ? one : least))[0])
    }
    const creator = creators.getOrInsertComputed(key, () => ({ client, votes: 0, count: 0 }))
    creator.votes += creator.client.clientId === client.clientId ? amount : -amount
    if (creator.votes < 0) Object.assign(creator, { client, votes: -creator.votes })
    creator.count += amount
  }

  isLeading({ principal, clientHost }: CreatingClient): boolean {
    const [user, address] = [truncated(principal), addressOf(clientHost)]
    return this.leading().some((client) => client.address === address && client.user === user)
  }

  /** Those that have created at least a tenth as much as the first, in descending order. */
  leading(): ClientIdentity[] {
    this.#age()
    const all = [...this.#creators.values()].sort((a, b) => b.count - a.count)
    return all.filter(({ count }) => count * 10 >= all[0]!.count).map(({ client }) => client)
  }

  #age(): void {
    const halvings = Math.floor((this.#clock.monotonic() - this.#halvedAtMs) / HALF_LIFE_MS)
    if (halvings === 0) return
    this.#halvedAtMs += halvings * HALF_LIFE_MS
    for (const [key, creator] of this.#creators) {
      creator.count = Math.floor(creator.count / 2 ** halvings)
      creator.votes = Math.min(creator.votes, creator.count)
      if (creator.count === 0) this.#creators.delete(key)
    }
  }
}
