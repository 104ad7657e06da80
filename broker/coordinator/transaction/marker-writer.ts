// Writes transaction markers to the partitions that this broker leads: control batches in the logs of topics, and in
// `__consumer_offsets`, where they decide about the offsets that a transaction has committed. Sent by coordinators
// (marker-sender.ts), and by tools that end what hangs (WriteTxnMarkers, KIP-664).
//
// From transaction version 2 on a marker's epoch is later than that of the records it decides about: one of the same
// epoch is late, and ends nothing, unless it is only repeated, after everything of its epoch has ended (KAFKA-19999).

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { buildEndTransactionBatch } from '../../../protocol/records/control.ts'
import { isMirrored } from '../../../storage/log/mirrored-log.ts'
import type { Partition } from '../../replication/partition.ts'
import { EPOCH_BUMP_VERSION } from './transaction.ts'
import type { Marker } from './transaction-machine.ts'
import { verifyMarkerCommitted } from './transaction-rules.ts'

export interface MarkerWriterOptions {
  readonly host: Host
  readonly partition: (topic: string, index: number) => Partition | undefined
  /** The topic whose partitions group coordinators write to themselves. */
  readonly groupTopic: string
  /** Appends synchronously; resolves when the marker is committed or rejected. */
  readonly endGroupTransaction: (index: number, marker: Marker) => Promise<number>
  /** Resolves to whether this broker has applied all metadata that was committed at the call. */
  readonly catchUp: () => Promise<boolean>
}

export class MarkerWriter {
  readonly #options: MarkerWriterOptions

  constructor(options: MarkerWriterOptions) {
    this.#options = options
  }

  /** Appends synchronously; resolves to an error code when the marker is committed or rejected. */
  write(marker: Marker, topic: string, index: number): Promise<number> {
    const { partition: find, groupTopic, endGroupTransaction } = this.#options
    const partition = find(topic, index)
    if (partition === undefined) return Promise.resolve(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    const errorCode = partition.isLeader ? epochError(partition, marker) : ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (errorCode !== ErrorCode.NONE) return Promise.resolve(errorCode)
    // A mirrored log has none of the transaction's records, and a marker would take an offset of the source.
    if (isMirrored(partition.log.config)) return this.#skip(partition)
    return topic === groupTopic ? endGroupTransaction(index, marker) : this.#append(partition, marker)
  }

  /** A leader that has been replaced may not know of the promotion, after which its successor needs the marker. */
  async #skip(partition: Partition): Promise<number> {
    const isNeedless = (await this.#options.catchUp()) && partition.isLeader && isMirrored(partition.log.config)
    return isNeedless ? ErrorCode.NONE : ErrorCode.NOT_LEADER_OR_FOLLOWER
  }

  #append(partition: Partition, marker: Marker): Promise<number> {
    const { producerId, producerEpoch, coordinatorEpoch, committed } = marker
    const { host } = this.#options
    const timestamp = host.clock.now()
    const type = committed ? 'commit' : 'abort'
    const batch = buildEndTransactionBatch({ producerId, producerEpoch, timestamp }, type, coordinatorEpoch)
    const { errorCode, lastOffset } = partition.appendAsLeader(batch, 'coordinator')
    if (errorCode !== ErrorCode.NONE) return Promise.resolve(errorCode)
    return new Promise((resolve) => {
      const onOffset = (code: number): void => {
        if (code === ErrorCode.NONE) host.verify?.(() => verifyMarkerCommitted(partition, lastOffset))
        resolve(code)
      }
      partition.whenCommitted(lastOffset + 1, { onOffset })
    })
  }
}

/** What is wrong with the epoch beyond what every log checks by itself. */
function epochError({ log }: Partition, { transactionVersion, producerId, producerEpoch }: Marker): number {
  if (transactionVersion < EPOCH_BUMP_VERSION) return ErrorCode.NONE
  try {
    const isLate = log.producers.hasOpenTransaction(producerId, producerEpoch)
    return isLate ? ErrorCode.INVALID_PRODUCER_EPOCH : ErrorCode.NONE
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return ErrorCode.KAFKA_STORAGE_ERROR
  }
}
