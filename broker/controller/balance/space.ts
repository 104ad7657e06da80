// Whether a node has the disk space for one more replica. The controller asks the brokers only while it has moves to
// plan or to start. A broker that has never responded, such as Kafka, counts as having space.

import { partitionKey, type TopicPartition } from '../../../client/partitions.ts'
import type { Host } from '../../../host/host.ts'
import { nodeOf } from '../../../protocol/broker-ids.ts'
import { hasInlet, inletName } from '../../metadata/derived-topics.ts'
import { isMilena } from '../../metadata/features.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import { partitionsOf } from '../partitions/partition-change.ts'
import { DescribeSpace } from './space-report.ts'

const VALID_MS = 10_000
const TIMEOUT_MS = 2000

interface Report {
  /** The metadata when the broker was asked. */
  readonly image: MetadataImage
  readonly usableSize: number
  /** By `partitionKey`. */
  readonly sizes: ReadonlyMap<string, number>
}

/** Null until the node can call other brokers. */
export type Peers = () => PrivateCalls | null

export class SpacePoll {
  readonly #host: Host
  readonly #peers: Peers
  /** By broker id. */
  readonly #reports = new Map<number, Report>()
  /** The brokers at the last poll. One that has joined since must be asked too. */
  #brokers: MetadataImage['brokers'] | null = null
  #validUntilMs = 0
  #isAsking = false
  #hasRefused = false

  constructor(host: Host, peers: Peers) {
    this.#host = host
    this.#peers = peers
  }

  /** Returns true once if a replica did not fit by figures that are now outdated, so that it is planned again. */
  takeRetry(): boolean {
    const isDue = this.#hasRefused && this.#host.clock.monotonic() >= this.#validUntilMs
    if (isDue) this.#hasRefused = false
    return isDue
  }

  /** Null while the brokers are being asked. */
  budget(image: MetadataImage): SpaceBudget | null {
    const hasJoined = [...image.brokers.values()].some(
      ({ id, fenced }) => !fenced && this.#brokers?.get(id)?.fenced !== false,
    )
    if (hasJoined || this.#host.clock.monotonic() >= this.#validUntilMs) {
      if (!this.#isAsking) void this.#askAll(image)
      return null
    }
    return new SpaceBudget(image, new Map(this.#reports), () => {
      this.#hasRefused = true
    })
  }

  async #askAll(image: MetadataImage): Promise<void> {
    this.#isAsking = true
    const ids = [...image.brokers.values()].flatMap((broker) => (broker.fenced || !isMilena(broker) ? [] : broker.id))
    for (const id of this.#reports.keys()) if (!ids.includes(id)) this.#reports.delete(id)
    await Promise.all(ids.map((id) => this.#ask(id, image)))
    this.#brokers = image.brokers
    this.#validUntilMs = this.#host.clock.monotonic() + VALID_MS
    this.#isAsking = false
  }

  async #ask(brokerId: number, image: MetadataImage): Promise<void> {
    try {
      const response = await this.#peers()?.toBroker(brokerId, DescribeSpace, {}, TIMEOUT_MS)
      if (!response) return
      const sizes = new Map(response.logs.map((log) => [partitionKey(log), log.size]))
      this.#reports.set(brokerId, { image, usableSize: response.usableSize, sizes })
    } catch (error) {
      // The call to this node's own broker is a function call, and throws if its disk fails.
      this.#host.logger.warn('the sizes of the replicas cannot be read', { brokerId, error })
    }
  }
}

/** The space that is left once all replicas that are being copied are complete. The cores of a node share its disks. */
export class SpaceBudget {
  readonly #image: MetadataImage
  readonly #reports: ReadonlyMap<number, Report>
  readonly #onRefused: () => void
  /** By node id. */
  readonly #reservedSizes = new Map<number, number>()

  constructor(image: MetadataImage, reports: ReadonlyMap<number, Report>, onRefused: () => void) {
    this.#image = image
    this.#reports = reports
    this.#onRefused = onRefused
    for (const { topic, index, partition } of partitionsOf(image)) {
      for (const id of partition.replicas) {
        const report = reports.get(id)
        if (report === undefined || report.image.topics.partition(topic.name, index)?.isr.includes(id)) continue
        // A copy in a staged folder has size 0 and is counted twice until it is complete, which only delays others.
        const one = { topic: topic.name, partition: index }
        this.#reserve(id, this.#logSize(one) - (report.sizes.get(partitionKey(one)) ?? 0))
      }
    }
  }

  fits(one: TopicPartition, brokerId: number): boolean {
    const usableSize = this.#reports.get(brokerId)?.usableSize ?? Number.POSITIVE_INFINITY
    const leftSize = usableSize - (this.#reservedSizes.get(nodeOf(brokerId)) ?? 0)
    if (this.#holds(one, brokerId) || this.#sizeWithInlet(one) <= leftSize) return true
    this.#onRefused()
    return false
  }

  take(one: TopicPartition, brokerId: number): void {
    if (!this.#holds(one, brokerId)) this.#reserve(brokerId, this.#sizeWithInlet(one))
  }

  #reserve(brokerId: number, size: number): void {
    this.#reservedSizes.set(nodeOf(brokerId), (this.#reservedSizes.get(nodeOf(brokerId)) ?? 0) + size)
  }

  #holds({ topic, partition }: TopicPartition, brokerId: number): boolean {
    return this.#image.topics.partition(topic, partition)?.replicas.includes(brokerId) ?? false
  }

  #sizeWithInlet(one: TopicPartition): number {
    const inlet = { topic: inletName(one.topic), partition: one.partition }
    return this.#logSize(one) + (hasInlet(this.#image.configs, one.topic) ? this.#logSize(inlet) : 0)
  }

  /** The size of the largest replica. */
  #logSize(one: TopicPartition): number {
    const replicas = this.#image.topics.partition(one.topic, one.partition)?.replicas ?? []
    return Math.max(0, ...replicas.map((id) => this.#reports.get(id)?.sizes.get(partitionKey(one)) ?? 0))
  }
}
