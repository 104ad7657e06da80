// Finds out whether other brokers can reach this one while it leads nothing, and so nobody fetches from it: after it
// has handed over its partitions, and after it was fenced. It asks them to connect and to read a large response.

import { PeerError } from '../../../client/connection/peer-error.ts'
import { bool, bytes, int32, versions } from '../../../protocol/schema.ts'
import { isHealthy, recordedBits } from '../../metadata/broker-health.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { directCall, type PrivateCalls } from '../../network/peers/private-calls.ts'
import type { PeerRouter } from '../../network/peers/router.ts'

const CheckPath = directCall('CheckPath', versions(0, 0, { flexible: 0 }), { toId: int32() }, { isOpen: bool() })
const ReadPadding = directCall('ReadPadding', versions(0, 0, { flexible: 0 }), {}, { padding: bytes() })

/** More than a jumbo frame, because a path with a wrong MTU still carries small packets. */
const PADDING_SIZE = 16 * 1024
const TIMEOUT_MS = 1500
const NO_TOPICS = { topics: [], allowAutoTopicCreation: false }

export interface PathChecksOptions {
  readonly metadata: { readonly image: MetadataImage }
  readonly router: PeerRouter
  readonly calls: PrivateCalls
  /** The factor for timeouts on starved CPUs. */
  readonly slowdown: () => number
}

export class PathChecks {
  /** The followers that have not passed a check since they stalled. */
  readonly cutOff = new Set<number>()
  readonly #options: PathChecksOptions
  readonly #inFlight = new Set<number>()

  constructor(options: PathChecksOptions) {
    this.#options = options
    const { calls } = options
    calls.serve(ReadPadding, () => ({ padding: new Uint8Array(PADDING_SIZE) }))
    calls.serve(CheckPath, async ({ toId }) => ({
      isOpen: (await this.#connects(toId)) && (await calls.toBroker(toId, ReadPadding, {}, this.#timeoutMs)) !== null,
    }))
  }

  /** Starts a check for each follower that has none in flight. A follower that is down says nothing of this broker. */
  checkAll(): void {
    const { metadata } = this.#options
    for (const id of this.cutOff) {
      if (metadata.image.brokers.get(id)?.fenced !== false) this.cutOff.delete(id)
      else if (!this.#inFlight.has(id)) void this.#check(id)
    }
  }

  /** This broker may have been fenced because nobody could reach it, which would stall whatever it leads next. */
  async checkAfterUnfencing(): Promise<void> {
    const { metadata, router } = this.#options
    const { image } = metadata
    const asked = [...image.brokers.values()]
      .filter((broker) => broker.id !== router.nodeId && isHealthy(image, broker.id) && recordedBits(broker) === 0)
      .slice(0, 2)
    if (asked.length < 2) return
    const results = await Promise.all(asked.map(({ id }) => this.reaches(id, router.nodeId)))
    if (results.every((isOpen) => isOpen === false)) for (const { id } of asked) this.cutOff.add(id)
  }

  probe(brokerId: number): Promise<boolean> {
    return probe(this.#options.router, brokerId, this.#timeoutMs)
  }

  /** Whether one broker can connect to another. Undefined: the first has not responded. */
  async reaches(fromId: number, toId: number): Promise<boolean | undefined> {
    return (await this.#options.calls.toBroker(fromId, CheckPath, { toId }, 3 * this.#timeoutMs))?.isOpen
  }

  get #timeoutMs(): number {
    return Math.round(TIMEOUT_MS * this.#options.slowdown())
  }

  async #check(brokerId: number): Promise<void> {
    const { metadata, router } = this.#options
    const { brokers } = metadata.image
    // Nobody calls a fenced broker, and Kafka cannot be asked to. One direction has to do then.
    const canCallBack = recordedBits(brokers.get(brokerId)) !== undefined && !brokers.get(router.nodeId)?.fenced
    this.#inFlight.add(brokerId)
    const isOpen = await (canCallBack ? this.reaches(brokerId, router.nodeId) : this.#connects(brokerId))
    this.#inFlight.delete(brokerId)
    if (isOpen) this.cutOff.delete(brokerId)
  }

  /** Uses a new connection, because a firewall or a lack of file descriptors may spare the open ones. */
  async #connects(brokerId: number): Promise<boolean> {
    const { router } = this.#options
    const client = router.newClient(brokerId, `broker-${router.nodeId}`)
    if (client === undefined) return false
    try {
      await client.send('Metadata', NO_TOPICS, { timeoutMs: this.#timeoutMs })
      return true
    } catch (error) {
      if (error instanceof PeerError) return false
      throw error
    } finally {
      client.close()
    }
  }
}

/** Whether a broker responds to this one. The request is one that Kafka serves too. */
export async function probe(router: PeerRouter, brokerId: number, timeoutMs: number): Promise<boolean> {
  return await router.toBroker(brokerId, {
    api: 'Metadata',
    lane: 'probe',
    timeoutMs,
    local: () => true,
    request: () => NO_TOPICS,
    result: () => true,
    unavailable: () => false,
  })
}
