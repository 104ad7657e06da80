// The reports of all brokers at one time, added up, with the rates since the previous sample.

import type { NodeReport } from '../../../broker/api/service-port.ts'
import { delayTargetOf, viewSourceOf } from '../../../broker/metadata/derived-topics.ts'
import type { MetadataImage } from '../../../broker/metadata/image.ts'
import type { Host } from '../../../host/host.ts'
import { GROUP_TOPIC, isInternalTopic, SHARE_TOPIC } from '../../../protocol/internal-topics.ts'

/** Per second. */
export interface Rates {
  recordsIn: number
  bytesIn: number
  bytesOut: number
}

export interface GroupSample {
  readonly id: string
  lag: number
  /** Partitions that `lag` leaves out. */
  uncountedCount: number
}

export interface Sample {
  readonly monotonicMs: number
  /** By broker id; null for a broker that is not fenced and did not respond. */
  readonly reports: ReadonlyMap<number, NodeReport | null>
  /** The rates of the topics that had traffic since the previous sample. */
  readonly rates: ReadonlyMap<string, Rates>
  readonly groups: ReadonlyMap<string, GroupSample>
  /** Every coordinator has reported. Otherwise whole groups, or partitions of share groups, may be missing. */
  readonly hasAllGroups: boolean
  readonly totals: {
    readonly timeMs: number
    /** null unless every live broker has reported now and in the previous sample. */
    readonly rates: Rates | null
    readonly lag: number
    readonly isLagComplete: boolean
  }
}

/** The topic with the dead letters of a queue's group, and the share group that reads it, have the same name. */
export const isDeadLetterName = (name: string): boolean => name.startsWith('dlq.g-')

/** Not one of the brokers' own topics, nor an inlet or a view, whose records are also those of another topic. */
export const isUserTopic = ({ configs }: MetadataImage, name: string): boolean =>
  !isInternalTopic(name) && delayTargetOf(configs, name) === null && viewSourceOf(configs, name) === null

export const COUNTERS = ['recordsIn', 'bytesIn', 'bytesOut'] as const
export const noRates = (): Rates => ({ recordsIn: 0, bytesIn: 0, bytesOut: 0 })

export function nextSample(
  previous: Sample | null,
  reports: Sample['reports'],
  image: MetadataImage,
  clock: Host['clock'],
): Sample {
  const monotonicMs = clock.monotonic()
  const rates = previous === null ? new Map<string, Rates>() : ratesSince(previous, reports, monotonicMs)
  const groups = groupsOf(reports)

  const total = noRates()
  for (const [name, rate] of rates) {
    if (isUserTopic(image, name)) for (const counter of COUNTERS) total[counter] += rate[counter]
    // A group with a label rule reads a view instead of the queue's topic.
    else if (viewSourceOf(image.configs, name) !== null) total.bytesOut += rate.bytesOut
  }
  let lag = 0
  for (const group of groups.values()) if (!isDeadLetterName(group.id)) lag += group.lag
  const hasRates = previous !== null && [...reports].every(([id, report]) => report && previous.reports.get(id))
  const shards = [GROUP_TOPIC, SHARE_TOPIC].flatMap((name) => image.topics.byName(name)?.partitions ?? [])
  const hasAllGroups = shards.every(({ leader }) => reports.get(leader))
  const isLagComplete = hasAllGroups && [...groups.values()].every(({ uncountedCount }) => uncountedCount === 0)
  const totals = { timeMs: clock.now(), rates: hasRates ? total : null, lag, isLagComplete }
  return { monotonicMs, reports, rates, groups, hasAllGroups, totals }
}

function ratesSince(previous: Sample, reports: Sample['reports'], monotonicMs: number): Map<string, Rates> {
  const seconds = (monotonicMs - previous.monotonicMs) / 1000
  const rates = new Map<string, Rates>()
  for (const [brokerId, report] of reports) {
    const earlier = previous.reports.get(brokerId)
    if (!report || !earlier) continue
    const before = new Map(earlier.topics.map((topic) => [topic.name, topic]))
    for (const topic of report.topics) {
      for (const counter of COUNTERS) {
        // A counter falls when its broker restarts or a partition leaves it.
        const growth = topic[counter] - (before.get(topic.name)?.[counter] ?? 0)
        if (growth <= 0) continue
        const rate = rates.get(topic.name) ?? noRates()
        rates.set(topic.name, rate)
        rate[counter] += growth / seconds
      }
    }
  }
  return rates
}

function groupsOf(reports: Sample['reports']): Map<string, GroupSample> {
  const groups = new Map<string, GroupSample>()
  const reported = [...reports.values()].flatMap((report) => report?.groups ?? [])
  for (const { id, lag, unreadableCount, uncommittedCount } of reported) {
    const group = groups.get(id) ?? { id, lag: 0, uncountedCount: 0 }
    groups.set(id, group)
    group.lag += lag
    group.uncountedCount += unreadableCount + uncommittedCount
  }
  return groups
}
