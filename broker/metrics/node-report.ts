// What one broker knows of the cluster's traffic. The console's overview adds up the reports of all brokers.

import { array, bool, float64, int32, string, versions } from '../../protocol/schema.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { type Body, type PrivateCalls, privateCall } from '../network/peers/private-calls.ts'
import {
  type GroupSources,
  groupGaps,
  groupPositions,
  groupRanges,
  machinesOf,
  reportBudget,
} from './group-positions.ts'
import { serveInstanceReports, totalLag } from './instance-report.ts'
import { lag } from './position.ts'

/** The unused fields keep the layout that release 0.8 decodes. */
const report = {
  /** Tells one process of the broker from the next. */
  startedAtMs: float64(),
  /** Only topics with a value that is not 0. The counters start again when the broker does. */
  topics: array({
    name: string(),
    recordsIn: float64(),
    bytesIn: float64(),
    bytesOut: float64(),
    unused: int32(),
  }),
  /** The partitions of a share group are spread over several brokers; only its coordinator knows its members. */
  groups: array({
    id: string(),
    memberCount: int32(),
    lag: float64(),
    unused: float64(),
    /** The partitions that `lag` leaves out, as in `Gap`. */
    unreadableCount: int32({ tag: 0 }),
    uncommittedCount: int32({ tag: 1 }),
  }),
  unused: array({ path: string(), isOffline: bool(), totalSize: float64(), freeSize: float64() }),
  /** The broker's milena.backup.enable. */
  backsUp: bool({ tag: 2 }),
}

export const DescribeNode = privateCall('DescribeNode', versions(0, 0, { flexible: 0 }), {}, report)
export type NodeReport = Body<typeof report>

/** What the service measures of an instance's broker: the groups are summed up, since users decide on their number. */
const measurement = { startedAtMs: report.startedAtMs, topics: report.topics, lag: float64() }

export const MeasureNode = privateCall('MeasureNode', versions(0, 0, { flexible: 0 }), {}, measurement)
export type NodeMeasurement = Body<typeof measurement>

type Sources = GroupSources & {
  readonly config: BrokerConfig
  readonly privateCalls: PrivateCalls
}
type Mutable<Value> = { -readonly [Key in keyof Value]: Value[Key] }

export function serveNodeReports(sources: Sources): void {
  const startedAtMs = sources.host.clock.now()
  sources.privateCalls.serve(DescribeNode, async () => ({
    startedAtMs,
    groups: await groupsOf(sources),
    topics: await topicsOf(sources),
    unused: [],
    backsUp: sources.config.get('milena.backup.enable'),
  }))
  sources.privateCalls.serve(MeasureNode, async () => ({
    startedAtMs,
    lag: await totalLag(sources),
    topics: await topicsOf(sources),
  }))
  serveInstanceReports(sources)
}

async function topicsOf(sources: Sources): Promise<NodeReport['topics']> {
  const budget = reportBudget(sources)
  const topics = new Map<string, Mutable<NodeReport['topics'][number]>>()
  for (const { topic: name, recordsIn, bytesIn, bytesOut } of sources.replicas.partitions()) {
    if (budget.isOver) await budget.next()
    if (recordsIn === 0 && bytesOut === 0) continue
    const sum = topics.get(name) ?? { name, recordsIn: 0, bytesIn: 0, bytesOut: 0, unused: 0 }
    topics.set(name, sum)
    sum.recordsIn += recordsIn
    sum.bytesIn += bytesIn
    sum.bytesOut += bytesOut
  }
  return [...topics.values()]
}

async function groupsOf(sources: Sources): Promise<NodeReport['groups']> {
  const ranges = await groupRanges(sources)
  const groups = new Map<string, Mutable<NodeReport['groups'][number]>>()
  const groupOf = (id: string) => {
    const group = groups.get(id) ?? {
      id,
      memberCount: 0,
      lag: 0,
      unused: 0,
      unreadableCount: 0,
      uncommittedCount: 0,
    }
    groups.set(id, group)
    return group
  }
  const budget = reportBudget(sources)
  for (const machine of machinesOf(sources.groups)) {
    await budget.forEach(machine.groups.values(), ({ groupId, members }) => {
      groupOf(groupId).memberCount = members.size
    })
  }
  for (const gap of groupGaps(sources, ranges, { withEmptyGroups: true })) {
    if (budget.isOver) await budget.next()
    if (gap === null) continue
    const group = groupOf(gap.labels.consumergroup)
    group.unreadableCount += gap.unreadableCount
    group.uncommittedCount += gap.uncommittedCount
  }
  for (const position of groupPositions(sources, ranges)) {
    if (budget.isOver) await budget.next()
    if (lag(position) !== 0) groupOf(position.labels.consumergroup).lag += lag(position)
  }
  return [...groups.values()]
}
