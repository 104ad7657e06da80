// What the coordinators know at a snapshot barrier: the groups' offsets, the share groups' acknowledgements, the
// progress of delays and views, and the transactions whose commit is decided but not complete.

import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { GROUP_TOPIC, SHARE_TOPIC, TRANSACTION_TOPIC } from '../../../protocol/internal-topics.ts'
import { isStartsId } from '../../../protocol/share-record-state.ts'
import { isCopiedOffset, isCopiedShareGroup } from '../../coordinator/group/copy-marks.ts'
import type { GroupCoordinator } from '../../coordinator/group/group-coordinator.ts'
import type { GroupMachine } from '../../coordinator/group/model/group-machine.ts'
import type { CommittedOffset } from '../../coordinator/group/model/offset-store.ts'
import type { MovesStore } from '../../coordinator/moves/moves-store.ts'
import type { ShareCoordinator } from '../../coordinator/share/share-coordinator.ts'
import type { TransactionCoordinator } from '../../coordinator/transaction/transaction-coordinator.ts'
import { asTexts, offsetsIn, type SavedGroup, type SavedOffset } from './saved-groups.ts'
import { type SavedShare, type Snapshot, shareKeyOf } from './snapshot.ts'

export interface Coordinators {
  readonly groups: Pick<GroupCoordinator, 'forEachMachine'>
  readonly transactions: Pick<TransactionCoordinator, 'forEachMachine'>
  readonly shareCoordinator: Pick<ShareCoordinator, 'forEachMachine'>
  readonly delay: { readonly moves: Pick<MovesStore, 'readAll'> }
}

export type Positions = Pick<Snapshot, 'groups' | 'shares'>

/** Producer ids are in decimal. */
export interface BarrierPositions extends Positions {
  /** The offsets that replace those in `groups` if their transaction commits, in the order of their records. */
  readonly pending: readonly (SavedGroup & { readonly producerId: string })[]
  readonly commits: readonly (readonly [producerId: string, topic: string, index: number])[]
  /** Only the leader of the forwarders' topic has it. */
  readonly moves?: ReturnType<MovesStore['readAll']>
}

/** By `OffsetStore.revisionOf`. Since unchanged offsets stay the same array, nothing has to compare them either. */
const savedOffsets = new WeakMap<object, readonly string[]>()

/** Leaves to `readPositions` only the offsets of the groups that commit in between. */
export function* readOffsetsAhead({ groups }: Coordinators): Coroutine {
  const machines: GroupMachine[] = []
  groups.forEachMachine((machine) => machines.push(machine))
  for (const machine of machines) {
    for (const id of [...machine.groups.keys()]) {
      offsetsOf(machine, id)
      yield
    }
  }
}

/** Reads them within this call. `onLoaded` is called for each coordinator's partition that is included. */
export function readPositions(parts: Coordinators, onLoaded: (topic: string, index: number) => void): BarrierPositions {
  const groups: SavedGroup[] = []
  const pending: BarrierPositions['pending'][number][] = []
  const commits: BarrierPositions['commits'][number][] = []
  const shares: SavedShare[] = []
  parts.groups.forEachMachine((machine, index) => {
    onLoaded(GROUP_TOPIC, index)
    for (const [id, { type }] of machine.groups) {
      const offsets = offsetsOf(machine, id)
      if (isCopiedShareGroup(machine, id)) groups.push({ id, type, offsets, isCopy: true })
      // Any other share group is listed too, because it may have had the mark in the previous point.
      else if (offsets.length > 0 || type === 'share') groups.push({ id, type, offsets })
      if (!machine.offsets.hasOpenTransaction(id)) continue
      for (const { producerId, topic, partition, value } of machine.offsets.pendingOf(id)) {
        pending.push({ id, type, producerId: String(producerId), offsets: [savedOffset(topic, partition, value)] })
      }
    }
  })
  parts.transactions.forEachMachine((machine, index) => {
    onLoaded(TRANSACTION_TOPIC, index)
    for (const { state, producerId, partitions } of machine.transactions.values()) {
      if (state !== 'PrepareCommit') continue
      for (const [topic, indexes] of partitions) for (const at of indexes) commits.push([String(producerId), topic, at])
    }
  })
  parts.shareCoordinator.forEachMachine((machine, index) => {
    onLoaded(SHARE_TOPIC, index)
    for (const { key, state } of machine.states.values()) {
      const { startOffset, deliveryCompleteCount, batches, removals } = state
      if (startOffset < 0 || isStartsId(key.groupId)) continue
      shares.push({ ...key, startOffset, deliveryCompleteCount, batches: [...batches], ...(removals && { removals }) })
    }
  })
  const moves = parts.delay.moves.readAll()
  return { groups, pending, commits, shares, ...(moves && { moves }) }
}

function offsetsOf({ offsets }: GroupMachine, groupId: string): readonly string[] {
  const revision = offsets.revisionOf(groupId)
  const known = savedOffsets.get(revision)
  if (known !== undefined) return known
  const saved: SavedOffset[] = []
  for (const [topic, partitions] of offsets.of(groupId)) {
    for (const [partition, value] of partitions) saved.push(savedOffset(topic, partition, value))
  }
  const texts = asTexts(saved)
  savedOffsets.set(revision, texts)
  return texts
}

function savedOffset(topic: string, partition: number, value: CommittedOffset): SavedOffset {
  const saved = [topic, partition, Number(value.offset), value.metadata] as const
  return isCopiedOffset(value) ? [...saved, true] : saved
}

/** The positions of all brokers, as if the decided transactions were complete and all others aborted. */
export function settledPositions(all: readonly BarrierPositions[]): Coroutine<Positions> {
  const committing = new Set(all.flatMap(({ commits }) => commits.map(([producerId]) => producerId)))
  const decided = all.flatMap(({ pending }) => pending.filter(({ producerId }) => committing.has(producerId)))
  return mergedPositions([...all, { groups: decided, shares: [] }])
}

/** Where two have a position of the same group and partition, the later one counts. */
export function* mergedPositions(all: readonly Positions[]): Coroutine<Positions> {
  const groups: SavedGroup[] = []
  for (const same of Map.groupBy(
    all.flatMap((one) => one.groups),
    ({ id }) => id,
  ).values()) {
    const group = same.every(({ offsets }) => offsets === same[0]!.offsets) ? same.at(-1)! : mergedGroup(same)
    if (group.type !== 'share' || group.offsets.length > 0 || group.isCopy) groups.push(group)
    yield
  }
  const shares = new Map<string, SavedShare>()
  for (const share of all.flatMap((one) => one.shares)) {
    shares.set(shareKeyOf(share), share)
    yield
  }
  return { groups, shares: [...shares.values()] }
}

function mergedGroup(same: readonly SavedGroup[]): SavedGroup {
  const offsets = new Map(same.flatMap(offsetsIn).map((one) => [`${one[0]}/${one[1]}`, one]))
  return { ...same.at(-1)!, offsets: asTexts([...offsets.values()]) }
}
