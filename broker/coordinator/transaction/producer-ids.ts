// Hands out producer ids from blocks that the controller allocates, so that ids are unique across brokers and restarts
// (KIP-730; Kafka: RPCProducerIdManager). A restart discards the rest of the block.

import type { ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { NotCommitted } from '../../metadata/controller-channel.ts'

export type AllocateBlock = () => Promise<ResponseInputOf<'AllocateProducerIds'>>

export class ProducerIds {
  readonly #allocate: AllocateBlock
  #next = 0n
  #end = 0n
  #allocating: Promise<number> | null = null

  constructor(allocate: AllocateBlock) {
    this.#allocate = allocate
  }

  /** The next id, or the controller's error code. */
  async next(): Promise<bigint | number> {
    for (;;) {
      const id = this.take()
      if (id !== undefined) return id
      const errorCode = await this.replenish()
      if (errorCode !== ErrorCode.NONE) return errorCode
    }
  }

  /** The next id; undefined if the block is used up and `replenish` is needed. */
  take(): bigint | undefined {
    return this.#next === this.#end ? undefined : this.#next++
  }

  discardBelow(firstId: bigint): void {
    if (this.#next < firstId) this.#next = this.#end
  }

  /** Allocates a block unless ids are left. Resolves to an error code. */
  replenish(): Promise<number> {
    if (this.#next !== this.#end) return Promise.resolve(ErrorCode.NONE)
    // Many producers may ask at once: one allocation serves all of them.
    this.#allocating ??= this.#allocateBlock().finally(() => {
      this.#allocating = null
    })
    return this.#allocating
  }

  async #allocateBlock(): Promise<number> {
    try {
      const { errorCode, producerIdStart = 0n, producerIdLen } = await this.#allocate()
      if (errorCode !== ErrorCode.NONE) return errorCode
      this.#next = producerIdStart
      this.#end = producerIdStart + BigInt(producerIdLen)
      return ErrorCode.NONE
    } catch (error) {
      if (error instanceof NotCommitted) return ErrorCode.NOT_CONTROLLER
      throw error
    }
  }
}
