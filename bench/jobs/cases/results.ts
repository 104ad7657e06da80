// Jobs that return 100 bytes: as many as possible, and one at a time for a caller that waits.

import { median } from '../../statistics.ts'
import { type Case, type Load, type Subject, throughput } from '../case.ts'

const result = { text: 'y'.repeat(89) }
/** The first half warms up. */
const MAX_CALLS = 2000

async function roundTrip(subject: Subject, { jobCount, body }: Load): Promise<number> {
  subject.work(1, () => {})
  const times: number[] = []
  while (times.length < Math.min(jobCount, MAX_CALLS)) {
    const startMs = performance.now()
    const returned = await subject.call(body)
    times.push(performance.now() - startMs)
    if (JSON.stringify(returned) !== JSON.stringify(result))
      throw new Error(`the result is ${JSON.stringify(returned)}`)
  }
  return median(times.slice(times.length >> 1))
}

export const withResults: Case = { name: 'results', unit: 'jobs/s', floor: 1.5, measure: throughput, result }

export const sendUntilWait: Case = { name: 'wait', unit: 'ms', floor: 1.5, measure: roundTrip, result }
