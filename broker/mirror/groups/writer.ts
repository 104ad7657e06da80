// Stores copied offsets at a group's coordinator. The check and the write are one event there, so no local commit or
// join can come between them.
//
// A copy is marked in its own record, and whatever a client writes lacks the mark. A group has moved here for a topic
// once it has an unmarked offset of that topic. A share group has one mark for all its topics.

import { groupOffsets } from '../../../client/admin/group-offsets.ts'
import { asClientError, ClientError } from '../../../client/errors.ts'
import { partitionKey } from '../../../client/partitions.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import {
  copiedOffsetRecord,
  copiedShareGroupRecord,
  isCopiedOffset,
  isCopiedShareGroup,
} from '../../coordinator/group/copy-marks.ts'
import type { GroupMachine, GroupOutcome } from '../../coordinator/group/model/group-machine.ts'
import type { GroupRecord } from '../../coordinator/group/model/group-records.ts'
import { initializeState } from '../../coordinator/group/share/requests.ts'
import { shareGroup } from '../../coordinator/group/share/share-group.ts'
import { stateRecord } from '../../coordinator/group/share/share-records.ts'
import { stateInitialized } from '../../coordinator/group/share/state-plans.ts'
import { NO_STATE, type StatePartitions, withPartitions } from '../../coordinator/group/share/state-topics.ts'
import { ADDS_STATE } from '../../coordinator/runtime/coordinator-runtime.ts'
import { mirrorLinks } from '../../metadata/mirrored-topics.ts'
import { type CopiedGroup, CopyOffsets, type CopyResult } from '../calls.ts'
import type { MirrorContext } from '../context.ts'

/** A copy is written again after this part of its retention, so it does not expire while the source has it. */
const RENEWAL_FRACTION = 0.1

const COPIED: CopyResult = { errorCode: ErrorCode.NONE, hasMoved: false, isBehind: false }
export const failedCopy = (errorCode: number): CopyResult => ({ ...COPIED, errorCode })

type Plan = readonly [result: CopyResult, records: readonly GroupRecord[], onApplied?: () => void]

export function serveOffsetCopies(context: MirrorContext): void {
  // The copy of a share group takes several steps, and the next one must compare with its result.
  const shareCopies = new Semaphore(1)
  context.privateCalls.serve(CopyOffsets, async ({ groups }) => {
    const commit = (copy: CopiedGroup) => write(context, copy, (machine) => planCommits(machine, copy))
    const copyAll = () => Promise.all(groups.map((one) => (one.isShare ? copyShareGroup(context, one) : commit(one))))
    return { results: await (groups.some(({ isShare }) => isShare) ? shareCopies.run(copyAll) : copyAll()) }
  })
}

/** Each step of a promotion changes the version of a topic's link, which fences the readings from before that step. */
function write({ groups, metadata }: MirrorContext, copy: CopiedGroup, plan: (machine: GroupMachine) => Plan) {
  const isCurrent = ({ name, topicId, linkVersion }: CopiedGroup['topics'][number]) =>
    groups.topics.idOf(name) === topicId && mirrorLinks(metadata.image.configs).get(name)?.version === linkVersion
  return groups.run<CopyResult>(
    copy.groupId,
    (machine, reply): GroupOutcome => {
      const [result, records, onApplied]: Plan = copy.topics.every(isCurrent)
        ? plan(machine)
        : [failedCopy(ErrorCode.FENCED_STATE_EPOCH), []]
      const applied = () => {
        onApplied?.()
        reply.send(result)
      }
      return { records, inPieces: true, applied, refused: (code) => reply.sendError(code) }
    },
    failedCopy,
    ADDS_STATE,
  )
}

