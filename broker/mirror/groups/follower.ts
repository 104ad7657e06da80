// Keeps the offsets of this cluster's groups in line with those of a mirror's source.
//
// A reading is applied once the copies hold all that the source had when it was taken. After a forced promotion, a
// group is therefore not ahead of the output that it has written to other mirrored topics.

import { batchesOf, mapConcurrently } from '../../../client/admin/batches.ts'
import type { GroupRef } from '../../../client/admin/group-offsets.ts'
import { byTopic } from '../../../client/partitions.ts'
import { Retries } from '../../../client/retries.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { GROUP_TOPIC } from '../../../protocol/internal-topics.ts'
import { MirrorError, type MirrorFinding, type MirrorObstacle, type MirrorSettings } from '../../../protocol/mirrors.ts'
import { type CopiedGroup, CopyOffsets, type CopyResult } from '../calls.ts'
import type { MirrorContext } from '../context.ts'
import { groupObstacles } from '../control/obstacles.ts'
import { type RangeOf, type ReportOf, readReports, readSourceRanges } from '../control/positions.ts'
import { isUnpromoted, type LinkedTopic, linkedTopics } from '../links.ts'
import { findingAbout } from '../problems.ts'
import { isRecreated, type Source } from '../source.ts'
import { copiedGroups, noteGroups } from './copied.ts'
import { GROUPS_PER_REQUEST, namedGroups, readGroups, type SourceGroup, type SourceGroups } from './reader.ts'
import { failedCopy } from './writer.ts'

/** A reading waits this long for a backlog or a stuck partition, or for as long as the source is away. */
const MAX_HOLD_MS = 10_000
const WRITE_TIMEOUT_MS = 10_000
/** A coordinator gets this long to learn that the topics have stopped. */
const PROPAGATION_MS = 3000

interface Reading extends SourceGroups {
  readonly topics: readonly LinkedTopic[]
  readonly rangeOf: RangeOf
  readonly atMs: number
}

type Written = SourceGroup & CopyResult

export interface LastCopy {
  readonly obstacles: readonly MirrorObstacle[]
  /** Writes the offsets again once the topics have stopped, when no earlier reading can overwrite them any more. */
  end(stopped: readonly LinkedTopic[]): Promise<void>
}

const misnamed = ({ absent }: SourceGroups, { groups = [] }: MirrorSettings) =>
  absent.filter((id) => groups.includes(id))

export const unreadGroups = (read: SourceGroups, settings: MirrorSettings): MirrorFinding[] => [
  ...findingAbout(
    'warning',
    'groups',
    'offsets are not copied without the right Describe on their group',
    read.refused,
  ),
  ...findingAbout('warning', 'groups', 'these are named, but have no offsets at the source', misnamed(read, settings)),
]

export class GroupFollower {
  readonly #context: MirrorContext
  readonly #source: Source
  readonly #known = new Map<string, GroupRef>()
  /** By topic: the groups that had members at the source during its last copy. */
  readonly #leftBehind = new Map<string, string[]>()
  #held: Reading | null = null
  #findings: readonly MirrorFinding[] = []
  /** Why the latest round has not copied some offsets. */
  #failures: readonly string[] = []
  #idsInFindings: readonly string[] = []
  #idsInLastCopy: readonly string[] = []

  constructor(context: MirrorContext, source: Source) {
    this.#context = context
    this.#source = source
  }

