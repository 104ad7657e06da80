// Finds the brokers that this one cannot reach although a third node can. Replication, transaction markers and
// share state go directly from one broker to another, and would wait for as long as such a link is broken. So one of
// the two brokers declares itself unhealthy, and the controller moves its leaderships. Other requests go through a
// third node (network/peers/relay.ts). A broker that can call no third node takes the others' fetches as proof that
// they are alive.

import type { Host } from '../../../host/host.ts'
import { countNodes, nodeOf } from '../../../protocol/broker-ids.ts'
import { FAULTS, hasFault, isHealthy, recordedBits } from '../../metadata/broker-health.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { PeerRouter } from '../../network/peers/router.ts'
import type { ReplicaManager } from '../replica-manager.ts'
import type { PathChecks } from './path-checks.ts'

/** An ordinary request gets its response in fewer rounds, and needs no probe. */
const ROUNDS_BEFORE_PROBE = 2
/** Long enough for a broker to learn that the one of the rank before has become unhealthy. */
const ROUNDS_PER_RANK = 3
const ONE_LINK = FAULTS.link_broken.bit

export interface LinkWatchOptions {
  readonly metadata: { readonly image: MetadataImage }
  readonly host: Pick<Host, 'clock'>
  readonly replicas: Pick<ReplicaManager, 'partitions'>
  readonly router: PeerRouter
  readonly paths: Pick<PathChecks, 'probe' | 'reaches'>
}

/** A broker that has responded to nothing since `sinceMs`. */
interface Silence {
  readonly sinceMs: number
  /** Both count rounds and not time, so that a pause of this process does not count. */
  rounds: number
  /** The latest rounds in which that broker was healthy. An unhealthy one hands over its own leaderships. */
  healthyRounds: number
  isAlive: boolean
  isChecking: boolean
  /** When the first probe failed. */
  failedMs?: number
}

export class LinkWatch {
  readonly #options: LinkWatchOptions
  #silences = new Map<number, Silence>()
  #roundRobin = 0

  constructor(options: LinkWatchOptions) {
    this.#options = options
  }

  /** To be called once per round. Returns the brokers to which this one must give way. */
  check(limitRounds: number): number[] {
    this.#countRound()
    const broken = [...this.#silences].filter(([, one]) => one.isAlive && one.healthyRounds > 0)
    const ids = broken.map(([id]) => id)
    const dueRounds = limitRounds + ROUNDS_PER_RANK * rankOf(this.#options.router.nodeId, ids)
    return broken.some(([, { healthyRounds }]) => healthyRounds >= dueRounds) ? ids : []
  }

  /** The brokers at the other ends of broken links, whichever end gives way. */
  lostPeers(limitRounds: number): number[] {
    return [...this.#silences].filter(([, one]) => one.isAlive && one.rounds >= limitRounds).map(([id]) => id)
  }

  #countRound(): void {
    const { metadata, router } = this.#options
    const before = this.#silences
    // One broker that has lost several nodes gives way in place of all those that have lost only one.
    const lost = [...before].filter(([id, one]) => one.isAlive && isHealthy(metadata.image, id, ONE_LINK))
    const ignoredBits = countNodes(lost.map(([id]) => id)) > 1 ? ONE_LINK : 0
    this.#silences = new Map()
    for (const [id, sinceMs] of router.silentSinceMs) {
      const known = before.get(id)
      const silence =
        known?.sinceMs === sinceMs ? known : { sinceMs, rounds: 0, healthyRounds: 0, isAlive: false, isChecking: false }
      this.#silences.set(id, silence)
      silence.rounds++
      silence.healthyRounds = isHealthy(metadata.image, id, ignoredBits) ? silence.healthyRounds + 1 : 0
      if (silence.rounds >= ROUNDS_BEFORE_PROBE && !silence.isChecking) void this.#checkLink(id, silence)
    }
  }

  /** A probe that succeeds ends the silence, as any response does. */
  async #checkLink(brokerId: number, silence: Silence): Promise<void> {
    const { host, metadata, router, paths } = this.#options
    silence.isChecking = true
    if (!(await paths.probe(brokerId))) {
      // The callers would otherwise wait for their timeouts, long after the leaderships have moved.
      if (hasFault(metadata.image.brokers.get(brokerId))) router.abort(brokerId)
      silence.failedMs ??= host.clock.monotonic()
      const thirdId = silence.isAlive ? undefined : this.#nextThirdBroker(brokerId)
      if (thirdId !== undefined) silence.isAlive = (await paths.reaches(thirdId, brokerId)) === true
      else if (countNodes([...this.#silences.keys()]) > 1) {
        silence.isAlive ||= this.#hasFetchedSince(brokerId, silence.failedMs)
      }
    }
    silence.isChecking = false
  }

  #hasFetchedSince(brokerId: number, sinceMs: number): boolean {
    for (const { leader } of this.#options.replicas.partitions()) {
      if ((leader?.isr.follower(brokerId)?.lastFetchMs ?? sinceMs) > sinceMs) return true
    }
    return false
  }

  /** The candidates take turns, because some of them may be on this broker's side of the cut. */
  #nextThirdBroker(brokerId: number): number | undefined {
    const { metadata, router } = this.#options
    const ends = [nodeOf(router.nodeId), nodeOf(brokerId)]
    const candidates = [...metadata.image.brokers.values()].filter((broker) => {
      const isSilent = (this.#silences.get(broker.id)?.rounds ?? 0) > ROUNDS_BEFORE_PROBE
      return !broker.fenced && recordedBits(broker) !== undefined && !isSilent && !ends.includes(nodeOf(broker.id))
    })
    return candidates[this.#roundRobin++ % candidates.length]?.id
  }
}

/**
 * Decides which end of a link gives way first: the one that has lost several nodes, and else the one with the higher
 * id. The other end follows later, because the first may not have noticed the fault.
 */
function rankOf(brokerId: number, lostIds: readonly number[]): number {
  const isLowest = lostIds.every((id) => nodeOf(id) > nodeOf(brokerId))
  return (countNodes(lostIds) > 1 ? 0 : 2) + (isLowest ? 1 : 0)
}