function planCommits(machine: GroupMachine, { groupId, topics }: CopiedGroup): Plan {
  const { offsets, config } = machine
  const group = machine.groups.get(groupId)
  if (group?.type === 'share') return [{ ...COPIED, hasMoved: true, isBehind: true }, []]
  const hasMembers = group?.isEmpty === false
  const own = offsets
    .partitionsOf(groupId)
    .filter((at) => !offsets.all(groupId, at.topic, at.partition).every(isCopiedOffset))
  const moved = new Set(own.map(({ topic }) => topic))
  const renewBeforeMs = machine.now() - RENEWAL_FRACTION * config.get('offsets.retention.minutes') * 60_000
  const result = { ...COPIED }
  const records: GroupRecord[] = []
  for (const { name: topic, topicId, partitions } of topics) {
    const hasMoved = moved.has(topic) || (hasMembers && group.isSubscribedTo(topic))
    result.hasMoved ||= hasMoved
    for (const { partition, offset, metadata } of partitions) {
      const stored = offsets.get(groupId, topic, partition)
      const isSame = stored?.offset === offset && stored.metadata === metadata
      if (hasMoved) result.isBehind ||= (stored?.offset ?? 0n) < offset
      else if (hasMembers) result.errorCode ||= isSame ? ErrorCode.NONE : ErrorCode.NON_EMPTY_GROUP
      else if (!isSame || stored.commitTimestamp < renewBeforeMs) {
        records.push(copiedOffsetRecord({ groupId, topic, partition }, { offset, metadata, topicId }, machine.now()))
      }
    }
  }
  return [result, records]
}

/** Takes the steps of AlterShareGroupOffsets. */
async function copyShareGroup(context: MirrorContext, copy: CopiedGroup): Promise<CopyResult> {
  const { groups, shareState, local } = context
  const { groupId } = copy
  const stored = await groupOffsets(local, { id: groupId, type: 'share' }).catch(asClientError)
  if (stored instanceof ClientError) return failedCopy(stored.errorCode)
  const starts = new Map(stored.map((one) => [partitionKey(one), one.offset]))
  const wanted = new Map<string, number>()
  let isBehind = false
  const differing = copy.topics.flatMap(({ name, topicId, partitions: all }) => {
    const partitions = all.flatMap(({ partition, offset }) => {
      const start = starts.get(partitionKey({ topic: name, partition }))
      wanted.set(`${topicId}/${partition}`, Number(offset))
      isBehind ||= (start ?? 0n) < offset
      return start === offset ? [] : partition
    })
    return partitions.length === 0 ? [] : { name, topicId, partitions }
  })
  const senderEpoch = shareState.senderEpoch(groupId)
  let topics: StatePartitions[] = []
  const result = await write(context, copy, (machine) => {
    const group = shareGroup(machine, groupId)
    const { groupEpoch = 0, state = NO_STATE } = group ?? {}
    const hasMoved = machine.groups.has(groupId) && !isCopiedShareGroup(machine, groupId)
    if (hasMoved) return [{ ...COPIED, hasMoved, isBehind }, []]
    if (differing.length === 0) return [COPIED, []]
    const stateEpoch = groupEpoch + 1
    topics = differing.map((topic) => ({ ...topic, stateEpoch }))
    const next = { ...state, initializing: withPartitions(state.initializing, topics) }
    const reserve = () => {
      // A member that joins meanwhile leaves these partitions alone.
      shareGroup(machine, groupId)!.initializingSince = machine.host.clock.monotonic()
    }
    return [COPIED, [copiedShareGroupRecord(groupId, stateEpoch), stateRecord(groupId, next)], reserve]
  })
  if (result.errorCode !== ErrorCode.NONE || topics.length === 0) return result
  const startOf = (topicId: string, partition: number) => wanted.get(`${topicId}/${partition}`)!
  const codeOf = await initializeState(shareState, groupId, senderEpoch, topics, startOf)
  const codes = topics.flatMap(({ topicId, partitions }) => partitions.map((partition) => codeOf(topicId, partition)))
  const done = topics.map((one) => ({ ...one, partitions: one.partitions.filter((at) => !codeOf(one.topicId, at)) }))
  const recordingError = await groups.run<number>(
    groupId,
    (machine, reply) => stateInitialized(machine, groupId, topics, done, reply),
    (errorCode) => errorCode,
  )
  return { ...COPIED, errorCode: codes.find((code) => code !== ErrorCode.NONE) ?? recordingError }
}
