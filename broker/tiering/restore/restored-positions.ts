// Writes the positions of a snapshot's groups and forwarders through the coordinators of the restored node. A group's
// position is lowered to the end of its log, because one beyond that would make its group skip new records.

import { type GroupRef, type NewGroupOffset, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { ClientError, checked } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import type { Host } from '../../../host/host.ts'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { mapInWindows, OUTER_WINDOW_SIZE } from '../../../host/scheduling/in-windows.ts'
import { retry } from '../../../host/scheduling/retry.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { MOVES_TOPIC } from '../../../protocol/internal-topics.ts'
import { NO_REMOVALS } from '../../../protocol/share-removals.ts'
import { isSubscriber, owningGroup } from '../../../protocol/subscribers.ts'
import { partitionKey } from '../../../storage/remote/manifest.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { copiedOffsetRecord, copiedShareGroupRecord } from '../../coordinator/group/copy-marks.ts'
import type { GroupCoordinator } from '../../coordinator/group/group-coordinator.ts'
import type { GroupMachine } from '../../coordinator/group/model/group-machine.ts'
import type { GroupRecord } from '../../coordinator/group/model/group-records.ts'
import { shareGroup } from '../../coordinator/group/share/share-group.ts'
import type { MovesStore } from '../../coordinator/moves/moves-store.ts'
import { targetKeyOf } from '../../coordinator/moves/progress.ts'
import { truncated } from '../../coordinator/share/share-state.ts'
import type { ShareStateClient } from '../../coordinator/share/share-state-client.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { RestoreError } from '../../metadata/restore-progress.ts'
import { mergedPositions } from '../points/positions.ts'
import { offsetsIn, type SavedGroup } from '../points/saved-groups.ts'
import type { SavedShare, Snapshot } from '../points/snapshot.ts'
import { isPosition } from '../points/snapshot.ts'

/** The offsets of one request become one batch, of at most 1 MiB by default. Each record repeats the group's id. */
const MAX_COMMIT_SIZE = 256 * 1024
/** The longest topic name, and the other fields of an offset's record. */
const OFFSET_OVERHEAD = 320
/** A coordinator on another broker refuses more than 20,000. */
const MAX_WRITE_BATCHES = 5000
const RETRY = { maxAttempts: 30, firstMs: 1000, maxMs: 1000 }

export interface GroupOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly image: MetadataImage
  /** Acts as the broker. */
  readonly client: KafkaClient
  readonly shareState: Pick<ShareStateClient, 'read' | 'write'>
  readonly snapshot: Snapshot
  readonly signal: AbortSignal
}

export interface PositionsOptions extends GroupOptions {
  readonly groups: Pick<GroupCoordinator, 'run'>
  readonly moves: Pick<MovesStore, 'restore'>
}

/** Can be repeated. Rejects with RestoreError. */
export async function writePositions(options: PositionsOptions): Promise<void> {
  const { image, snapshot } = options
  await writeGroupPositions(options)
  const copied = snapshot.groups.filter((group) => group.isCopy || offsetsIn(group).some(([, , , , isCopy]) => isCopy))
  await mapInWindows(copied, (group) => withRetries(options, () => markCopies(options, group)))
  if (image.topics.byName(MOVES_TOPIC) !== undefined) await withRetries(options, () => writeMoves(options))
}

/** The part of `writePositions` that any node can write. */
export async function writeGroupPositions(options: GroupOptions): Promise<void> {
  const { image, snapshot } = options
  const consumerIds = new Set(snapshot.groups.filter(({ type }) => type !== 'share').map(({ id }) => id))
  const saved = snapshot.shares.filter(
    ({ groupId, topicId, partition }) =>
      image.topics.byId(topicId)?.partitions[partition] && !consumerIds.has(owningGroup(groupId)),
  )
  // A group that is loaded reads the cancellations once, so they come first.
  const cancellations = saved.filter((share) => !isPosition(share))
  await mapInWindows(cancellations, (share) => withRetries(options, () => writeShare(options, share)))
  const shares = saved.filter(isPosition)
  // A subscriber begins with a copy of its group's state, and a start offset can only rise. So a group begins at the
  // lowest start offset of its subscribers, and gets its own state after them.
  const starts = shares
    .toSorted((a, b) => b.startOffset - a.startOffset)
    .map(({ groupId, topicId, partition, startOffset }): SavedGroup => {
      return {
        id: owningGroup(groupId),
        type: 'share',
        offsets: [[image.topics.byId(topicId)!.name, partition, startOffset]],
      }
    })
  const { groups } = runBlocking(mergedPositions([snapshot, { groups: starts, shares: [] }]))
  await mapInWindows(groups, (group) => writeGroup(options, group), OUTER_WINDOW_SIZE)
  for (const ofSubscribers of [true, false]) {
    const states = shares.filter(({ groupId }) => isSubscriber(groupId) === ofSubscribers)
    await mapInWindows(states, (share) => withRetries(options, () => writeShare(options, share)))
  }
}

