// What is wrong, from the metadata and the latest sample.

import { faultTextsOf } from '../../../../broker/api/service-port.ts'
import type { MetadataImage } from '../../../../broker/metadata/image.ts'
import { type GroupSample, isDeadLetterName, type Sample } from '../../../monitoring/overview/sample.ts'
import { type Finding, PROBLEM_KINDS, type Problem, type ProblemKind, type Subject } from './schemas.ts'
import type { Subjects } from './subjects.ts'
import { topicIndexOf } from './topic-index.ts'

const MAX_FINDINGS = 5
const STALLED_AFTER_MS = 60_000
const FULL_SHARE = 0.9

export type Found = readonly [ProblemKind, Finding]

export const isStalled = ({ stalledForMs }: GroupSample): boolean => stalledForMs >= STALLED_AFTER_MS

export function problemsOf(found: Iterable<Found>): Problem[] {
  const byKind = Map.groupBy(found, ([kind]) => kind)
  const order = Object.keys(PROBLEM_KINDS)
  return Array.from(byKind, ([kind, all]) => {
    const findings = all.map(([, finding]) => finding).sort((a, b) => b.value - a.value)
    return { kind, count: findings.length, findings: findings.slice(0, MAX_FINDINGS) }
  }).sort((a, b) => order.indexOf(a.kind) - order.indexOf(b.kind))
}

export function* brokerFindings(image: MetadataImage, { reports }: Sample): Generator<Found> {
  for (const broker of image.brokers.values()) {
    const { id, fenced } = broker
    const subject: Subject = { type: 'broker', id: String(id), name: `Broker ${id}` }
    const report = reports.get(id)
    const faults = faultTextsOf(broker)
    if (fenced) yield ['broker_down', { subject, value: 0 }]
    else if (faults.length > 0) yield ['broker_unhealthy', { subject, value: 0, faults }]
    else if (report === null) yield ['broker_silent', { subject, value: 0 }]
    if (report?.bucketProblem) yield ['bucket_failing', { subject, value: 0, error: report.bucketProblem }]
    for (const { path, isOffline, totalSize, freeSize } of report?.logDirs ?? []) {
      const used = totalSize > 0 ? 1 - freeSize / totalSize : 0
      if (isOffline) yield ['log_dir_offline', { subject, value: 0, path }]
      else if (used >= FULL_SHARE) yield ['disk_full', { subject, value: used, path }]
    }
  }
}

export function* partitionFindings(
  image: MetadataImage,
  { reports }: Sample,
  subjects: Subjects,
  isVisible: (topic: string) => boolean,
): Generator<Found> {
  const belowMinIsr = new Map<string, number>()
  for (const { name, belowMinIsrCount } of [...reports.values()].flatMap((report) => report?.topics ?? [])) {
    if (belowMinIsrCount > 0) belowMinIsr.set(name, (belowMinIsr.get(name) ?? 0) + belowMinIsrCount)
  }
  const { impaired } = topicIndexOf(image)
  for (const name of new Set([...impaired.keys(), ...belowMinIsr.keys()])) {
    if (!isVisible(name)) continue
    const { offline = 0, underReplicated = 0 } = impaired.get(name) ?? {}
    const refusing = belowMinIsr.get(name) ?? 0
    const subject = subjects.topic(name)
    if (offline > 0) yield ['offline_partitions', { subject, value: offline }]
    if (refusing > 0) yield ['below_min_isr', { subject, value: refusing }]
    if (underReplicated > 0) yield ['under_replicated', { subject, value: underReplicated }]
  }
}

/** For callers who may describe the cluster, because an error can name the store's address. */
export function* tierFindings(
  { reports }: Sample,
  subjects: Subjects,
  isVisible: (topic: string) => boolean,
): Generator<Found> {
  const failing = [...reports.values()].flatMap((report) => report?.failingTiers ?? [])
  for (const [name, all] of Map.groupBy(failing, ({ topic }) => topic)) {
    const value = all.reduce((sum, { partitionCount }) => sum + partitionCount, 0)
    if (isVisible(name)) yield ['uploads_failing', { subject: subjects.topic(name), value, error: all[0]!.problem }]
  }
}

export function* groupFindings(groups: Iterable<GroupSample>, sample: Sample, subjects: Subjects): Generator<Found> {
  for (const group of groups) {
    if (group.lag === 0) continue
    const finding = { subject: subjects.group(group.id), value: group.lag }
    if (isDeadLetterName(group.id)) {
      yield [sample.deadLettersGrewAt.has(group.id) ? 'dead_letters_growing' : 'dead_letters_waiting', finding]
    } else if (isStalled(group)) yield ['group_stalled', { ...finding, stalled_ms: group.stalledForMs }]
    if (group.heldBackCount > 0) yield ['group_held_back', { ...finding, value: group.heldBackCount }]
  }
}
