// Validates produced batches that are compressed, or have to be, without blocking the event loop. Their results are
// delivered in the order in which the batches came to their partition:
//
//   batch 1   large: offloaded ───────────────────┐ append
//   batch 2   large: offloaded ─────────────┐       append
//   batch 3   small: validated at once              append
//
// Small batches are validated at once, unless their request has already used up its turn: then in slices. A batch for
// an encrypted topic also waits here while the topic's keys are loaded, and so does one for a paused partition.
//
// Every batch for a topic with schema validation passes here, whichever way it has come. Only a batch that finds
// its topic's backlog full (schema-backlog.ts) gets its result out of order, and is not appended.

import type { Host } from '../../../host/host.ts'
import { release, retain } from '../../../host/memory/slab.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { viewOf } from '../../../protocol/records/batch.ts'
import { appendError } from '../../../storage/log/append/append-result.ts'
import {
  type Acceptance,
  acceptIfSmall,
  acceptInPool,
  acceptProduced,
} from '../../../storage/log/append/append-validator.ts'
import type { LogConfig } from '../../../storage/log/log-config.ts'
import { whenKeysLoaded } from '../../../storage/log-cipher.ts'
import type { MemoryBudget } from '../../network/memory-budget.ts'
import type { Partition } from '../../replication/partition.ts'
import { SchemaBacklog } from './schema-backlog.ts'
import { isUnchecked, uncheckedError } from './schema-refusals.ts'
import type { SchemaValidation } from './schema-validation.ts'

type Append = (acceptance: Acceptance) => void

/** Who has sent a batch. */
export interface Sender {
  /** False for acks=0. */
  readonly canRetry: boolean
  /** False once the sender has been told that the batch has timed out. */
  readonly isWaiting: () => boolean
}

const THE_BROKER: Sender = { canRetry: true, isWaiting: () => true }

/** How long a batch that would not be sent again waits for the registry's topic: Java's delivery.timeout.ms. */
const MAX_UNCHECKED_MS = 120_000
const RECHECK_MS = 250
/** A paused connection holds a part of its next request, so beyond this share of the memory a refusal is cheaper. */
const MAX_PAUSED_SHARE = 0.75

/** A batch of some KB may take 128 MiB while it is recompressed. */
const MAX_IN_POOL = 4

export class ValidationQueue {
  readonly #host: Host
  readonly #memory: MemoryBudget
  readonly #schemas: SchemaValidation
  readonly #backlog: SchemaBacklog
  /** The last pending append of each partition that has any. It never rejects. */
  readonly #last = new Map<Partition, Promise<void>>()
  readonly #poolJobs = new Semaphore(MAX_IN_POOL)
  readonly #sliceJobs = new Semaphore(1)
  readonly #slices: TimeBudget

  constructor(host: Host, memory: MemoryBudget, schemas: SchemaValidation) {
    this.#host = host
    this.#memory = memory
    this.#schemas = schemas
    this.#backlog = new SchemaBacklog(memory.limit)
    this.#slices = new TimeBudget(host, 'bulk', 'batch validation')
  }

  /** False if an uncompressed batch can go straight to the log: it stays as it is, and nothing is ahead of it. */
  mayConcern(partition: Partition): boolean {
    const { config, cipher } = partition.log
    if (config.compressionType !== 'producer' || config.schemaRule !== null || cipher?.isLoading) return true
    return this.#last.size > 0 && this.#last.has(partition)
  }

