// How this machine's clock compares with those of the other nodes.

import { type Family, single } from '../../host/metrics/exposition.ts'

export interface ClockReport {
  readonly offsetMs: number
  readonly isAlarmed: boolean
}

export function clockFamilies(report: ClockReport): Family[] {
  return [
    single(
      'milena_clock_offset_seconds',
      'gauge',
      "How far this machine's clock is ahead of the time that the node acts on; negative if behind, 0 within 2 s.",
      () => report.offsetMs / 1000,
    ),
    single(
      'milena_clock_alarm',
      'gauge',
      "1 while this machine's clock differs from the other nodes' or cannot be confirmed, otherwise 0.",
      () => Number(report.isAlarmed),
    ),
  ]
}
