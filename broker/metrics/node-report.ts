// What one broker knows of the cluster's traffic and health. The console's overview adds up the reports of all brokers.
// The fields on health are read only by nodes of 0.4 and earlier, which have no list of problems.

import { DiskError } from '../../host/disk.ts'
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
import type { MetricSources } from './sources.ts'

const report = {
  /** Tells one process of the broker from the next. */
  startedAtMs: float64(),
  /** Only topics with a value that is not 0. The counters start again when the broker does. */
  topics: array({
    name: string(),
    recordsIn: float64(),
    bytesIn: float64(),
    bytesOut: float64(),
    belowMinIsrCount: int32(),
  }),
  /** The partitions of a share group are spread over several brokers; only its coordinator knows its members. */
  groups: array({
    id: string(),
    memberCount: int32(),
    lag: float64(),
    /** The longest time for which the group has not advanced in a partition with a record to read. */
    stalledForMs: float64(),
    /** The partitions that `lag` leaves out, as in `Gap`. The first release does not tell them. */
    unreadableCount: int32({ tag: 0 }),
    uncommittedCount: int32({ tag: 1 }),
    /** The partitions in which an open transaction has held the group back for too long. */
    heldBackCount: int32({ tag: 2 }),
  }),
  /** Sizes are -1 if they are unknown. */
  logDirs: array({ path: string(), isOffline: bool(), totalSize: float64(), freeSize: float64() }),
  /** The tiered topics with partitions whose uploads or retention fail, each with one of the causes. */
  failingTiers: array({ topic: string(), partitionCount: int32(), problem: string() }, { tag: 0 }),
  /** Why the broker cannot write snapshots or delete objects; empty if nothing is wrong. */
  bucketProblem: string({ tag: 1 }),
  /** The broker's milena.backup.enable. */
  backsUp: bool({ tag: 2 }),
}

export const DescribeNode = privateCall('DescribeNode', versions(0, 0, { flexible: 0 }), {}, report)
export type NodeReport = Body<typeof report>

/** What the service measures of an instance's broker: the groups are summed up, since users decide on their number. */
const measurement = { startedAtMs: report.startedAtMs, topics: report.topics, lag: float64() }

export const MeasureNode = privateCall('MeasureNode', versions(0, 0, { flexible: 0 }), {}, measurement)
export type NodeMeasurement = Body<typeof measurement>

type Sources = GroupSources &
  Pick<MetricSources, 'tiering' | 'groupStalls'> & {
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
    logDirs: logDirsOf(sources),
    failingTiers: failingTiersOf(sources),
    bucketProblem: sources.tiering?.bucketProblem ?? '',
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
  for (const { topic: name, recordsIn, bytesIn, bytesOut, leader } of sources.replicas.partitions()) {
    if (budget.isOver) await budget.next()
    const isBelowMinIsr = leader?.isBelowMinIsr === true
    if (recordsIn === 0 && bytesOut === 0 && !isBelowMinIsr) continue
    const sum = topics.get(name) ?? { name, recordsIn: 0, bytesIn: 0, bytesOut: 0, belowMinIsrCount: 0 }
    topics.set(name, sum)
    sum.recordsIn += recordsIn
    sum.bytesIn += bytesIn
    sum.bytesOut += bytesOut
    sum.belowMinIsrCount += Number(isBelowMinIsr)
  }
  return [...topics.values()]
}

async function groupsOf(sources: Sources): Promise<NodeReport['groups']> {
  const ranges = await groupRanges(sources)
  const { groupStalls } = sources
  const groups = new Map<string, Mutable<NodeReport['groups'][number]>>()
  const groupOf = (id: string) => {
    const group = groups.get(id) ?? {
      id,
      memberCount: 0,
      lag: 0,
      stalledForMs: 0,
      unreadableCount: 0,
      uncommittedCount: 0,
      heldBackCount: 0,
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
    if (lag(position) === 0) continue
    const group = groupOf(position.labels.consumergroup)
    group.lag += lag(position)
    group.stalledForMs = Math.max(group.stalledForMs, groupStalls.stalledForMs(position))
    group.heldBackCount += Number(groupStalls.isHeldBack(position))
  }
  return [...groups.values()]
}

function failingTiersOf({ tiering }: Sources): NodeReport['failingTiers'] {
  const failing = [...(tiering?.partitions() ?? [])].filter(({ problem }) => problem !== null)
  return Array.from(
    Map.groupBy(failing, ({ topic }) => topic),
    ([topic, all]) => ({ topic, partitionCount: all.length, problem: all[0]!.problem! }),
  )
}

function logDirsOf({ host, replicas }: Sources): NodeReport['logDirs'] {
  const unknown = { totalSize: -1, freeSize: -1 }
  const spaceOf = (path: string) => {
    try {
      return host.disk.space(path)
    } catch (error) {
      if (error instanceof DiskError) return unknown
      throw error
    }
  }
  const online = replicas.directories.filter(({ isOffline }) => !isOffline)
  return [
    ...online.map(({ path }) => ({ path, isOffline: false, ...spaceOf(path) })),
    ...replicas.placement.offlinePaths.map((path) => ({ path, isOffline: true, ...unknown })),
  ]
}