  /** Whether the sender of a batch that waits here should be paused. */
  isCrowded({ log }: Partition, { canRetry }: Sender): boolean {
    const { schemaRule } = log.config
    if (schemaRule === null || !this.#backlog.isCrowded(schemaRule.topic)) return false
    return !canRetry || this.#memory.used < this.#memory.limit * MAX_PAUSED_SHARE
  }

  /** Returns the result of the validation if the batch need not wait. Otherwise null, and `append` is called later. */
  accept(
    partition: Partition,
    config: LogConfig,
    batch: Uint8Array,
    isOverdue: boolean,
    pause: Promise<void> | null,
    append: Append,
    sender = THE_BROKER,
  ): Acceptance | null {
    const { cipher } = partition.log
    const needsKeys = cipher?.isLoading === true
    const now = this.#host.clock.now()
    const before = this.#last.get(partition)
    const known = isOverdue ? null : this.#atOnce(batch, config, now)
    if (known !== null && before === undefined && !needsKeys && pause === null) return known
    const validate = async (): Promise<Acceptance> => {
      if (pause !== null) await pause
      if (needsKeys) await whenKeysLoaded(partition.log)
      return known ?? (await this.#later(partition, batch, config, now, isOverdue, sender))
    }
    return this.#enqueue(partition, batch, validate, append, sender)
  }

  /** As `accept`, for messages of an old format, of which `convert` makes the batch. */
  acceptConverted(
    partition: Partition,
    messages: Uint8Array,
    convert: () => Promise<Acceptance>,
    append: Append,
    sender: Sender,
  ): Acceptance | null {
    const { log } = partition
    const now = this.#host.clock.now()
    const before = this.#last.get(partition)
    const validate = async (): Promise<Acceptance> => {
      // A partition has one converted batch at a time, because only the messages are charged to the memory budget.
      await before
      if (log.cipher?.isLoading) await whenKeysLoaded(log)
      const batch = await convert()
      if (!(batch instanceof Uint8Array)) return batch
      return (
        this.#atOnce(batch, log.config, now) ?? (await this.#later(partition, batch, log.config, now, false, sender))
      )
    }
    return this.#enqueue(partition, messages, validate, append, sender)
  }

  /** null if the batch is large, or has to wait for its schemas. */
  #atOnce(batch: Uint8Array, config: LogConfig, now: number): Acceptance | null {
    const view = viewOf(batch)
    if (config.schemaRule === null) return acceptIfSmall(batch, view, config, now)
    return this.#schemas.acceptIfKnown(config, config.schemaRule, (rules) => acceptIfSmall(batch, view, rules, now))
  }

  async #later(
    partition: Partition,
    batch: Uint8Array,
    config: LogConfig,
    now: number,
    mayBeSmall: boolean,
    sender: Sender,
  ): Promise<Acceptance> {
    const pass = async (rules: LogConfig): Promise<Acceptance> =>
      (await this.#inSlice(() => acceptIfSmall(batch, viewOf(batch), rules, now))) ?? this.#inPool(batch, rules, now)
    if (config.schemaRule === null) return await (mayBeSmall ? pass(config) : this.#inPool(batch, config, now))
    const { clock, timers } = this.#host
    for (let deadlineMs: number | undefined; ; await sleep(timers, RECHECK_MS)) {
      const acceptance = await this.#schemas.accept(config, config.schemaRule, batch, pass, sender.isWaiting)
      if (sender.canRetry || !isUnchecked(acceptance) || !partition.isLeader) return acceptance
      deadlineMs ??= clock.monotonic() + MAX_UNCHECKED_MS
      if (clock.monotonic() >= deadlineMs) return acceptance
    }
  }

  /** Returns null, or the refusal of a batch for which there is no room. */
  #enqueue(
    partition: Partition,
    batch: Uint8Array,
    validate: () => Promise<Acceptance>,
    append: Append,
    sender: Sender,
  ) {
    const rule = partition.log.config.schemaRule
    const size = batch.length
    if (rule !== null && sender.canRetry && !this.#backlog.hasRoom(rule.topic, size)) {
      return uncheckedError('too many batches of the topic are waiting')
    }
    if (rule !== null) this.#backlog.add(rule.topic, size)
    const pending = this.#inOrder(this.#last.get(partition), batch, validate, append).then(() => {
      if (rule !== null) this.#backlog.remove(rule.topic, size)
      if (this.#last.get(partition) === pending) this.#last.delete(partition)
    })
    this.#last.set(partition, pending)
    return null
  }

  async #inOrder(
    before: Promise<void> | undefined,
    batch: Uint8Array,
    validate: () => Promise<Acceptance>,
    append: Append,
  ): Promise<void> {
    retain(batch)
    this.#memory.chargeUnwritten(batch.length)
    try {
      const acceptance = await validate().catch((error: unknown) => {
        this.#logBug(error)
        return appendError(ErrorCode.UNKNOWN_SERVER_ERROR, 'the batch could not be validated')
      })
      await before
      append(acceptance)
    } catch (error) {
      this.#logBug(error)
    } finally {
      release(batch)
      this.#memory.releaseUnwritten(batch.length)
    }
  }

  #logBug(error: unknown): void {
    const stack = error instanceof Error ? error.stack : String(error)
    this.#host.logger.error('a produced batch was not appended', { error: stack })
  }

  #inSlice<Result>(run: () => Result): Promise<Result> {
    return this.#sliceJobs.run(async () => {
      if (this.#slices.isOver) await this.#slices.next()
      return run()
    })
  }

  #inPool(batch: Uint8Array, config: LogConfig, now: number): Promise<Acceptance> {
    return this.#poolJobs.run(() => {
      const view = viewOf(batch)
      return this.#host.offload(
        (nextTurn) => acceptInPool(batch, view, config, now, nextTurn),
        () => acceptProduced(batch, view, config, now),
      )
    })
  }
}
