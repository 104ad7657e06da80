// Where tiered storage takes part in a change of leader. broker/tiering/ implements it.

import type { Logger } from '../../host/host.ts'
import type { MetadataImage, PartitionImage } from '../metadata/image.ts'
import { downloadOf } from '../metadata/restore-progress.ts'
import type { Partition } from './partition.ts'

export interface TierGate {
  /** Whether an elected replica may lead now. If not, ReplicaManager.retakeRole follows when it may. */
  admits(partition: Partition, state: PartitionImage): boolean
  onReconfigured(partition: Partition): void
  /** The replica is not the leader, or is closed. */
  forget(partition: Partition): void
}

/** For a broker without tiered storage. As a leader it would hide the records in the bucket from consumers. */
export function withoutTiering(logger: Logger, metadata: { readonly image: MetadataImage }): TierGate {
  return {
    admits({ log, topic, index }) {
      if (!log.config.isTiered && downloadOf(metadata.image.configs, topic, index) === undefined) return true
      const message = 'a tiered partition cannot be led here: set remote.log.storage.system.enable on this broker'
      logger.error(message, { partition: `${topic}-${index}` })
      return false
    },
    onReconfigured() {},
    forget() {},
  }
}
