// What the share coordinator learns about the log that a delivery state refers to. The state is durable on its own, so
// it can outlive the end of that log, and later records then get offsets that it calls acknowledged.
//
//   log     ├── epoch 3 ──────┼── epoch 4 ──────▶
//   state   ├── written in epoch 3 ─────┤           the part beyond the start of epoch 4 is discarded

import { fetchEpochEnd } from '../../replication/offsets/epoch-end.ts'
import type { CoordinatorDependencies } from '../runtime/dependencies.ts'
import type { ShareKey } from './share-machine.ts'
import { UNKNOWN_EPOCH } from './share-state.ts'

const CATCH_UP_MS = 1000

/** The offsets of a state of `fromEpoch` are valid in `toEpoch` as far as they are below `endOffset`. */
export interface EpochChange {
  readonly fromEpoch: number
  readonly toEpoch: number
  readonly endOffset: number
}

export class PartitionEpochs {
  readonly #dependencies: CoordinatorDependencies

  constructor(dependencies: CoordinatorDependencies) {
    this.#dependencies = dependencies
  }

  /** The partition's leader epoch in this node's metadata; UNKNOWN_EPOCH while it has no leader. */
  known({ topicId, partition }: ShareKey): number {
    const state = this.#dependencies.metadata.image.topics.byId(topicId)?.partitions[partition]
    return state === undefined || state.leader < 0 ? UNKNOWN_EPOCH : state.leaderEpoch
  }

  /** As the controller knows it. An outdated epoch would discard offsets that are valid, so none is better. */
  async current(key: ShareKey): Promise<number> {
    return (await this.#dependencies.metadata.catchUp(CATCH_UP_MS)) ? this.known(key) : UNKNOWN_EPOCH
  }

  /** The change to `leaderEpoch`, or to a later epoch if there is one. null if the leader cannot be asked now. */
  async change(key: ShareKey, fromEpoch: number, leaderEpoch: number): Promise<EpochChange | null> {
    const { metadata } = this.#dependencies
    if (this.known(key) < leaderEpoch && !(await metadata.catchUp(CATCH_UP_MS))) return null
    const topic = metadata.image.topics.byId(key.topicId)
    const partition = topic?.partitions[key.partition]
    if (topic === undefined || partition === undefined) return null
    const endOffset = await fetchEpochEnd(this.#dependencies, topic, key.partition, fromEpoch)
    return endOffset === null ? null : { fromEpoch, toEpoch: Math.max(leaderEpoch, partition.leaderEpoch), endOffset }
  }
}
