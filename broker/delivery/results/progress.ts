// The progress that workers report with their renewals. It is only in the leader's memory, and belongs to one attempt.

import type { InFlightRun } from '../share/in-flight/in-flight-run.ts'
import type { SharePartition } from '../share/share-partition.ts'

/** Of the JSON text, in bytes. */
export const MAX_PROGRESS_SIZE = 1024
/** For all groups of a broker. The job that has been silent for longest gives way. */
const MAX_REPORTS = 20_000

const keyOf = ({ key }: SharePartition, offset: number): string =>
  `${key.groupId} ${key.topicId} ${key.partition} ${offset}`

export class Progress {
  readonly #reports = new Map<string, { readonly holderId: string; readonly text: string }>()

  report(share: SharePartition, offset: number, holderId: string, text: string): void {
    this.forget(share, offset)
    // The text may be a slice of a whole request, which it would keep in memory.
    this.#reports.set(keyOf(share, offset), { holderId, text: Buffer.from(text).toString() })
    if (this.#reports.size > MAX_REPORTS) this.#reports.delete(this.#reports.keys().next().value!)
  }

  forget(share: SharePartition, offset: number): void {
    if (this.#reports.size > 0) this.#reports.delete(keyOf(share, offset))
  }

  /** Empty unless the record's last holder has reported any. */
  of(share: SharePartition, offset: number, run: InFlightRun | undefined): string {
    const report = this.#reports.get(keyOf(share, offset))
    return report !== undefined && report.holderId === run?.holderId ? report.text : ''
  }
}
