// Moves records from the spool file to the audit topic, in order, and retries for as long as that is unavailable. The
// topic has one partition, so that its offsets and its time index order the records of all nodes.

import type { Timer } from '../../../host/host.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { AUDIT_TOPIC } from '../../../protocol/internal-topics.ts'
import { BatchBuilder } from '../../../protocol/records/builder.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { initialFactor } from '../../controller/topics/default-replication.ts'
import { type CreateTopics, InternalTopic } from '../../coordinator/runtime/internal-topic.ts'
import { type ProduceRoute, produceToLeader } from '../../data/produce/produce-to-leader.ts'
import { OutageLog } from '../../metadata/outage-log.ts'
import { AUDIT_CONFIGS } from '../../metadata/reserved-topic-configs.ts'
import type { Spool } from './spool.ts'

export interface AuditRoute extends ProduceRoute {
  readonly config: BrokerConfig
  readonly createTopics: CreateTopics
}

const MAX_BATCH_SIZE = 512 * 1024
const RETRY = { firstMs: 50, maxMs: 10_000 }
/** A new topic or a change of leader explains shorter failures. */
const LOG_FROM_RETRY_MS = 1000
/** What has not reached the topic by then waits in the spool file for the next start. */
const STOP_TIMEOUT_MS = 2000

export class Shipper {
  readonly #route: AuditRoute
  readonly #spool: Spool
  readonly #onProgress: () => void
  readonly #topic: InternalTopic
  readonly #outage: OutageLog
  #shipping: Promise<void> | null = null
  #retry: Timer | null = null
  readonly #backoff = new Backoff(RETRY)
  #isStopped = false

  constructor(route: AuditRoute, spool: Spool, onProgress: () => void) {
    const { host, config, createTopics } = route
    this.#route = route
    this.#spool = spool
    this.#onProgress = onProgress
    const settings = () => ({
      partitionCount: 1,
      replicationFactor: initialFactor(config, route.metadata.image, 'offsets.topic'),
      configs: AUDIT_CONFIGS,
    })
    this.#topic = new InternalTopic(AUDIT_TOPIC, host.logger, settings, createTopics)
    this.#outage = new OutageLog(host, {
      job: 'writing the audit topic',
      failing: 'the audit topic cannot be written; records wait in the spool file',
      recovered: 'the audit topic is written again',
    })
  }

  /** Resolves when the batch in flight has ended. Null if there is none, or if the previous one failed. */
  get progress(): Promise<void> | null {
    return this.#backoff.failureCount === 0 ? this.#shipping : null
  }

  /** The spool has new records. */
  wake(): void {
    if (this.#shipping !== null || this.#retry !== null || this.#isStopped || this.#spool.pendingSize === 0) return
    this.#shipping = this.#shipBatch().then((errorCode) => {
      this.#shipping = null
      if (errorCode !== ErrorCode.NONE) return this.#retryLater(errorCode)
      this.#backoff.reset()
      this.#outage.succeeded()
      this.#onProgress()
      this.wake()
    })
  }

  async stop(): Promise<void> {
    const timeout = Promise.withResolvers<void>()
    const timer = this.#route.host.timers.after(STOP_TIMEOUT_MS, () => {
      this.#isStopped = true
      timeout.resolve()
    })
    while (this.#shipping !== null && !this.#isStopped) await Promise.race([this.#shipping, timeout.promise])
    this.#isStopped = true
    timer.cancel()
    this.#retry?.cancel()
  }

  async #shipBatch(): Promise<number> {
    const lines = this.#spool.peek(MAX_BATCH_SIZE)
    // If a crash lost a record that the topic has, the chain would continue with another one in its place.
    await this.#spool.sync()
    if (this.#route.metadata.image.topics.byName(AUDIT_TOPIC) === undefined) await this.#topic.create()
    if (this.#isStopped) return ErrorCode.BROKER_NOT_AVAILABLE
    const errorCode = await produceToLeader(this.#route, AUDIT_TOPIC, 0, this.#batchOf(lines))
    if (errorCode === ErrorCode.NONE && !this.#isStopped) this.#spool.release(lines.length)
    return errorCode
  }

  #batchOf(lines: readonly string[]): Uint8Array {
    const builder = new BatchBuilder({})
    const key = Buffer.from(String(this.#route.router.nodeId))
    for (const line of lines) {
      builder.append({ key, value: Buffer.from(line), headers: [], timestamp: Date.parse(JSON.parse(line).time) })
    }
    return builder.build()
  }

  #retryLater(errorCode: number): void {
    if (this.#isStopped) return
    if (this.#backoff.delayMs >= LOG_FROM_RETRY_MS) this.#outage.failed(errorName(errorCode))
    this.#retry = this.#route.host.timers.after(this.#backoff.next(), () => {
      this.#retry = null
      this.wake()
    })
  }
}
