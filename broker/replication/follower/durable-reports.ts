// A follower whose fetch is waiting at the leader cannot use it to acknowledge an fsync, and so it sends a report.
//
// A report is only a shortcut: the next fetch states the same offsets, so one that is lost or ignored costs time alone.

import type { Host } from '../../../host/host.ts'
import { array, int32, int64, uuid, versions } from '../../../protocol/schema.ts'
import { directCall, type PrivateCalls } from '../../network/peers/private-calls.ts'
import type { Partition } from '../partition.ts'
import type { Follower } from './follower.ts'

export const ReportDurable = directCall(
  'ReportDurable',
  versions(0, 0, { flexible: 0 }),
  {
    brokerId: int32(),
    brokerEpoch: int64(),
    partitions: array({ topicId: uuid(), index: int32(), leaderEpoch: int32(), offset: int64() }),
  },
  {},
)

const TIMEOUT_MS = 2000
/** After a report has failed, the fetcher does without for so long, because each loss would stall writes. */
const RETRY_AFTER_MS = 10_000

export function serveDurableReports(
  calls: PrivateCalls,
  find: (topicId: string, index: number) => Partition | undefined,
): void {
  calls.serve(ReportDurable, ({ brokerId, brokerEpoch, partitions }) => {
    for (const { topicId, index, leaderEpoch, offset } of partitions) {
      const partition = find(topicId, index)
      if (partition?.leaderEpoch !== leaderEpoch) continue
      partition.leader?.onFollowerReport({ brokerId, brokerEpoch, offset: Number(offset) })
    }
    return {}
  })
}

export interface DurableReportsOptions {
  readonly host: Pick<Host, 'clock' | 'timers'>
  readonly calls: Pick<PrivateCalls, 'toBroker'>
  readonly leaderId: number
  readonly sender: () => { readonly brokerId: number; readonly brokerEpoch: bigint }
  /** False for Kafka. */
  readonly leaderTakesReports: () => boolean
}

/** The reports of one fetcher. One is in flight at a time, and the next carries all that has happened meanwhile. */
export class DurableReports {
  readonly #options: DurableReportsOptions
  readonly #unreported = new Set<Follower>()
  #isSending = false
  #retryAtMs = Number.NEGATIVE_INFINITY

  constructor(options: DurableReportsOptions) {
    this.#options = options
  }

  get areAvailable(): boolean {
    return this.#options.host.clock.monotonic() >= this.#retryAtMs && this.#options.leaderTakesReports()
  }

  /** The report waits for the end of the turn, in which more fsyncs may end, or a fetch may take its place. */
  add(follower: Follower): void {
    this.#unreported.add(follower)
    if (this.#isSending) return
    this.#isSending = true
    this.#options.host.timers.endOfTurn(() => void this.#send())
  }

  /** A fetch carries the follower's offset. */
  remove(follower: Follower): void {
    this.#unreported.delete(follower)
  }

  async #send(): Promise<void> {
    const { host, calls, leaderId, sender } = this.#options
    while (this.#unreported.size > 0) {
      const partitions = [...this.#unreported].filter((follower) => follower.mayFetchAhead).map(entryOf)
      this.#unreported.clear()
      if (partitions.length === 0 || !this.areAvailable) break
      const response = await calls.toBroker(leaderId, ReportDurable, { ...sender(), partitions }, TIMEOUT_MS)
      if (response === null) this.#retryAtMs = host.clock.monotonic() + RETRY_AFTER_MS
    }
    this.#isSending = false
  }
}

function entryOf(follower: Follower) {
  follower.verifyAcknowledgement()
  const { topicId, index, leaderEpoch, acknowledgedOffset } = follower
  return { topicId, index, leaderEpoch, offset: BigInt(acknowledgedOffset) }
}
