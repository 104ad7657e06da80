// One election of a replica whose log may lack records, from the first question to the other replicas until it leads.
// It collects their responses, and acts on the verdicts of log-comparison.ts.

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import type { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import type { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { isFsyncEvidence, quorumSize } from '../../controller/partitions/partition-change.ts'
import { isMilena } from '../../metadata/features.ts'
import type { MetadataImage, PartitionImage } from '../../metadata/image.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import type { LogPlacement } from '../log-dirs/log-placement.ts'
import type { Partition } from '../partition.ts'
import { nameOf } from '../role.ts'
import { type CopyFailure, catchUp } from './catch-up.ts'
import { decide, FOR_EVER, type Inquiry, type LossReason, type OtherLog } from './log-comparison.ts'
import { endOf } from './log-ends.ts'

const COPY_RETRY_MS = 500
/** A wait is logged once it has lasted this long. */
const QUIET_MS = 3000

export interface ElectionContext {
  readonly nodeId: number
  readonly host: Host
  readonly metadata: { readonly image: MetadataImage }
  readonly calls: PrivateCalls
  readonly isControllerKafka: () => boolean
  readonly warnings: LogRateLimiter
  readonly catchUps: Semaphore
  readonly placement: LogPlacement
}

/** What a replica knows of its own log. It outlasts an election. */
export interface UnverifiedLog {
  readonly lossReason: LossReason
  /** As last applied. */
  state: PartitionImage
  knownEndOffset: number
}

/** An elected replica that does not lead yet, as an operator sees it. */
export interface Wait {
  readonly partition: Partition
  readonly awaited: readonly number[]
  readonly reason: 'absent' | 'unreadable' | 'copying'
  readonly waitedMs: number
  /** Infinity if no timer ends the wait. */
  readonly limitMs: number
  /** The highest committed offset of which the replica has heard. */
  readonly knownEndOffset: number
}

/** `unclean` says why committed records may be lost, and `without` which replicas may have them. */
export interface Outcome {
  readonly unclean: string | null
  readonly without: readonly number[]
  /** No other eligible replica has responded. */
  readonly isByQuorum: boolean
}

export class Election {
  readonly partition: Partition
  readonly leaderEpoch: number
  /**
   * By broker: its log, or `silent` if a question has failed. Responses describe the other logs in relation to the own
   * one, so each copy replaces this map, and a late response goes to the former one.
   */
  responses = new Map<number, OtherLog | 'silent'>()
  readonly #context: ElectionContext
  readonly #unverified: UnverifiedLog
  /** The replicas from which a copy has begun and not succeeded. */
  readonly #sources = new Set<number>()
  /** The sources that count as silent until the next attempt. */
  readonly #failures = new Map<number, CopyFailure>()
  readonly #copied = new Set<number>()
  #retryAtMs = 0
  /** Who has accepted a loss, if anybody has. */
  #acceptedBy: string | null
  #sourceId: number | null = null
  #sinceMs: number
  #limitMs = FOR_EVER
  #hasEnded = false

  constructor(context: ElectionContext, partition: Partition, unverified: UnverifiedLog, isUnclean: boolean) {
    this.#context = context
    this.partition = partition
    this.#unverified = unverified
    this.leaderEpoch = unverified.state.leaderEpoch
    this.#acceptedBy = isUnclean ? 'no replica that is known to be complete could be elected' : null
    this.#sinceMs = context.host.clock.monotonic()
  }

  /** The running brokers that have not described their logs. */
  get unheard(): number[] {
    if (this.#sourceId !== null) return []
    const { brokers } = this.#context.metadata.image
    return this.#others.filter((id) => !brokers.get(id)!.fenced && this.#logOf(id) === null)
  }

  get wait(): Wait {
    const sourceId = this.#sourceId
    // A source whose reads time out is being retried nearly all the time, and an operator must be able to end that.
    const isCopying = sourceId !== null && !this.#sources.has(sourceId)
    const awaited = isCopying ? [sourceId] : this.#others.filter((id) => id === sourceId || this.#silent.includes(id))
    const isRunning = awaited.some((id) => this.#logOf(id) !== null)
    return {
      partition: this.partition,
      awaited,
      reason: isCopying ? 'copying' : isRunning ? 'unreadable' : 'absent',
      waitedMs: this.#context.host.clock.monotonic() - this.#sinceMs,
      limitMs: this.#limitMs,
      knownEndOffset: this.#unverified.knownEndOffset,
    }
  }

  acceptLoss(): void {
    this.#acceptedBy = 'an operator has ended the wait'
  }

  end(): void {
    this.#hasEnded = true
    this.partition.endCatchUp()
  }

  /** To be called periodically and after each response. Returns null until the replica may lead. Throws DiskError. */
  advance(): Outcome | null {
    if (this.#sourceId !== null || this.unheard.some((id) => !this.responses.has(id))) return null
    const inquiry = this.#inquiry()
    const verdict = decide(inquiry)
    this.#limitMs = verdict.limitMs ?? this.#limitMs
    if (verdict.action === 'lead') {
      const unclean = this.#acceptedBy ?? (verdict.mayLose ? 'the other replicas are absent or cannot be read' : null)
      return { unclean, without: inquiry.silent, isByQuorum: unclean === null && verdict.limitMs !== null }
    }
    if (verdict.action === 'copy') void this.#copy(verdict.source)
    else this.#keepWaiting(inquiry)
    return null
  }

  #keepWaiting({ silent, waitedMs }: Inquiry): void {
    const { host, warnings } = this.#context
    if (host.clock.monotonic() >= this.#retryAtMs) this.#failures.clear()
    if (waitedMs >= QUIET_MS && warnings.take()) {
      const fields = { partition: nameOf(this.partition), replicas: silent.join(',') }
      host.logger.warn('a restarted replica does not lead before it has compared its log with others', fields)
    }
  }

  /** Kafka's brokers cannot be asked. A broker that is not registered is gone for good. */
  get #others(): number[] {
    const { nodeId, metadata } = this.#context
    return this.#unverified.state.replicas.filter((id) => {
      const broker = metadata.image.brokers.get(id)
      return id !== nodeId && broker !== undefined && isMilena(broker)
    })
  }

  get #silent(): number[] {
    return this.#others.filter((id) => this.#logOf(id) === null || this.#failures.has(id))
  }

  #logOf(brokerId: number): OtherLog | null {
    const response = this.responses.get(brokerId)
    return typeof response === 'object' ? response : null
  }

  #inquiry(): Inquiry {
    const { metadata, isControllerKafka } = this.#context
    const { config } = this.partition.log
    return {
      ...this.#unverified,
      // Kafka's controllers report the elections of eligible replicas and of others alike.
      isFsyncEvidence: !isControllerKafka() && isFsyncEvidence(metadata.image, this.#unverified.state, config),
      quorumSize: quorumSize(metadata.image, this.#unverified.state, config),
      own: { ...endOf(this.partition.log), highWatermark: this.partition.log.highWatermark },
      responses: this.#others.flatMap((id) => (this.#failures.has(id) ? [] : (this.#logOf(id) ?? []))),
      silent: this.#silent,
      sources: this.#sources,
      damaged: this.#others.filter((id) => this.#failures.get(id)?.cause === 'damage'),
      copied: this.#copied,
      isLossAccepted: this.#acceptedBy !== null || config.uncleanLeaderElectionEnable,
      waitedMs: this.#context.host.clock.monotonic() - this.#sinceMs,
    }
  }

  async #copy(source: OtherLog): Promise<void> {
    const { host, calls, warnings, catchUps, placement } = this.#context
    const { partition } = this
    const { brokerId: sourceId, endOffset } = source
    const fields = { partition: nameOf(partition), sourceId, fromOffset: partition.log.logEndOffset, endOffset }
    this.#sourceId = sourceId
    const knownEndOffset = Math.max(this.#unverified.knownEndOffset, Math.min(source.highWatermark, endOffset))
    const lacksCommitted = () => partition.log.logEndOffset < knownEndOffset
    this.#unverified.knownEndOffset = knownEndOffset
    if (lacksCommitted()) {
      placement.directoryHolding(partition.log)?.noteLostRecords(partition.topic, partition.index, knownEndOffset)
    }
    const failure = await catchUps
      .run(() => (this.#hasEnded ? null : catchUp(calls, partition, source)))
      .catch((error): CopyFailure => {
        if (!(error instanceof DiskError)) throw error
        return { reason: error.message, cause: 'own disk' }
      })
    if (this.#hasEnded) return
    partition.endCatchUp()
    this.#sourceId = null
    this.responses = new Map()
    const nowMs = host.clock.monotonic()
    if (failure === null) {
      host.logger.info('an elected replica has copied the records that it lacked', fields)
      this.responses.set(sourceId, { ...source, isSuperset: true })
      this.#sources.delete(sourceId)
      this.#copied.add(sourceId)
    }
    const hasAdvanced = partition.log.logEndOffset > fields.fromOffset
    // The log may now end beyond the damage of another source.
    if (hasAdvanced) this.#failures.clear()
    if (failure === null) return
    if (hasAdvanced || !this.#sources.has(sourceId)) this.#sinceMs = nowMs
    if (failure.cause === 'own disk' && lacksCommitted() && this.#acceptedBy === null) {
      placement.incomplete.resign(partition)
    }
    this.#sources.add(sourceId)
    this.#failures.set(sourceId, failure)
    this.#retryAtMs = nowMs + COPY_RETRY_MS
    if (warnings.take()) {
      const message = 'an elected replica cannot copy the records that it lacks'
      host.logger.warn(message, { ...fields, error: failure.reason })
    }
  }
}
