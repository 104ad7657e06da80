// Counts a group's dead letters by cause, and a queue's delayed messages by due time.

import type { QueueGroup } from '../access.ts'
import type { QueueContext } from '../context.ts'
import { CAUSES, listLetters } from './sources.ts'

const COUNT_LIMIT_MS = 2000
const MINUTE_MS = 60_000
const BUCKET_MINUTES = [1, 5, 15, 60, 180, 720, 1440, 10_080]
/** A year has half a million minutes, so the leaders count by the minute only if the chart can show finer buckets. */
const COARSE_MINUTES = 180
const MAX_BUCKETS = 60

export async function countCauses(context: QueueContext, target: QueueGroup) {
  const { clock } = context.services.host
  const endMs = clock.monotonic() + COUNT_LIMIT_MS
  const causes = CAUSES.map((cause) => ({ cause, count: 0 }))
  let complete = false
  for await (const { letters, isLast } of listLetters(context, target)) {
    for (const { cause } of letters) causes[CAUSES.indexOf(cause)]!.count++
    complete = isLast
    if (clock.monotonic() > endMs) break
  }
  return { causes: causes.filter(({ count }) => count > 0), complete }
}

/** The buckets are as short as they can be for the time from now to the last message. */
export async function countDueTimes({ services }: QueueContext, topic: string) {
  const countBy = async (stepMinutes: number) => {
    const counted = await services.delay.countWaiting(topic, stepMinutes)
    const spanMs = (counted.buckets.at(-1)?.startMs ?? 0) - services.host.clock.now()
    const minutes = BUCKET_MINUTES.find((one) => spanMs <= one * MINUTE_MS * MAX_BUCKETS) ?? BUCKET_MINUTES.at(-1)!
    return { ...counted, minutes }
  }
  const coarse = await countBy(COARSE_MINUTES)
  const { count, isExact, buckets, minutes } = coarse.minutes < COARSE_MINUTES ? await countBy(1) : coarse
  const merged = Map.groupBy(buckets, ({ startMs }) => startMs - (startMs % (minutes * MINUTE_MS)))
  return {
    count,
    exact: isExact,
    bucket_minutes: minutes,
    buckets: Array.from(merged, ([start, parts]) => ({ start, count: parts.reduce((sum, one) => sum + one.count, 0) })),
  }
}
