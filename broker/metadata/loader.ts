// A broker's view of the metadata: keeps the observer (observer.ts) fetching, and publishes each new image with its
// delta to the parts of the broker, in the order in which they subscribed. A failed fetch is retried for ever; the
// broker goes on serving from the last image meanwhile.

import type { Host } from '../../host/host.ts'
import { Backoff } from '../../host/scheduling/backoff.ts'
import { TimeBudget } from '../../host/scheduling/coroutines.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import { type ControllerChannel, NotCommitted } from './controller-channel.ts'
import type { MetadataDelta } from './delta.ts'
import { MetadataImage, type TopicImage } from './image.ts'
import { type KnownHistory, type LogMark, MetadataLost, MetadataObserver } from './observer.ts'
import { OutageLog } from './outage-log.ts'

export type MetadataSubscriber = (image: MetadataImage, delta: MetadataDelta) => void

/** The maximum is short, because a broker sends no heartbeats until a fetch has found the controller. */
const RETRY = { firstMs: 20, maxMs: 100 }

interface Waiting {
  readonly offset: number
  readonly finish: (isApplied: boolean) => void
}

export interface MetadataLoaderOptions {
  readonly host: Host
  readonly channel: ControllerChannel
  readonly known?: KnownHistory | undefined
  /** What the operator can do about a log that lacks committed records. */
  readonly lossAdvice?: (() => string) | undefined
}

const RESTORED = 'it was restored from a backup or wiped; restore the newer log'

export class MetadataLoader {
  /** Asked before each image is published. A reason halts the loader, and the image is not published. */
  veto: (image: MetadataImage) => string | null = () => null
  onHalt: (reason: string) => void = () => {}
  readonly #lossAdvice: () => string
  readonly #known: KnownHistory | undefined
  readonly #host: Host
  readonly #channel: ControllerChannel
  readonly #observer: MetadataObserver
  readonly #outage: OutageLog
  readonly #subscribers: MetadataSubscriber[] = []
  readonly #waiting = new Set<Waiting>()
  #image = MetadataImage.empty
  readonly #backoff = new Backoff(RETRY)
  #haltReason: string | null = null
  #hasLostRecords = false
  #isStopped = false

