// Decides when to write a metadata snapshot: after a number of log bytes, or after an interval if something has
// changed. Source: KIP-630, KIP-876, SnapshotGenerator.
//
// Unlike in Kafka, a snapshot is also written when the log has grown much larger than the last one: each restart of a
// broker adds up to two records per partition, and the next start would read them all. And a snapshot replaces
// a stored log in which a check has found damage.

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { scrubSettings } from '../../config/scrub-settings.ts'
import { RESTORE_FEATURE } from '../../metadata/features.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { Quorum } from './quorum.ts'

const MIN_SIZE = 1024 * 1024
const MAX_RATIO = 2
/** The metadata is small, and can be repaired only while the node runs, so it is checked more often than other logs. */
const MAX_CHECK_INTERVAL_MS = 3_600_000

/** The bytes that were read at startup. */
export interface LoadedSizes {
  /** 0 if there was no snapshot. */
  readonly snapshot: number
  /** The part of the log after the snapshot. */
  readonly log: number
}

const isRestoring = ({ features }: MetadataImage): boolean => features.get(RESTORE_FEATURE.name) > 0

export class Snapshotter {
  readonly #host: Host
  readonly #quorum: Quorum
  readonly #config: BrokerConfig
  /** The size of the log at the last snapshot. */
  #logSizeAtLast: number
  #snapshotSize: number
  #lastMs: number
  #checkedAtMs: number
  /** A snapshot deletes files that a check would miss, so only one of them runs at a time. */
  #isBusy = false
  /** Kafka cannot replay a record of RESTORE_FEATURE. A snapshot with at least this end offset has to replace them. */
  #restoreEndOffset: number

  constructor(host: Host, quorum: Quorum, config: BrokerConfig, loaded: LoadedSizes, hasRestoreRecord: boolean) {
    this.#host = host
    this.#quorum = quorum
    this.#config = config
    this.#lastMs = host.clock.monotonic()
    this.#checkedAtMs = this.#lastMs
    this.#logSizeAtLast = quorum.logSize - loaded.log
    this.#snapshotSize = loaded.snapshot
    this.#restoreEndOffset = hasRestoreRecord ? (quorum.latestSnapshot?.endOffset ?? 0) + 1 : 0
  }

  /** To be called with the committed image whenever it has changed. */
  consider(image: MetadataImage): void {
    // The record that ends the restore comes after this image.
    if (isRestoring(image)) this.#restoreEndOffset = image.offset + 2
    if (this.#isBusy || image.metadataVersion === 0) return
    const intervalMs = this.#config.get('metadata.log.max.snapshot.interval.ms')
    const maxSize = Math.min(
      this.#config.get('metadata.log.max.record.bytes.between.snapshots'),
      Math.max(MIN_SIZE, MAX_RATIO * this.#snapshotSize),
    )
    const isLarge = this.#quorum.logSize - this.#logSizeAtLast >= maxSize
    const isOld = intervalMs > 0 && this.#host.clock.monotonic() - this.#lastMs >= intervalMs
    if (isLarge || isOld || this.#hasEndedRestore(image)) this.#write(image)
  }

  /** Whether a start would replay the records of a restore that has ended. */
  #hasEndedRestore(image: MetadataImage): boolean {
    return !isRestoring(image) && (this.#quorum.latestSnapshot?.endOffset ?? 0) < this.#restoreEndOffset
  }

  /** `latest` returns the image of all appended records, or null once the controller has stopped. */
  checkIfDue(latest: () => MetadataImage | null): void {
    const { periodMs } = scrubSettings(this.#config)
    const nowMs = this.#host.clock.monotonic()
    if (this.#isBusy || nowMs - this.#checkedAtMs < Math.min(periodMs / 2, MAX_CHECK_INTERVAL_MS)) return
    this.#isBusy = true
    const end = (damage: string | null): void => {
      this.#isBusy = false
      this.#checkedAtMs = this.#host.clock.monotonic()
      this.#repair(damage, latest())
    }
    this.#quorum.findDamage().then(end, (error: Error) => {
      if (latest() !== null) this.#onCheckFailed(error)
      end(null)
    })
  }

  /** This is the last moment at which the metadata is in memory, so it does not depend on the scrub's settings. */
  checkAtStop(image: MetadataImage): void {
    try {
      this.#repair(this.#quorum.findDamageNow?.() ?? null, image)
      // Kafka may open this directory next, and the stop does not wait for a snapshot in the background.
      if (!this.#quorum.isExternal && this.#hasEndedRestore(image)) this.#write(image, 'rewrite')
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#onCheckFailed(error)
    }
  }

  #onCheckFailed({ message }: Error): void {
    this.#host.logger.warn('the metadata log could not be checked', { error: message })
  }

  #repair(damage: string | null, image: MetadataImage | null): void {
    if (damage === null || image === null || image.metadataVersion === 0) return
    this.#host.logger.error('the metadata log is damaged, and is written again from memory', { damage })
    this.#write(image, 'rewrite')
  }

  #write(image: MetadataImage, method: 'writeSnapshot' | 'rewrite' = 'writeSnapshot'): void {
    const { logger, clock } = this.#host
    this.#isBusy = true
    this.#lastMs = clock.monotonic()
    this.#logSizeAtLast = this.#quorum.logSize
    this.#quorum[method](image, (error, size) => {
      this.#isBusy = false
      if (error === null) {
        this.#snapshotSize = size
        logger.info('metadata snapshot written', { endOffset: image.offset + 1, size })
      } else logger.error('metadata snapshot could not be written', { error: error.message })
    })
  }
}
