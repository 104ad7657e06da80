// Decides when to write a metadata snapshot: after a number of log bytes, or after an interval if something has
// changed. Source: KIP-630, KIP-876, SnapshotGenerator.
//
// Unlike in Kafka, a snapshot is also written when the log has grown much larger than the last one: each restart of a
// broker adds up to two records per partition, and the next start would read them all.

import type { Host } from '../../host/host.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { MetadataImage } from '../metadata/image.ts'
import type { Quorum } from './quorum.ts'

const MIN_SIZE = 1024 * 1024
const MAX_RATIO = 2

/** The bytes that were read at startup. */
export interface LoadedSizes {
  /** 0 if there was no snapshot. */
  readonly snapshot: number
  /** The part of the log after the snapshot. */
  readonly log: number
}

export class Snapshotter {
  readonly #host: Host
  readonly #quorum: Quorum
  readonly #config: BrokerConfig
  /** The size of the log at the last snapshot. */
  #logSizeAtLast: number
  #snapshotSize: number
  #lastMs: number
  #isWriting = false

  constructor(host: Host, quorum: Quorum, config: BrokerConfig, loaded: LoadedSizes) {
    this.#host = host
    this.#quorum = quorum
    this.#config = config
    this.#lastMs = host.clock.monotonic()
    this.#logSizeAtLast = quorum.logSize - loaded.log
    this.#snapshotSize = loaded.snapshot
  }

  /** To be called with the committed image whenever it has changed. */
  consider(image: MetadataImage): void {
    if (this.#isWriting || image.metadataVersion === 0) return
    const intervalMs = this.#config.get('metadata.log.max.snapshot.interval.ms')
    const maxSize = Math.min(
      this.#config.get('metadata.log.max.record.bytes.between.snapshots'),
      Math.max(MIN_SIZE, MAX_RATIO * this.#snapshotSize),
    )
    const isLarge = this.#quorum.logSize - this.#logSizeAtLast >= maxSize
    if (isLarge || (intervalMs > 0 && this.#host.clock.monotonic() - this.#lastMs >= intervalMs)) this.#write(image)
  }

  #write(image: MetadataImage): void {
    const { logger, clock } = this.#host
    this.#isWriting = true
    this.#lastMs = clock.monotonic()
    this.#logSizeAtLast = this.#quorum.logSize
    this.#quorum.writeSnapshot(image, (error, size) => {
      this.#isWriting = false
      if (error === null) {
        this.#snapshotSize = size
        logger.info('metadata snapshot written', { endOffset: image.offset + 1, size })
      } else logger.error('metadata snapshot could not be written', { error: error.message })
    })
  }
}
