// What the coordinators know at a cut: the groups' offsets, the share groups' acknowledgements, and the transactions
// whose commit is decided but not complete.

import { GROUP_TOPIC, SHARE_TOPIC, TRANSACTION_TOPIC } from '../../../protocol/internal-topics.ts'
import { isCopiedOffset, isCopiedShareGroup } from '../../coordinator/group/copy-marks.ts'
import type { GroupCoordinator } from '../../coordinator/group/group-coordinator.ts'
import type { CommittedOffset } from '../../coordinator/group/model/offset-store.ts'
import type { ShareCoordinator } from '../../coordinator/share/share-coordinator.ts'
import type { TransactionCoordinator } from '../../coordinator/transaction/transaction-coordinator.ts'
import type { SavedGroup, SavedOffset, SavedShare, Snapshot } from './snapshot.ts'

export interface Coordinators {
  readonly groups: Pick<GroupCoordinator, 'forEachMachine'>
  readonly transactions: Pick<TransactionCoordinator, 'forEachMachine'>
  readonly shareCoordinator: Pick<ShareCoordinator, 'forEachMachine'>
}

export type Positions = Pick<Snapshot, 'groups' | 'shares'>

/** Producer ids are in decimal. */
export interface CutPositions extends Positions {
  /** The offsets that replace those in `groups` if their transaction commits, in the order of their records. */
  readonly pending: readonly (SavedGroup & { readonly producerId: string })[]
  readonly commits: readonly (readonly [producerId: string, topic: string, index: number])[]
}

/** Reads them within this call. `onLoaded` is called for each coordinator's partition that is included. */
export function readPositions(parts: Coordinators, onLoaded: (topic: string, index: number) => void): CutPositions {
  const groups: SavedGroup[] = []
  const pending: CutPositions['pending'][number][] = []
  const commits: CutPositions['commits'][number][] = []
  const shares: SavedShare[] = []
  parts.groups.forEachMachine((machine, index) => {
    onLoaded(GROUP_TOPIC, index)
    for (const [id, { type }] of machine.groups) {
      const offsets = [...machine.offsets.of(id)].flatMap(([topic, partitions]) =>
        Array.from(partitions, ([partition, value]) => savedOffset(topic, partition, value)),
      )
      if (isCopiedShareGroup(machine, id)) groups.push({ id, type, offsets, isCopy: true })
      // Any other share group is listed too, because it may have had the mark in the previous point.
      else if (offsets.length > 0 || type === 'share') groups.push({ id, type, offsets })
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
      const { startOffset, deliveryCompleteCount, batches } = state
      if (startOffset >= 0) shares.push({ ...key, startOffset, deliveryCompleteCount, batches: [...batches] })
    }
  })
  return { groups, pending, commits, shares }
}

function savedOffset(topic: string, partition: number, value: CommittedOffset): SavedOffset {
  const saved = [topic, partition, Number(value.offset), value.metadata] as const
  return isCopiedOffset(value) ? [...saved, true] : saved
}

/** The positions of all brokers, as if the decided transactions were complete and all others aborted. */
export function settledPositions(all: readonly CutPositions[]): Positions {
  const committing = new Set(all.flatMap(({ commits }) => commits.map(([producerId]) => producerId)))
  const decided = all.flatMap(({ pending }) => pending.filter(({ producerId }) => committing.has(producerId)))
  return mergedPositions([...all, { groups: decided, shares: [] }])
}

/** Where two have a position of the same group and partition, the later one counts. */
export function mergedPositions(all: readonly Positions[]): Positions {
  const groups = new Map<string, { group: SavedGroup; offsets: Map<string, SavedOffset> }>()
  for (const group of all.flatMap((one) => one.groups)) {
    const known = groups.get(group.id)?.offsets ?? new Map<string, SavedOffset>()
    for (const offset of group.offsets) known.set(`${offset[0]}/${offset[1]}`, offset)
    groups.set(group.id, { group, offsets: known })
  }
  const merged = Array.from(groups.values(), ({ group, offsets }) => ({ ...group, offsets: [...offsets.values()] }))
  const shares = all.flatMap((one) => one.shares)
  return {
    groups: merged.filter(({ type, offsets, isCopy }) => type !== 'share' || offsets.length > 0 || isCopy),
    shares: [...new Map(shares.map((one) => [`${one.topicId}/${one.partition}/${one.groupId}`, one])).values()],
  }
}
