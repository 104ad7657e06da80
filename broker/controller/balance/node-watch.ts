// How long each node has been down or fit for new replicas, and each log directory offline. The times are this
// controller's own, on its monotonic clock, so a new controller waits the whole delay again and a wrong wall clock has
// no effect.

import { countNodes } from '../../../protocol/broker-ids.ts'
import type { MetadataImage, TopicImage } from '../../metadata/image.ts'
import { underReplicatedPartitions } from '../../metadata/partition-search.ts'
import { eligibleBrokers, failedDirectoryOf } from './assignments.ts'

/** Since when each member of a set has been in it without a break. */
class Membership<Id extends number | string = number> {
  readonly #sinceMs = new Map<Id, number>()

  update(ids: readonly Id[], nowMs: number): void {
    for (const id of this.#sinceMs.keys()) if (!ids.includes(id)) this.#sinceMs.delete(id)
    for (const id of ids) if (!this.#sinceMs.has(id)) this.#sinceMs.set(id, nowMs)
  }

  since(latestMs: number): Id[] {
    return [...this.#sinceMs]
      .flatMap(([id, sinceMs]) => (sinceMs <= latestMs ? [id] : []))
      .sort((a, b) => (a < b ? -1 : 1))
  }
}

export class NodeWatch {
  /** More nodes with replicas are down than nodes are up. The fault may then lie with the controller's own network. */
  isMostlyDown = false
  readonly #down = new Membership()
  readonly #fit = new Membership()
  readonly #unfit = new Membership()
  readonly #failedDirectories = new Membership<string>()
  readonly #shunnedUntilMs = new Map<number, number>()
  readonly #holdersOf = new WeakMap<TopicImage, readonly number[]>()
  #topics: MetadataImage['topics'] | null = null
  #brokers: MetadataImage['brokers'] | null = null
  #holders: readonly number[] = []
  #nowMs = 0

  observe(image: MetadataImage, nowMs: number): void {
    this.#nowMs = nowMs
    if (image.topics !== this.#topics || image.brokers !== this.#brokers) this.#observeReplicas(image)
    const down = this.#holders.filter((id) => image.brokers.get(id)?.fenced ?? true)
    const up = [...image.brokers.values()].flatMap(({ id, fenced }) => (fenced ? [] : id))
    this.isMostlyDown = countNodes(down) > countNodes(up)
    // After a wide outage the nodes return one by one, and the last of them gets the whole delay too.
    this.#down.update(this.isMostlyDown ? [] : down, nowMs)
    for (const [id, untilMs] of this.#shunnedUntilMs) if (untilMs <= nowMs) this.#shunnedUntilMs.delete(id)
    const fit = eligibleBrokers(image).filter((id) => !this.#shunnedUntilMs.has(id))
    this.#fit.update(fit, nowMs)
    this.#unfit.update(
      this.#holders.filter((id) => !fit.includes(id)),
      nowMs,
    )
  }

  #observeReplicas(image: MetadataImage): void {
    const holders = new Set<number>()
    const failed = new Set<string>()
    for (const topic of image.topics.values()) {
      const ofTopic = this.#holdersOf.get(topic) ?? [...new Set(topic.partitions.flatMap(({ replicas }) => replicas))]
      this.#holdersOf.set(topic, ofTopic)
      for (const id of ofTopic) holders.add(id)
    }
    for (const { partition } of underReplicatedPartitions(image)) {
      for (const id of partition.replicas) {
        const directory = partition.isr.includes(id) ? null : failedDirectoryOf(image, partition, id)
        if (directory !== null) failed.add(directory)
      }
    }
    this.#topics = image.topics
    this.#brokers = image.brokers
    this.#holders = [...holders]
    this.#failedDirectories.update([...failed], this.#nowMs)
  }

  /** The node counts as unfit for this long. A full disk has space again once a failed copy is deleted. */
  shun(brokerId: number, forMs: number): void {
    if (!this.#shunnedUntilMs.has(brokerId)) this.#shunnedUntilMs.set(brokerId, this.#nowMs + forMs)
  }

  /** The nodes that hold replicas and have been fenced or unregistered for at least this long. */
  downFor(ms: number): number[] {
    return this.#down.since(this.#nowMs - ms)
  }

  /** The log directories that hold replicas and have been offline for at least this long. */
  failedFor(ms: number): string[] {
    return this.#failedDirectories.since(this.#nowMs - ms)
  }

  fitFor(ms: number): number[] {
    return this.#fit.since(this.#nowMs - ms)
  }

  unfitFor(ms: number): number[] {
    return this.#unfit.since(this.#nowMs - ms)
  }
}
