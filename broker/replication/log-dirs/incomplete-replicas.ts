// Keeps replicas that lack records, or cannot serve their last ones, from being in sync or elected. The controller
// learns of one by its assignment to the `lost` directory, and removes it from the ISR and the ELR. Once the metadata
// shows that, the replica is assigned its real directory again, and catches up like a new one.

import type { Logger } from '../../../host/host.ts'
import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import type { LogDirectory } from '../../../storage/directory/log-directory.ts'
import type { Log } from '../../../storage/log/log.ts'
import { piecesFrom } from '../../../storage/set-aside/log-end.ts'
import { NotCommitted } from '../../metadata/controller-channel.ts'
import { DIRECTORY, type PartitionImage } from '../../metadata/image.ts'
import type { DirectoryAssignments } from './directory-assignments.ts'

const MAY_LACK_VALUES =
  'a compacted replica has lost records: if no other replica has them, it may also lack earlier values of their keys'

interface ReplicaName {
  readonly topic: string
  readonly topicId: string
  readonly index: number
}

export interface IncompleteReplicasOptions {
  readonly nodeId: number
  readonly logger: Logger
  readonly directories: readonly LogDirectory[]
  readonly assignments: DirectoryAssignments
  /** Whether the metadata records directories at all. */
  readonly hasDirectories: () => boolean
  readonly isControllerKafka: () => boolean
}

export class IncompleteReplicas {
  readonly #options: IncompleteReplicasOptions
  /** By `topicId-index`: opened with a loss that the metadata does not show yet. */
  readonly #unreported = new Set<string>()

  constructor(options: IncompleteReplicasOptions) {
    this.#options = options
  }

  /** To be called for each log that is opened. Throws DiskError. */
  *onOpened(directory: LogDirectory, log: Log, state: PartitionImage): Coroutine {
    const { topic, topicId, partition: index } = log
    if (this.mustGiveWay({ topic, topicId: topicId!, index }, state)) {
      directory.noteLostRecords(topic, index, log.logEndOffset)
      if (log.logEndOffset > 0) yield* emptying(directory, log)
      directory.trust(topic, index)
    }
    if (!directory.hasLostRecords(topic, index)) return
    const fields = { partition: `${topic}-${index}` }
    if (state.replicas.length > 1 && log.integrity.mayHaveGaps && log.logEndOffset > log.logStartOffset) {
      this.#options.logger.warn(MAY_LACK_VALUES, fields)
    }
    if (state.replicas.length === 1 || !this.#options.hasDirectories()) {
      directory.forgetLostRecords(topic, index)
      return
    }
    this.#options.logger.warn('a replica has lost records, and cannot lead until it has copied them again', fields)
    this.#unreported.add(`${topicId}-${index}`)
  }

  isDistrusted(replica: ReplicaName): boolean {
    return this.#directoryOf(replica)?.isDistrusted(replica.topic, replica.index) ?? false
  }

  /** Whether `onOpened` would empty the log. A distrusted log stays until another leads, as it may be the last one. */
  mustGiveWay(replica: ReplicaName, { leader }: PartitionImage): boolean {
    return leader >= 0 && leader !== this.#options.nodeId && this.isDistrusted(replica)
  }

  /** Whether the replica may take its role in `state`. If not, a later state of the partition will allow it. */
  admits(replica: ReplicaName, state: PartitionImage): boolean {
    const { topic, topicId, index } = replica
    if (state.leader === this.#options.nodeId && this.isDistrusted(replica))
      this.#directoryOf(replica)!.trust(topic, index)
    const isLost = state.directories[state.replicas.indexOf(this.#options.nodeId)] === DIRECTORY.lost
    if (this.#unreported.size > 0 && this.#unreported.has(`${topicId}-${index}`)) {
      if (!isLost) {
        this.#options.assignments.add(topicId, index, DIRECTORY.lost)
        return false
      }
      this.#unreported.delete(`${topicId}-${index}`)
      this.#directoryOf(replica)?.forgetLostRecords(topic, index)
    }
    const directory = isLost ? this.#directoryOf(replica) : undefined
    if (directory !== undefined) this.#options.assignments.add(topicId, index, directory.directoryId)
    return true
  }

  /** For an elected replica that lacks committed records and cannot store them. The controller elects another. */
  resign({ topicId, index }: ReplicaName): void {
    const { assignments, hasDirectories, isControllerKafka } = this.#options
    if (hasDirectories() && !isControllerKafka()) assignments.add(topicId, index, DIRECTORY.lost)
  }

  /** The broker has no such replica any more. */
  forget(topicId: string, index: number): void {
    this.#unreported.delete(`${topicId}-${index}`)
  }

  get hasUnreported(): boolean {
    return this.#unreported.size > 0
  }

  /**
   * Asks the controller to take the replica out of the ISR, and so to give its leadership to another. The controller
   * refuses if the partition needs it. Kafka's controllers would keep a replica of the lost directory in the ISR.
   */
  async withdraw({ topicId, index }: ReplicaName): Promise<void> {
    const { assignments, hasDirectories, isControllerKafka } = this.#options
    try {
      if (hasDirectories() && !isControllerKafka()) await assignments.sendOnce(topicId, index, DIRECTORY.damaged)
    } catch (error) {
      // The caller sees in the metadata that the replica still leads, and asks again.
      if (!(error instanceof NotCommitted)) throw error
    }
  }

  #directoryOf({ topic, topicId, index }: ReplicaName): LogDirectory | undefined {
    return this.#options.directories.find((directory) => directory.log(topic, index)?.topicId === topicId)
  }
}

/** Sets all records of the log aside. Throws DiskError. */
function* emptying({ setAside }: LogDirectory, log: Log): Coroutine {
  const { topic, topicId, partition, logStartOffset: fromOffset, logEndOffset: endOffset, highWatermark } = log
  const records = { topic, topicId: topicId!, partition, fromOffset, endOffset, highWatermark }
  yield* setAside.keeping({ ...records, reason: 'diverged' }, yield* piecesFrom(log, fromOffset))
  log.truncateFullyAndStartAt(0)
}
