// The cipher of one partition of an encrypted topic: its keys, and the rule that every replica must be a Milena. Apache
// Kafka could copy sealed batches, but as a leader it would store new records in the clear.

import { verifyCrc, viewOf } from '../../../protocol/records/batch.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import { KeyUnavailable, type LogCipher } from '../../../storage/log-cipher.ts'
import { isMilena } from '../../metadata/features.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { BatchSealer, type Nonces } from './batch-sealer.ts'
import type { KeyRing } from './key-ring.ts'

export interface PartitionCipherOptions {
  readonly metadata: { readonly image: MetadataImage }
  readonly nonces: Nonces
  readonly onFailure: (topicId: string, problem: string) => void
}

export class PartitionCipher implements LogCipher {
  readonly #options: PartitionCipherOptions
  readonly #ring: KeyRing
  readonly #topicId: string
  readonly #index: number
  readonly #sealer: BatchSealer
  /** The replicas that are not Milena brokers, as of `#image`. */
  #foreignReplicas: readonly number[] = []
  #image: MetadataImage | null = null

  constructor(options: PartitionCipherOptions, ring: KeyRing, topicId: string, index: number) {
    this.#options = options
    this.#ring = ring
    this.#topicId = topicId
    this.#index = index
    this.#sealer = new BatchSealer(ring, options.nonces, topicId, index)
  }

  get appendProblem(): string | null {
    const [foreign] = this.#findForeignReplicas()
    if (foreign !== undefined) return this.#reported(`its replica on broker ${foreign} is not a Milena; reassign it`)
    return this.#ring.hasKey ? null : this.#ring.problem
  }

  get copyProblem(): string | null {
    const foreign = this.#findForeignReplicas()
    if (foreign.length === 0) return null
    const leader = this.#options.metadata.image.topics.byId(this.#topicId)?.partitions[this.#index]?.leader ?? -1
    return foreign.includes(leader) ? this.#reported(`its leader, broker ${leader}, is not a Milena`) : null
  }

  get isLoading(): boolean {
    return this.#ring.isWorthWaiting
  }

  loadKeys(): Promise<void> {
    return this.#ring.load()
  }

  seal(clear: Uint8Array, target: Uint8Array): void {
    this.#sealer.seal(clear, target)
  }

  open(sealed: Uint8Array, target: Uint8Array): void {
    try {
      this.#sealer.open(sealed, target)
    } catch (error) {
      // A key that is not loaded is reported by the load, if that fails. A damaged batch may name any key.
      const isLasting = error instanceof KeyUnavailable && this.#ring.hasKey && verifyCrc(sealed, viewOf(sealed), 0)
      if (error instanceof CorruptBatch || isLasting) this.#reported(error.message)
      throw error
    }
  }

  #findForeignReplicas(): readonly number[] {
    const { image } = this.#options.metadata
    if (image === this.#image) return this.#foreignReplicas
    this.#image = image
    this.#foreignReplicas = (image.topics.byId(this.#topicId)?.partitions[this.#index]?.replicas ?? []).filter(
      (id) => image.brokers.has(id) && !isMilena(image.brokers.get(id)!),
    )
    return this.#foreignReplicas
  }

  #reported(problem: string): string {
    this.#options.onFailure(this.#topicId, `partition ${this.#index}: ${problem}`)
    return problem
  }
}