  get findings(): MirrorFinding[] {
    const message = 'these still had members at the source during the promotion, whose later commits are not copied'
    const leftBehind = findingAbout('warning', 'groups', message, [...this.#leftBehind.values()].flat())
    return [...this.#findings, ...this.#failureFindings(), ...leftBehind]
  }

  /** No round follows the promotion of the last topic, so a warning would then never end. */
  #failureFindings(): MirrorFinding[] {
    if (this.#failures.length === 0) return []
    return linkedTopics(this.#context.metadata.image, this.#source.definition).some(isUnpromoted)
      ? findingAbout('warning', 'groups', 'some offsets are not copied at present', this.#failures)
      : findingAbout('note', 'groups', 'the last copy of some offsets has failed', this.#failures)
  }

  /** The groups that the findings, or the error of a last copy, may name. */
  get mentionedIds(): Set<string> {
    return new Set([this.#idsInFindings, this.#idsInLastCopy, ...this.#leftBehind.values()].flat())
  }

  /** The source's groups that have offsets in unpromoted topics. */
  get ids(): string[] {
    return [...this.#known.keys()]
  }

  /** A reading waits at least for the next round, so the leaders have fetched again and have seen any divergence. */
  async follow(): Promise<void> {
    if (!(await this.#applyHeld())) return
    const { metadata, host } = this.#context
    const topics = linkedTopics(metadata.image, this.#source.definition).filter(
      ({ link }) => link.state === 'mirroring' || link.state === 'draining',
    )
    if (topics.length === 0) return
    const read = await this.#read(topics, false)
    if (read.groups.length === 0) return await this.#report(read, [])
    this.#held = {
      ...read,
      topics,
      rangeOf: await readSourceRanges(this.#source, topics),
      atMs: host.clock.monotonic(),
    }
  }

  /** Copies the offsets of drained topics, and rejects if any may be missing. */
  async copyLast(topics: readonly LinkedTopic[]): Promise<LastCopy> {
    // An old Kafka would create this topic if it was asked for by name.
    const visible = await this.#source.topics(null)
    const lacksLeader = (name: string) => visible.get(name)?.partitions.some(({ leaderId }) => leaderId < 0)
    if (lacksLeader(GROUP_TOPIC)) throw incomplete("some of the source's groups have no coordinator")
    // The login may not see the groups' topic. A source that is starting would then seem to have no groups.
    const offline = topics.find(({ name }) => lacksLeader(name))
    if (offline !== undefined) throw incomplete(`a partition of ${offline.name} has no leader at the source`)
    const read = await this.#read(topics, true)
    this.#idsInLastCopy = read.mentionedIds
    if (read.gaps[0] !== undefined) throw incomplete(read.gaps[0])
    const reportOf = await readReports(this.#context, this.#source.definition.name)
    const unsure = topics.find((topic) => topic.partitions.some((_, index) => endOf(reportOf, topic, index) === null))
    if (unsure !== undefined) throw incomplete(`${unsure.name} is being compared with the source`)
    const writeAll = async (linked: readonly LinkedTopic[]): Promise<Written[]> => {
      const retries = new Retries(this.#context.host, PROPAGATION_MS)
      let written: Written[]
      do written = await this.#write(read.groups, linked, reportOf)
      while (written.some(isFenced) && (await retries.wait()))
      await this.#report(read, written)
      const failed = written.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
      if (failed !== undefined) throw incomplete(failureOf(failed))
      return written
    }
    const written = await writeAll(topics)
    const byName = new Map(topics.map((topic) => [topic.name, topic]))
    // A share group's lag leaves out the records that it has completed.
    const isUnfinished = ({ offsets, hasMoved }: Written) =>
      !hasMoved &&
      offsets.some(
        ({ topic, partition, offset, shareLag = null }) =>
          shareLag !== null && offset + shareLag < (endOf(reportOf, byName.get(topic)!, partition) ?? 0n),
      )
    const idsOf = (applies: (group: Written) => boolean) =>
      written
        .filter(applies)
        .map(({ id }) => id)
        .sort()
    const obstacles = [
      ...groupObstacles('refused', read.refused),
      ...groupObstacles('absent', misnamed(read, this.#source.definition.settings)),
      ...groupObstacles(
        'behind',
        idsOf(({ isBehind }) => isBehind),
      ),
      ...groupObstacles('unfinished', idsOf(isUnfinished)),
      ...groupObstacles(
        'active',
        idsOf(({ hasMembers }) => hasMembers),
      ),
    ]
    const end: LastCopy['end'] = async (stopped) => {
      await writeAll(stopped)
      for (const { name } of topics) this.#leftBehind.set(name, [])
      for (const { id, offsets } of read.groups.filter(({ hasMembers }) => hasMembers)) {
        for (const [topic] of byTopic(offsets)) this.#leftBehind.get(topic)!.push(id)
      }
    }
    return { obstacles, end }
  }

  async #report(read: SourceGroups, written: readonly Written[], lateTopics: readonly string[] = []): Promise<void> {
    this.#idsInFindings = read.mentionedIds
    const failed = written.filter((one) => one.errorCode !== ErrorCode.NONE && !isFenced(one))
    this.#failures = [...read.gaps, ...failed.map(failureOf)]
    this.#findings = [
      ...unreadGroups(read, this.#source.definition.settings),
      ...findingsOf(written),
      ...findingAbout(
        'note',
        'groups',
        'their offsets may be ahead of what they have written to these topics',
        lateTopics,
      ),
    ]
    const copied = written.filter(({ errorCode, isBehind }) => errorCode === ErrorCode.NONE && !isBehind)
    await noteGroups(this.#context, this.#source, copied, read.absent)
  }

  async #read(linked: readonly LinkedTopic[], isLast: boolean): Promise<SourceGroups> {
    const topics = new Map(linked.map(({ name, partitions }) => [name, partitions.length]))
    const { definition } = this.#source
    const known = [
      ...namedGroups(definition.settings),
      ...copiedGroups(this.#context, definition),
      ...this.#known.values(),
    ]
    const read = await readGroups(await this.#source.client(), { topics, requireStable: isLast, known })
    // A last copy may be of only some of the topics.
    if (!isLast && read.gaps.length === 0) for (const { id } of known) this.#known.delete(id)
    for (const { id, type } of read.groups) this.#known.set(id, { id, type })
    return read
  }

  /** Resolves to false if the reading has to wait. */
  async #applyHeld(): Promise<boolean> {
    const reading = this.#held
    if (reading === null) return true
    const { host, metadata } = this.#context
    const reportOf = await readReports(this.#context, this.#source.definition.name)
    const versions = new Map(
      linkedTopics(metadata.image, this.#source.definition).map((one) => [one.id, one.link.version]),
    )
    const topics = reading.topics.filter(({ id, link }) => versions.get(id) === link.version)
    const late = topics.filter((topic) => !hasArrived(topic, reportOf, reading.rangeOf)).map(({ name }) => name)
    if (late.length > 0 && host.clock.monotonic() - reading.atMs < MAX_HOLD_MS) return false
    const atSource = await this.#source.topics(topics.map(({ name }) => name))
    const same = topics.filter(({ name, link }) => atSource.has(name) && !isRecreated(link, atSource.get(name)!))
    this.#held = null
    await this.#report(reading, await this.#write(reading.groups, same, reportOf), late)
    return true
  }

  async #write(groups: readonly SourceGroup[], topics: readonly LinkedTopic[], reportOf: ReportOf): Promise<Written[]> {
    const { groups: coordinator, local, privateCalls } = this.#context
    const byName = new Map(topics.map((topic) => [topic.name, topic]))
    const copies = groups.map((group) => ({ group, copy: clamped(group, byName, reportOf) }))
    const due = copies.filter(({ copy }) => copy.topics.length > 0)
    if (due[0] !== undefined && coordinator.partitionOf(due[0].group.id) === undefined) {
      // The first search for a coordinator creates the groups' topic.
      await local.toGroupCoordinator(due[0].group.id, 'DescribeGroups', { groups: [due[0].group.id] })
    }
    const shards = Map.groupBy(due, ({ group }) => coordinator.partitionToBeOf(group.id))
    const written: Written[] = []
    await mapConcurrently([...shards], async ([index, own]) => {
      for (const batch of batchesOf(own, GROUPS_PER_REQUEST)) {
        const request = { groups: batch.map(({ copy }) => copy) }
        const response = await privateCalls.toLeader(GROUP_TOPIC, index, CopyOffsets, request, WRITE_TIMEOUT_MS)
        const unanswered = failedCopy(ErrorCode.COORDINATOR_NOT_AVAILABLE)
        written.push(...batch.map(({ group }, at) => ({ ...group, ...(response?.results[at] ?? unanswered) })))
      }
    })
    return written
  }
}

const incomplete = (reason: string) => new MirrorError('refused', `the groups' offsets are incomplete: ${reason}`)
const isFenced = ({ errorCode }: Written): boolean => errorCode === ErrorCode.FENCED_STATE_EPOCH

/** The result is null unless the source's offsets are known to mean the same records here. */
function endOf(reportOf: ReportOf, topic: LinkedTopic, index: number): bigint | null {
  const report = reportOf(topic, index)
  return report?.isVerified && !report.isFailed ? BigInt(report.committedOffset) : null
}

/** A forced promotion would abort an open transaction, so its records have not arrived before its marker has. */
function hasArrived(topic: LinkedTopic, reportOf: ReportOf, rangeOf: RangeOf): boolean {
  return topic.partitions.every((_, index) => {
    const [report, end] = [reportOf(topic, index), rangeOf(topic, index)?.endOffset]
    if (report?.isFailed) return true
    if (report === undefined || end === undefined) return false
    return report.committedOffset >= end && report.open.every(({ firstOffset }) => firstOffset >= end)
  })
}

function clamped(group: SourceGroup, linked: ReadonlyMap<string, LinkedTopic>, reportOf: ReportOf): CopiedGroup {
  const topics = byTopic(group.offsets).flatMap(([name, offsets]) => {
    const topic = linked.get(name)
    if (topic === undefined) return []
    const partitions = offsets.flatMap(({ partition, offset, metadata }) => {
      const end = endOf(reportOf, topic, partition)
      return end === null ? [] : { partition, offset: offset < end ? offset : end, metadata }
    })
    return partitions.length === 0 ? [] : { name, topicId: topic.id, linkVersion: topic.link.version, partitions }
  })
  return { groupId: group.id, isShare: group.type === 'share', topics }
}

const failureOf = ({ id, errorCode }: Written): string =>
  errorCode === ErrorCode.NON_EMPTY_GROUP
    ? `group ${id} has members here that read other topics (stop them for a moment)`
    : `group ${id} cannot be written here (${errorName(errorCode)})`

function findingsOf(written: readonly Written[]): MirrorFinding[] {
  const warn = (message: string, applies: (group: Written) => boolean) =>
    findingAbout(
      'warning',
      'groups',
      message,
      written.filter(applies).map(({ id }) => id),
    )
  return [
    ...warn(
      'these are in use in both clusters, so they process records twice',
      (one) => one.hasMoved && one.hasMembers,
    ),
    ...warn(
      'these are in use here and keep their offsets, although they have come further at the source',
      (one) => one.isBehind && !one.hasMembers,
    ),
  ]
}