  constructor({ host, channel, known, lossAdvice = () => RESTORED }: MetadataLoaderOptions) {
    this.#lossAdvice = lossAdvice
    this.#host = host
    this.#channel = channel
    this.#observer = new MetadataObserver(channel, known, new TimeBudget(host, 'cluster', 'loading metadata'))
    this.#known = known
    this.#outage = new OutageLog(host, {
      failing: 'metadata cannot be fetched from the controller; retrying',
      recovered: 'metadata is fetched from the controller again',
    })
  }

  /** As last published; empty before `start` is done. */
  get image(): MetadataImage {
    return this.#image
  }

  /** The end of what this node has ever seen committed. During a publication, that is the end of the image. */
  get mark(): LogMark {
    return this.#observer.mark
  }

  /** Why the last fetch failed; null if it succeeded. */
  get problem(): string | null {
    return this.#outage.problem
  }

  /** Why the image will never change again although the broker runs; otherwise null. */
  get haltReason(): string | null {
    return this.#haltReason
  }

  /** The controller lacks records that this node has seen committed, or is that of another cluster. */
  get isLogLost(): boolean {
    return this.#hasLostRecords || (this.#channel.mismatch ?? null) !== null
  }

  /** Why the controller is not followed although it may respond, and what to do about it; otherwise null. */
  get refusal(): string | null {
    const mismatch = this.#channel.mismatch ?? null
    return this.#haltReason ?? (mismatch === null ? null : `${mismatch}: ${this.#lossAdvice()}`)
  }

  subscribe(subscriber: MetadataSubscriber): void {
    this.#subscribers.push(subscriber)
  }

  /**
   * Resolves when what the controller has committed is published, however long it takes to reach one.
   * @throws {NotCommitted} when the controller has failed for good, or the loader is stopped first.
   */
  async start(): Promise<void> {
    // A new cluster has no metadata.version until its bootstrap records are committed.
    while (this.#image.metadataVersion === 0) {
      await this.#fetch()
      const failure = this.#isStopped ? (this.#haltReason ?? 'the broker is stopping') : this.#channel.fault
      if (failure !== null) throw new NotCommitted(failure)
      if (this.#observer.isCaughtUp) this.#publish()
    }
    this.#follow().catch((error: unknown) => {
      this.#host.logger.error('metadata cannot be followed any more', { error: String(error) })
      throw error
    })
  }

  stop(): void {
    this.#isStopped = true
    for (const { finish } of [...this.#waiting]) finish(false)
  }

  /** Resolves to true when the published image has reached the offset; to false after the time limit or a stop. */
  whenApplied(offset: number, timeoutMs: number): Promise<boolean> {
    if (this.#image.offset >= offset || this.#isStopped) return Promise.resolve(this.#image.offset >= offset)
    return new Promise((resolve) => {
      const finish = (isApplied: boolean): void => {
        timer.cancel()
        this.#waiting.delete(waiting)
        resolve(isApplied)
      }
      const waiting = { offset, finish }
      const timer = this.#host.timers.after(timeoutMs, () => finish(false))
      this.#waiting.add(waiting)
    })
  }

  /** As `whenApplied`, for everything that the controller has committed by now. */
  async catchUp(timeoutMs: number): Promise<boolean> {
    const { clock } = this.#host
    const deadline = clock.monotonic() + timeoutMs
    let offset = this.#channel.committedOffset
    while (offset === null) {
      if (this.#isStopped || clock.monotonic() >= deadline) return false
      try {
        offset = await this.#observer.askCommittedOffset()
      } catch (error) {
        if (!(error instanceof NotCommitted)) throw error
        await sleep(this.#host.timers, RETRY.maxMs)
      }
    }
    return this.whenApplied(offset, Math.max(0, deadline - clock.monotonic()))
  }

  async #follow(): Promise<void> {
    const budget = new TimeBudget(this.#host, 'cluster', 'applying metadata')
    while (!this.#isStopped) {
      // A controller in this process responds without an end of the turn.
      if (budget.isOver) await budget.next()
      await this.#fetch()
      if (this.#isStopped || this.#observer.offset <= this.#image.offset) continue
      const delta = this.#publish()
      if (delta !== null) this.#logTopicChanges(delta)
    }
  }

  async #fetch(): Promise<void> {
    const formerRefusal = this.refusal
    try {
      await this.#observer.fetch()
      this.#outage.succeeded()
      this.#backoff.reset()
    } catch (error) {
      if (this.#isStopped) return
      if (error instanceof MetadataLost) return this.haltAtLoss(error.message)
      if (!(error instanceof NotCommitted)) throw error
      const reason = this.refusal
      if (reason !== formerRefusal) this.#host.logger.error('the controller is not followed', { reason })
      // A controller in this process has logged its own failure.
      if (this.#channel.fault === null) this.#outage.failed(error.message)
      await sleep(this.#host.timers, this.#backoff.next())
    }
  }

  /** `loss` says how the log lacks what this node has seen committed. */
  haltAtLoss(loss: string): void {
    this.#hasLostRecords = true
    this.halt(`${loss}: ${this.#lossAdvice()}`)
  }

  /** Stops following the log for good. The broker goes on with the last image. */
  halt(reason: string): void {
    if (this.#haltReason !== null) return
    this.#haltReason = reason
    this.#host.logger.error('metadata is not followed any more', { reason })
    this.stop()
    this.onHalt(reason)
  }

  /** null if the image was vetoed. */
  #publish(): MetadataDelta | null {
    const { image, delta } = this.#observer.publish()
    if (this.#image.offset < 0 && this.#known?.accepts(image) === false) {
      this.haltAtLoss("the controller's metadata does not continue what this node has seen")
      return null
    }
    const reason = this.veto(image)
    if (reason !== null) {
      this.halt(reason)
      return null
    }
    this.#image = image
    if (delta.unknownCount > 0) {
      this.#host.logger.warn('metadata records of types that are not known here', { count: delta.unknownCount })
    }
    for (const subscriber of this.#subscribers) subscriber(image, delta)
    for (const { offset, finish } of [...this.#waiting]) if (offset <= image.offset) finish(true)
    return delta
  }

  /** Not called for the replay at start, whose delta lists every existing topic as created. */
  #logTopicChanges({ deletedTopics, createdTopics }: MetadataDelta): void {
    const { logger } = this.#host
    const fields = ({ name, id, partitions }: TopicImage) => ({ topic: name, id, partitions: partitions.length })
    for (const topic of deletedTopics) logger.info('topic deleted', fields(topic))
    for (const topic of createdTopics) logger.info('topic created', fields(topic))
  }
}
