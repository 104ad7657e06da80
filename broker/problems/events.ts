// Events are findings that have happened and cannot be found again, such as a crash. A node remembers its own in the
// file `milena-events` of its first log directory, so they need neither the controller nor another node:
//
//   {"version":1,"events":[{"name":…,"subject":{"type":…,"id":…},"topic":…,"count":…,"firstMs":…,"lastMs":…}]}
//
// Kafka ignores the file. A node works without it, so no failure of the file stops anything.

import type { Host } from '../../host/host.ts'
import { keyPart } from '../../host/memory/text-key.ts'
import { sharedRuns } from '../../host/scheduling/shared-runs.ts'
import { Task } from '../../host/scheduling/task.ts'
import { readTextFile, replaceLater, TMP_SUFFIX } from '../../storage/checkpoint.ts'

/** An event is listed for this long after it has last happened. */
export const LISTED_MS = 3_600_000
/** For each name. It is far below the limit of a list, because a list that is cut off fails the doctor. */
export const MAX_EVENTS = 100
/** An event that only goes on is written no more often than this. */
const RENEWAL_MS = 60_000
const FILE_NAME = 'milena-events'
const VERSION = 1

const SUBJECT_TYPES = ['node', 'topic', 'group'] as const

/** The fields are those of the finding that lists it. */
export interface EventId {
  readonly name: string
  readonly subject: { readonly type: (typeof SUBJECT_TYPES)[number]; readonly id: string }
  readonly topic?: string
}

export const eventOfNode = (name: string, id: number): EventId => ({ name, subject: { type: 'node', id: String(id) } })

const keyOf = ({ name, subject, topic = '' }: EventId): string =>
  `${name}/${subject.type}/${topic}/${keyPart(subject.id)}`

interface StoredEvent extends EventId {
  readonly count: number
  readonly firstMs: number
  readonly lastMs: number
}

export class Events {
  readonly #host: Host
  readonly #path: string
  readonly #byKey: Map<string, StoredEvent>
  readonly #task: Task
  readonly #save = sharedRuns(() => this.#write())
  #isSaved = true
  #isClosed = false

  constructor(host: Host, directory: string) {
    this.#host = host
    this.#path = `${directory}/${FILE_NAME}`
    this.#byKey = new Map(readEvents(host, this.#path).map((event) => [keyOf(event), event]))
    this.#task = new Task(host, () => this.#save().then(() => null), {
      // The check of the disks lists the cause.
      job: null,
      retry: { firstMs: 1000, maxMs: RENEWAL_MS },
      log: (error) => this.#warnUnsaved(error),
    })
  }

  /** Adds to the count of the event, which is listed anew. A count of 0 says that the event goes on. */
  add({ name, subject, topic = '' }: EventId, count: number): void {
    const nowMs = this.#host.clock.now()
    const key = keyOf({ name, subject, topic })
    const known = this.#find(key)
    if (known === undefined ? !this.#makeRoom(name) : count === 0 && nowMs - known.lastMs < RENEWAL_MS) return
    const { count: earlierCount = 0, firstMs = nowMs } = known ?? {}
    this.#byKey.set(key, { name, subject, topic, count: earlierCount + count, firstMs, lastMs: nowMs })
    this.#isSaved = false
    this.#task.wake()
  }

  /** 0 if the event is not listed. */
  countOf(id: EventId): number {
    return this.#find(keyOf(id))?.count ?? 0
  }

  *named<Name extends string>(name: Name): Generator<EventId & { name: Name; count: number; forMs: number }> {
    for (const event of this.#byKey.values()) {
      if (event.name !== name || !this.#isListed(event)) continue
      const { subject, topic = '', count, firstMs } = event
      yield { name, subject, topic, count, forMs: Math.max(0, this.#host.clock.now() - firstMs) }
    }
  }

  /** Makes a last attempt to save what is new, and writes nothing afterwards. */
  async close(): Promise<void> {
    this.#task.stop()
    await this.#save().catch((error: unknown) => this.#warnUnsaved(error))
    this.#isClosed = true
  }

  #find(key: string): StoredEvent | undefined {
    const event = this.#byKey.get(key)
    return event && this.#isListed(event) ? event : undefined
  }

  /** An event that a wrong clock has dated far ahead must not stay until that date. */
  #isListed({ lastMs }: StoredEvent): boolean {
    return Math.abs(this.#host.clock.now() - lastMs) < LISTED_MS
  }

  /** Forgets what is no longer listed. False if the name has no room even so. */
  #makeRoom(name: string): boolean {
    let count = 0
    for (const [key, event] of this.#byKey) {
      if (!this.#isListed(event)) this.#byKey.delete(key)
      else if (event.name === name) count++
    }
    return count < MAX_EVENTS
  }

  async #write(): Promise<void> {
    if (this.#isSaved || this.#isClosed) return
    this.#isSaved = true
    const text = JSON.stringify({ version: VERSION, events: [...this.#byKey.values()] })
    try {
      await replaceLater(this.#host.disk, this.#path, TMP_SUFFIX, [Buffer.from(text)])
    } catch (error) {
      this.#isSaved = false
      throw error
    }
  }

  #warnUnsaved(error: unknown): void {
    this.#host.logger.warn('the recent events cannot be saved', { path: this.#path, error: String(error) })
  }
}

function readEvents({ disk, logger }: Host, path: string): StoredEvent[] {
  try {
    const text = readTextFile(disk, path)
    if (text === null) return []
    const { version, events } = JSON.parse(text)
    if (version === VERSION && Array.isArray(events) && events.every(isEvent)) return events
    logger.warn('the recent events have an unknown format, and are not listed', { path })
  } catch (error) {
    logger.warn('the recent events cannot be read', { path, error: String(error) })
  }
  return []
}

function isEvent({ name, subject, topic, count, firstMs, lastMs }: StoredEvent): boolean {
  const hasTexts = [name, subject.id, topic].every((text) => typeof text === 'string')
  return hasTexts && SUBJECT_TYPES.includes(subject.type) && [count, firstMs, lastMs].every(Number.isFinite)
}
