// Collects the changes of one heartbeat: its records, and the callbacks to run once those are in the log.

import type { GroupRecord } from '../model/group-records.ts'

/** State that is not in the log changes only in `whenApplied`, so that a refused write changes nothing. */
export interface Draft {
  readonly records: GroupRecord[]
  readonly whenApplied: (() => void)[]
}

/** Must be called only after the draft's records are in the log. */
export function runAll({ whenApplied }: Draft): void {
  for (const run of whenApplied) run()
}
