// Reports to the controller which log directory holds each replica (KIP-858). The controller needs that to know which
// partitions lose their leader when a directory fails, and a broker that starts with a directory missing needs it to
// know which partitions it must not recreate elsewhere.
//
// New assignments are sent in batches, and a failed request is retried. Source: AssignmentsManager.

import type { Logger, Timers } from '../../../host/host.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'

type Request = RequestOf<'AssignReplicasToDirs'>
export type SendAssignments = (directories: Request['directories']) => Promise<ResponseInputOf<'AssignReplicasToDirs'>>

/** Assignments per request, as in Kafka. */
const MAX_ASSIGNED = 2250
const COLLECT_MS = 20
const RETRY_MS = 1000

interface Assignment {
  readonly topicId: string
  readonly index: number
  readonly directoryId: string
}

export class DirectoryAssignments {
  readonly #timers: Timers
  readonly #logger: Logger
  readonly #send: SendAssignments
  readonly #waiting = new Map<string, Assignment>()
  #isScheduled = false
  #isStopped = false

  constructor({ timers, logger }: { timers: Timers; logger: Logger }, send: SendAssignments) {
    this.#timers = timers
    this.#logger = logger
    this.#send = send
  }

  add(topicId: string, index: number, directoryId: string): void {
    this.#waiting.set(`${topicId}-${index}`, { topicId, index, directoryId })
    this.#schedule(COLLECT_MS)
  }

  isPending(topicId: string, index: number): boolean {
    return this.#waiting.has(`${topicId}-${index}`)
  }

  /** Resolves to the controller's error code. Rejects with NotCommitted. */
  async sendOnce(topicId: string, index: number, directoryId: string): Promise<number> {
    const { errorCode, directories } = await this.#send(grouped([{ topicId, index, directoryId }]))
    return directories[0]?.topics[0]?.partitions[0]?.errorCode ?? errorCode
  }

  /** Resolves when the controller has accepted all assignments, or after about `limitMs`. */
  async whenAccepted(limitMs: number): Promise<void> {
    for (let waitedMs = 0; waitedMs < limitMs && this.#waiting.size > 0 && !this.#isStopped; waitedMs += COLLECT_MS) {
      await sleep(this.#timers, COLLECT_MS)
    }
  }

  stop(): void {
    this.#isStopped = true
  }

  #schedule(delayMs: number): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#timers.after(delayMs, () => {
      this.#isScheduled = false
      if (!this.#isStopped) void this.#sendSome()
    })
  }

  async #sendSome(): Promise<void> {
    const some = [...this.#waiting].slice(0, MAX_ASSIGNED)
    if (some.length === 0) return
    const problem = await this.#send(grouped(some.map(([, assignment]) => assignment))).then(
      ({ errorCode }) => (errorCode === ErrorCode.NONE ? null : errorName(errorCode ?? ErrorCode.NONE)),
      (error: unknown) => String(error),
    )
    if (problem === null) {
      // A partition error means that the replica is gone. An assignment that was replaced meanwhile stays queued.
      for (const [key, assignment] of some) if (this.#waiting.get(key) === assignment) this.#waiting.delete(key)
    } else if (!this.#isStopped)
      this.#logger.warn('the controller has not accepted the assignment of replicas to log directories', { problem })
    if (this.#waiting.size > 0) this.#schedule(problem === null ? COLLECT_MS : RETRY_MS)
  }
}

function grouped(assignments: readonly Assignment[]): Request['directories'] {
  const directories = new Map<string, Map<string, number[]>>()
  for (const { topicId, index, directoryId } of assignments) {
    const topics = directories.get(directoryId) ?? new Map<string, number[]>()
    const indexes = topics.get(topicId) ?? []
    indexes.push(index)
    topics.set(topicId, indexes)
    directories.set(directoryId, topics)
  }
  return Array.from(directories, ([id, topics]) => ({
    id,
    topics: Array.from(topics, ([topicId, indexes]) => ({
      topicId,
      partitions: indexes.map((partitionIndex) => ({ partitionIndex })),
    })),
  }))
}
