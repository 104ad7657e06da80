// The calls on this node that wait for records of one subscription. A notification wakes only the first, which wakes
// the next when it ends, so that one record does not make all of them ask the leaders.

import type { Timers } from '../../../host/host.ts'
import type { TopicImage } from '../../metadata/image.ts'

const ANY_PARTITION = -1

export class Receivers {
  /** The calls in progress, waiting or not. */
  count = 0
  /** Grows with each notification, so that one that arrives while a call asks the leaders is not missed. */
  version = 0
  /** The broker that sent the last notification, which is asked first. */
  notifierId = -1
  /** By partition, the version of its last notification. */
  readonly #versions = new Map<number, number>()
  readonly #waiting = new Set<() => void>()

  notify(brokerId: number, partition = ANY_PARTITION): void {
    this.#versions.set(partition, ++this.version)
    this.notifierId = brokerId
    this.wakeOne()
  }

  isNotifiedSince(version: number, partition: number): boolean {
    return Math.max(this.#versions.get(partition) ?? 0, this.#versions.get(ANY_PARTITION) ?? 0) > version
  }

  wakeOne(): void {
    const [first] = this.#waiting
    first?.()
  }

  wakeAll(): void {
    for (const wake of [...this.#waiting]) wake()
  }

  wait(timers: Timers, durationMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel()
        this.#waiting.delete(wake)
        signal?.removeEventListener('abort', wake)
        resolve()
      }
      const timer = timers.after(durationMs, wake)
      this.#waiting.add(wake)
      signal?.addEventListener('abort', wake)
    })
  }
}

/**
 * The partitions that one waiting call has found empty, and need not ask again until their leaders notify it. With
 * priorities it would otherwise make up to six calls in vain each time that a limit lets a low-priority job start.
 */
export class EmptyPartitions {
  readonly receivers: Receivers
  readonly topic: TopicImage
  readonly sinceMs: number
  readonly #versions = new Map<number, number>()

  constructor(receivers: Receivers, topic: TopicImage, sinceMs: number) {
    this.receivers = receivers
    this.topic = topic
    this.sinceMs = sinceMs
  }

  /** `version` is from before they were asked. */
  add(partitions: readonly number[], version: number): void {
    for (const partition of partitions) this.#versions.set(partition, version)
  }

  has(partition: number): boolean {
    return !this.receivers.isNotifiedSince(this.#versions.get(partition) ?? -1, partition)
  }
}