/** A forwarder whose target is restored empty starts again. Where release 0.4 has saved a target, its entry stays. */
async function writeMoves({ image, moves, snapshot: { partitions } }: PositionsOptions): Promise<void> {
  const table = Object.fromEntries(Object.values(partitions).flatMap((saved) => Object.entries(saved.moves ?? {})))
  const isVoid = (key: string) => partitions[targetKeyOf(image.topics, key) ?? ''] === undefined
  checked({ errorCode: await moves.restore(table, isVoid) }, MOVES_TOPIC)
}

const endOf = ({ partitions }: Snapshot, topicId: string, index: number): number =>
  partitions[partitionKey(topicId, index)]?.endOffset ?? 0

async function writeGroup(options: GroupOptions, group: SavedGroup & GroupRef): Promise<void> {
  const { host, config, image, client, snapshot } = options
  const restored = offsetsIn(group).flatMap(([topic, partition, offset, text = '']): NewGroupOffset[] => {
    const found = image.topics.byName(topic)
    if (found?.partitions[partition] === undefined) return []
    const fits = text.length <= config.get('offset.metadata.max.bytes')
    if (!fits)
      host.logger.warn('restore: the text of an offset exceeds offset.metadata.max.bytes', { group: group.id, topic })
    const lowered = BigInt(Math.min(offset, endOf(snapshot, found.id, partition)))
    return [{ topic, partition, offset: lowered, metadata: fits ? text : '' }]
  })
  const textSize = restored.reduce((longest, { metadata }) => Math.max(longest, Buffer.byteLength(metadata!)), 0)
  const count = Math.ceil(MAX_COMMIT_SIZE / (Buffer.byteLength(group.id) + textSize + OFFSET_OVERHEAD))
  for (let from = 0; from < restored.length; from += count) {
    await withRetries(options, () => setGroupOffsets(client, group, restored.slice(from, from + count)))
  }
}

async function writeShare({ image, shareState, snapshot }: GroupOptions, share: SavedShare): Promise<void> {
  const { groupId, topicId, partition, ...saved } = share
  const key = { groupId, topicId, partition }
  const { leaderEpoch } = image.topics.byId(topicId)!.partitions[partition]!
  const state = truncated(groupId, saved, endOf(snapshot, topicId, partition)) ?? saved
  const { stateEpoch, removals: ofReset } = checked(await shareState.read(key, leaderEpoch), `group ${groupId}`)
  // The position was set by a reset, which takes all records before it for skipped.
  const { knownOffset, ranges, resets } = state.removals ?? NO_REMOVALS
  const removals = ofReset && { ...ofReset, revision: ofReset.revision + 1, knownOffset, ranges, resets }
  for (let from = 0; from === 0 || from < state.batches.length; from += MAX_WRITE_BATCHES) {
    const batches = state.batches.slice(from, from + MAX_WRITE_BATCHES)
    checked(await shareState.write(key, { ...state, batches, removals, stateEpoch, leaderEpoch }), `group ${groupId}`)
  }
}

/** No request can write the marks of a mirror, so the coordinator adds them to what the requests have written. */
async function markCopies({ groups }: PositionsOptions, group: SavedGroup): Promise<void> {
  const errorCode = await groups.run<number>(
    group.id,
    (machine, reply) => ({
      records: markedRecords(machine, group),
      inPieces: true,
      applied: () => reply.send(ErrorCode.NONE),
      refused: (code) => reply.sendError(code),
    }),
    (code) => code,
  )
  checked({ errorCode }, `group ${group.id}`)
}

function markedRecords(machine: GroupMachine, group: SavedGroup): GroupRecord[] {
  const groupId = group.id
  const share = shareGroup(machine, groupId)
  if (share !== undefined) return [copiedShareGroupRecord(groupId, share.groupEpoch)]
  return offsetsIn(group).flatMap(([topic, partition, , , isCopy]) => {
    const stored = isCopy && machine.offsets.get(groupId, topic, partition)
    return stored ? copiedOffsetRecord({ groupId, topic, partition }, stored, machine.now()) : []
  })
}

async function withRetries({ host, signal }: GroupOptions, write: () => Promise<void>): Promise<void> {
  const isRetried = (error: unknown) => error instanceof ClientError
  await retry(host, { ...RETRY, isRetried, signal }, write).catch((error: unknown) => {
    throw isRetried(error) ? new RestoreError(`an offset cannot be written: ${error.message}`) : error
  })
}
