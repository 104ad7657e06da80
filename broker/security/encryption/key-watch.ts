// Finds out whether this node alone cannot get the key of a topic that it leads, in which case it must hand over.
//
// Only a fresh unwrap by another replica counts, and not a key in its memory. So a master key that fails everywhere
// moves no leadership, and the topics that are in use stay on the nodes that hold their keys.

import type { Host } from '../../../host/host.ts'
import { Task } from '../../../host/scheduling/task.ts'
import { bool, uuid, versions } from '../../../protocol/schema.ts'
import { isHealthy } from '../../metadata/broker-health.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { type PrivateCalls, privateCall } from '../../network/peers/private-calls.ts'
import type { KeyStore } from './key-store.ts'

const TryKey = privateCall('TryKey', versions(0, 0, { flexible: 0 }), { topicId: uuid() }, { isUnwrapped: bool() })

const INTERVAL_MS = 1000
const TIMEOUT_MS = 5000
const MAX_ASKED = 2

export interface KeyWatchOptions {
  readonly host: Host
  readonly nodeId: number
  readonly metadata: { readonly image: MetadataImage }
  readonly calls: PrivateCalls
  readonly store: KeyStore
}

export class KeyWatch {
  /** Why this node cannot get a key that another replica can; otherwise null. */
  problem: string | null = null
  readonly #options: KeyWatchOptions
  readonly #task: Task
  #watchedId: string | null = null

  constructor(options: KeyWatchOptions) {
    this.#options = options
    this.#task = new Task(options.host, () => this.#check(this.#watchedId!), 'watching the master key')
    options.calls.serve(TryKey, async ({ topicId }) => ({
      isUnwrapped: this.#exists(topicId) && (await this.#tryKey(topicId)) === null,
    }))
  }

  /** One topic is watched at a time. Requests for another repeat its failure. */
  onLoadFailed(topicId: string): void {
    if (this.#watchedId !== null) return
    const successors = this.#successorsFor(topicId)
    if (successors.length === 0) return
    this.#watchedId = topicId
    void this.#watch(topicId, successors)
  }

  stop(): void {
    this.#task.stop()
  }

  async #watch(topicId: string, successors: readonly number[]): Promise<void> {
    const { calls } = this.#options
    const responses = await Promise.all(successors.map((id) => calls.toBroker(id, TryKey, { topicId }, TIMEOUT_MS)))
    // This node tries after the others, because an outage for all may have ended since its failure.
    if (responses.some((response) => response?.isUnwrapped)) this.#task.wake()
    else this.#watchedId = null
  }

  async #check(topicId: string): Promise<number | null> {
    this.problem = this.#exists(topicId) ? await this.#tryKey(topicId) : null
    if (this.problem !== null) return INTERVAL_MS
    this.#watchedId = null
    return null
  }

  #exists(topicId: string): boolean {
    return this.#options.metadata.image.topics.byId(topicId) !== undefined
  }

  /** Some healthy in-sync replicas of the topic's partitions that this node leads. */
  #successorsFor(topicId: string): number[] {
    const { metadata, nodeId } = this.#options
    const { image } = metadata
    const led = image.topics.byId(topicId)?.partitions.filter(({ leader }) => leader === nodeId) ?? []
    const ids = new Set(led.flatMap(({ isr }) => isr))
    return [...ids].filter((id) => id !== nodeId && isHealthy(image, id)).slice(0, MAX_ASKED)
  }

  /** Resolves to the problem, or to null if all versions of the key are unwrapped. */
  async #tryKey(topicId: string): Promise<string | null> {
    const { store } = this.#options
    try {
      for (const key of (await store.obtain(topicId)).versions) await store.unwrap(topicId, key)
      return null
    } catch (error) {
      return error instanceof Error ? error.message : String(error)
    }
  }
}
