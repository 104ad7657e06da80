// Recovery cannot read the sequence numbers of damaged batches. Until a repair has restored them, a leader would store
// the retry of such a batch twice, or fail its producer with a sequence error.

import type { Host } from '../../host/host.ts'
import { hasProducerId, viewOf } from '../../protocol/records/batch.ts'
import { RECORDS } from '../../protocol/records/layout.ts'
import type { Log } from '../../storage/log/log.ts'

/** The other replicas may be down or damaged too, and producers must then go on. */
const MAX_WAIT_MS = 30_000

export function lacksSequences(log: Log): boolean {
  const report = log.recoveryReport
  if (report === null) return false
  return log.damage.some(({ damage }) => damage.offset >= report.fromOffset && damage.offset < report.logEndOffset)
}

export class SequenceRepair {
  readonly #clock: Host['clock']
  readonly #deadlineMs: number

  constructor(clock: Host['clock']) {
    this.#clock = clock
    this.#deadlineMs = clock.monotonic() + MAX_WAIT_MS
  }

  /** Whether a client's records have to wait for the repair. They have not been validated. */
  holdsBack(log: Log, records: Uint8Array): boolean {
    if (this.#clock.monotonic() >= this.#deadlineMs || records.length < RECORDS) return false
    return hasProducerId(viewOf(records), 0) && lacksSequences(log)
  }
}
