// Keeps replicas that lack records, or are about to discard some, from being in sync or elected. The controller learns
// of one by its assignment to the `lost` directory, and removes it from the ISR and the ELR. Once the metadata shows
// that, the replica is assigned its real directory again, and catches up like a new one.

import type { Logger } from '../../../host/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { LogDirectory } from '../../../storage/directory/log-directory.ts'
import type { Log } from '../../../storage/log/log.ts'
import { NotCommitted } from '../../metadata/controller-channel.ts'
import { DIRECTORY, type PartitionImage } from '../../metadata/image.ts'
import type { DirectoryAssignments } from './directory-assignments.ts'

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
  /** The replicas that stay lost until `restore`. */
  readonly #withdrawn = new Set<ReplicaName>()
  /** The replicas for which a request of `withdrawBriefly` is in flight. */
  readonly #reporting = new Set<ReplicaName>()

  constructor(options: IncompleteReplicasOptions) {
    this.#options = options
  }

  /** To be called for each log that is opened. Throws DiskError. */
  onOpened(directory: LogDirectory, log: Log, state: PartitionImage): void {
    const { topic, topicId, partition: index } = log
    if (!directory.hasLostRecords(topic, index)) return
    if (state.replicas.length === 1 || !this.#options.hasDirectories()) {
      directory.forgetLostRecords(topic, index)
      return
    }
    const fields = { partition: `${topic}-${index}` }
    this.#options.logger.warn('a replica has lost records, and cannot lead until it has copied them again', fields)
    this.#unreported.add(`${topicId}-${index}`)
    // A follower fetches only from its end, and would never get the missing start.
    if (log.lacksStart) log.truncateFullyAndStartAt(0)
  }

  /** Whether the replica may take its role in `state`. If not, a later state of the partition will allow it. */
  admits(replica: ReplicaName, state: PartitionImage): boolean {
    const { topic, topicId, index } = replica
    const isLost = this.isWithdrawn(state)
    if (this.#unreported.size > 0 && this.#unreported.has(`${topicId}-${index}`)) {
      if (!isLost) {
        this.#options.assignments.add(topicId, index, DIRECTORY.lost)
        return false
      }
      this.#unreported.delete(`${topicId}-${index}`)
      this.#directoryOf(replica)?.forgetLostRecords(topic, index)
    }
    if (isLost && !this.#withdrawn.has(replica)) this.restore(replica, state)
    return true
  }

  /** The broker has no such replica any more. */
  forget(topicId: string, index: number): void {
    this.#unreported.delete(`${topicId}-${index}`)
  }

  get hasUnreported(): boolean {
    return this.#unreported.size > 0
  }

  /** Kafka's controllers would admit a replica in the lost directory to the ISR. */
  get canWithdraw(): boolean {
    return this.#options.hasDirectories() && !this.#options.isControllerKafka()
  }

  /** Resolves to false if the partition needs the replica, or the outcome is unknown. `restore` must follow anyway. */
  async withdraw(replica: ReplicaName): Promise<boolean> {
    this.#withdrawn.add(replica)
    return await this.#reportDamaged(replica)
  }

  /** As `withdraw`, but `admits` restores the replica as soon as the metadata shows it. Returns `canWithdraw`. */
  withdrawBriefly(replica: ReplicaName): boolean {
    if (!this.canWithdraw) return false
    if (this.#reporting.has(replica)) return true
    this.#reporting.add(replica)
    void this.#reportDamaged(replica).then(() => this.#reporting.delete(replica))
    return true
  }

  async #reportDamaged(replica: ReplicaName): Promise<boolean> {
    try {
      const errorCode = await this.#options.assignments.sendOnce(replica.topicId, replica.index, DIRECTORY.damaged)
      return errorCode === ErrorCode.NONE
    } catch (error) {
      if (error instanceof NotCommitted) return false
      throw error
    }
  }

  isWithdrawn(state: PartitionImage | undefined): boolean {
    return state?.directories[state.replicas.indexOf(this.#options.nodeId)] === DIRECTORY.lost
  }

  restore(replica: ReplicaName, state: PartitionImage | undefined): void {
    this.#withdrawn.delete(replica)
    const directory = this.#directoryOf(replica)
    if (directory === undefined || !this.isWithdrawn(state)) return
    this.#options.assignments.add(replica.topicId, replica.index, directory.directoryId)
  }

  #directoryOf({ topic, topicId, index }: ReplicaName): LogDirectory | undefined {
    return this.#options.directories.find((directory) => directory.log(topic, index)?.topicId === topicId)
  }
}
