// Keeps a replica whose log is missing from beginning again with an empty one. A disk that is not mounted looks like a
// new disk, so only another leader or an operator can show that the log is not needed.
//
//   missing ── another broker is elected, or an operator accepts the loss ──▶ opened, and assigned to its new directory
//      └────── a later start finds the log ────────────────────────────────▶ opened
//
// Meanwhile the metadata assigns the replica to a directory that the broker does not have. No controller elects such a
// replica, and the next start finds the same evidence.

import type { Host } from '../../../host/host.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import type { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { directoryOf } from '../../controller/decision.ts'
import { isEligible, NO_LEADER } from '../../controller/partitions/partition-change.ts'
import { type BrokerImage, DIRECTORY, type TopicImage } from '../../metadata/image.ts'
import { MovedLogs } from './moved-logs.ts'

export interface MissingLogsOptions {
  readonly nodeId: number
  readonly host: Host
  readonly directories: readonly LogDirectory[]
  readonly assign: (topicId: string, index: number, directoryId: string) => void
  /** Whether the metadata may be older than the disks. */
  readonly isRestored: () => boolean
  readonly isControllerKafka: () => boolean
}

export interface MissingLog {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  /** An older copy of the log is here, from before the replica moved to the directory that is absent. */
  readonly hasOlderCopy: boolean
  isLossAccepted: boolean
}

export class MissingLogs {
  /** The registration of this broker's previous process. */
  previous: Pick<BrokerImage, 'epoch' | 'logDirs'> | undefined
  readonly moved: MovedLogs
  readonly #options: MissingLogsOptions
  readonly #warnings: LogRateLimiter
  /** By `topicId-index`. */
  readonly #logs = new Map<string, MissingLog>()

  constructor(options: MissingLogsOptions) {
    this.#options = options
    this.moved = new MovedLogs(options.host, options.directories)
    this.#warnings = new LogRateLimiter(options.host.clock)
  }

  get all(): MissingLog[] {
    return [...this.#logs.values()]
  }

  get(topicId: string, index: number): MissingLog | undefined {
    return this.#logs.get(`${topicId}-${index}`)
  }

  /** To be called at the start for each replica, with the directory in which its log would be opened. */
  examine(topic: TopicImage, index: number, directory: LogDirectory): void {
    const { nodeId, host, assign, isControllerKafka } = this.#options
    if (this.#hasOtherLeader(topic, index)) return
    const { name, id: topicId } = topic
    const state = topic.partitions[index]!
    const recorded = directoryOf(state, nodeId)
    // The previous process may have ended before it could report where it had put the log.
    const possible = recorded === null ? (this.previous?.logDirs ?? []) : [recorded]
    const absentId = possible.find((id) => !this.#options.directories.some(({ directoryId }) => directoryId === id))
    // Kafka's controllers would go on waiting for a replica that has lost its folder. Once elected, it copies the log.
    if (isControllerKafka() && state.replicas.length > 1 && (absentId ?? DIRECTORY.lost) === DIRECTORY.lost) return
    const hasMoved = this.moved.has(topicId, index)
    // The journal may still have the first records of a log that has moved.
    const holdsLog = () => directory.holdsLog(name, topicId, index) && (!hasMoved || directory.hasLog(name, index))
    const hasHadRecords = hasMoved || directory.hasHadRecords(name, index)
    if (absentId === undefined && (!hasHadRecords || holdsLog())) return
    const isHere = holdsLog() && !directory.holdsOtherTopic(name, topicId, index)
    if (isHere && !(absentId === recorded && this.#isSuperseded(topic, index, directory))) return
    // The next start cannot tell any more that the directory has been away.
    if (isHere) directory.noteLostRecords(name, index, 1)
    directory.awaitLog(name, index)
    this.#logs.set(`${topicId}-${index}`, { topic: name, topicId, index, hasOlderCopy: isHere, isLossAccepted: false })
    if (absentId !== recorded) assign(topicId, index, absentId ?? DIRECTORY.lost)
    if (!this.#warnings.take()) return
    host.logger.warn('the log of a partition is missing, and no other replica leads', {
      partition: `${name}-${index}`,
      directoryId: absentId ?? directory.directoryId,
      advice: 'start the node with its disk, or see milena cluster elect --unclean --dry-run',
    })
  }

  /** Whether the log's disk has been away while the replica acknowledged records on the one that is absent now. */
  #isSuperseded({ name, partitions }: TopicImage, index: number, directory: LogDirectory): boolean {
    const { nodeId, isRestored } = this.#options
    const state = partitions[index]!
    if (isRestored() || !isEligible(state, nodeId) || directoryOf(state, nodeId) === DIRECTORY.lost) return false
    const { previous } = this
    const wasInUse =
      previous === undefined ||
      previous.logDirs.includes(directory.directoryId) ||
      Number(previous.epoch) === directory.previousBrokerEpoch
    return !wasInUse || directory.hasLostRecords(name, index)
  }

  /** Whether the replica's log may be opened or created. If so, it no longer counts as missing. */
  admits(topic: TopicImage, index: number): boolean {
    const log = this.get(topic.id, index)
    if (log === undefined) return true
    if (!log.isLossAccepted && !this.#hasOtherLeader(topic, index)) return false
    this.remove(topic.id, index)
    return true
  }

  acceptLoss(log: MissingLog): void {
    if (log.isLossAccepted) return
    log.isLossAccepted = true
    const fields = { partition: `${log.topic}-${log.index}` }
    this.#options.host.logger.warn('an operator has accepted the loss of a missing log', fields)
  }

  remove(topicId: string, index: number): void {
    this.#logs.delete(`${topicId}-${index}`)
  }

  /** The broker has no such replica any more. */
  forget(topicId: string, index: number): void {
    const log = this.get(topicId, index)
    if (log === undefined) return
    this.remove(topicId, index)
    for (const directory of this.#options.directories) directory.forgetAwaited(log.topic, index)
  }

  /** If the other leader turns out to have no log either, that broker waits instead of this one. */
  #hasOtherLeader({ partitions }: TopicImage, index: number): boolean {
    const { leader } = partitions[index]!
    return leader !== NO_LEADER && leader !== this.#options.nodeId
  }
}
