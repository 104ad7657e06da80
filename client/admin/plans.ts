// Plans reassignments. The functions are pure and deterministic, and move a replica only where their goal needs it.
//
// A partition's replicas go to as many different racks as possible; a broker without a rack is a rack of its own.
// Brokers are balanced by the number of replicas, not by bytes or traffic.

import { invalidArgument } from '../errors.ts'
import type { TopicPartition } from '../partitions.ts'
import { Spread } from './spread.ts'

export interface PlanBroker {
  readonly id: number
  readonly rack: string | null
  /** False for a broker that is down or excluded: it gets no new replica. */
  readonly isTarget: boolean
}

export interface PlanPartition extends TopicPartition {
  /** The first is the preferred leader. */
  readonly replicas: readonly number[]
  /** Absent: all replicas. */
  readonly isr?: readonly number[]
}

export interface Layout {
  readonly brokers: readonly PlanBroker[]
  readonly partitions: readonly PlanPartition[]
}

export interface Move extends TopicPartition {
  readonly from: readonly number[]
  readonly to: readonly number[]
}

/** Empty if the move only drops replicas or changes the preferred leader. */
export const addedReplicas = ({ from, to }: Move): number[] => to.filter((id) => !from.includes(id))

/** Spreads partitions over racks, then evens out replicas and preferred leaders, of each topic and in all. */
export function planRebalance(layout: Layout): Move[] {
  const draft = new Draft(layout)
  for (const slot of draft.slots) draft.spreadOverRacks(slot)
  draft.levelReplicas()
  draft.levelLeaders()
  return draft.moves()
}

/** Moves every replica off one broker, which may be down. Throws ClientError if a partition has nowhere to go. */
export function planDrain({ brokers, partitions }: Layout, brokerId: number): Move[] {
  const others = brokers.map((broker) => (broker.id === brokerId ? { ...broker, isTarget: false } : broker))
  const draft = new Draft({ brokers: others, partitions })
  for (const slot of draft.slots.filter(({ to }) => to.includes(brokerId))) {
    const target = draft.bestTarget(slot, brokerId)
    if (target === undefined) {
      const problem = `topic ${slot.topic} has ${slot.to.length} replicas, so no broker can replace ${brokerId}`
      throw invalidArgument(`${problem}: add a broker, or lower the replication factor`)
    }
    draft.replace(slot, brokerId, target)
  }
  draft.levelReplicas(addsNoCopy)
  return draft.moves()
}

/** Adds or drops replicas until each partition has `factor`. Throws ClientError if there are too few brokers. */
export function planReplicationFactor(layout: Layout, factor: number): Move[] {
  if (!Number.isInteger(factor) || factor < 1) throw invalidArgument('a replication factor is at least 1')
  const draft = new Draft(layout)
  for (const slot of draft.slots) {
    while (slot.to.length > factor) draft.drop(slot)
    while (slot.to.length < factor) {
      const target = draft.bestTarget(slot, null)
      if (target === undefined) {
        const count = layout.brokers.filter(({ isTarget }) => isTarget).length
        throw invalidArgument(`a replication factor of ${factor} needs ${factor} brokers; available: ${count}`)
      }
      draft.append(slot, target)
    }
  }
  draft.levelReplicas(addsNoCopy)
  return draft.moves()
}

interface Slot extends Move {
  to: number[]
  readonly isr: readonly number[]
}

/** Whether a plan can revise its choice for free: of the broker for a new replica, or of the follower to drop. */
function addsNoCopy(slot: Slot, from: number, to: number): boolean {
  return !slot.from.includes(from) || (slot.isr.includes(to) && from !== slot.to[0])
}

/** An assignment while it is being changed. `#replicas` always counts the slots' `to`. */
class Draft {
  readonly slots: readonly Slot[]
  readonly #racks: ReadonlyMap<number, string | null>
  readonly #targets: readonly number[]
  readonly #replicas: Spread<Slot>

  constructor({ brokers, partitions }: Layout) {
    this.#racks = new Map(brokers.map(({ id, rack }) => [id, rack]))
    this.#targets = brokers.filter(({ isTarget }) => isTarget).map(({ id }) => id)
    this.#replicas = new Spread(this.#targets)
    this.slots = partitions.map(({ topic, partition, replicas, isr = replicas }) => {
      return { topic, partition, from: replicas, to: [...replicas], isr }
    })
    for (const slot of this.slots) for (const id of slot.to) this.#replicas.add(id, slot)
  }

  moves(): Move[] {
    const changed = this.slots.filter(({ from, to }) => from.join() !== to.join())
    return changed.map(({ topic, partition, from, to }) => ({ topic, partition, from, to }))
  }

  /** The broker for one more replica, or for the one that `leaving` holds. */
  bestTarget(slot: Slot, leaving: number | null): number | undefined {
    const free = this.#targets.filter((id) => !slot.to.includes(id))
    const byRack = (id: number) => this.#rackMates(slot, id, leaving)
    return free.sort((a, b) => byRack(a) - byRack(b) || this.#replicas.compare(a, b, slot.topic))[0]
  }

  append(slot: Slot, brokerId: number): void {
    slot.to.push(brokerId)
    this.#replicas.add(brokerId, slot)
  }

  replace(slot: Slot, from: number, to: number): void {
    slot.to[slot.to.indexOf(from)] = to
    this.#replicas.remove(from, slot)
    this.#replicas.add(to, slot)
  }

  /** Drops the replica that is worth least. An in-sync replica goes only after all that are behind. */
  drop(slot: Slot): void {
    const [dropped] = slot.to.toSorted(
      (a, b) =>
        Number(slot.isr.includes(a)) - Number(slot.isr.includes(b)) ||
        Number(this.#targets.includes(a)) - Number(this.#targets.includes(b)) ||
        Number(a === slot.to[0]) - Number(b === slot.to[0]) ||
        this.#rackMates(slot, b, b) - this.#rackMates(slot, a, a) ||
        this.#replicas.compare(b, a, slot.topic),
    )
    slot.to = slot.to.filter((id) => id !== dropped)
    this.#replicas.remove(dropped!, slot)
  }

  spreadOverRacks(slot: Slot): void {
    const movable = slot.to.filter((id) => this.#targets.includes(id))
    for (const from of movable.sort((a, b) => this.#replicas.compare(b, a, slot.topic))) {
      const mates = this.#rackMates(slot, from, from)
      const to = mates === 0 ? undefined : this.bestTarget(slot, from)
      if (to !== undefined && this.#rackMates(slot, to, from) < mates) this.replace(slot, from, to)
    }
  }

  levelReplicas(mayMove: (slot: Slot, from: number, to: number) => boolean = () => true): void {
    this.#replicas.level((slot, from, to) => {
      if (slot.to.includes(to) || !mayMove(slot, from, to)) return false
      if (this.#rackMates(slot, to, from) > this.#rackMates(slot, from, from)) return false
      slot.to[slot.to.indexOf(from)] = to
      return true
    })
  }

  /** Reorders replicas, which copies no data. */
  levelLeaders(): void {
    const leaders = new Spread<Slot>(this.#targets)
    for (const slot of this.slots) leaders.add(slot.to[0]!, slot)
    leaders.level((slot, _from, to) => {
      if (!slot.to.includes(to)) return false
      slot.to = [to, ...slot.to.filter((id) => id !== to)]
      return true
    })
  }

  /** How many of the slot's replicas, other than `ignored`, are in the rack of `brokerId`. */
  #rackMates(slot: Slot, brokerId: number, ignored: number | null): number {
    const rack = this.#racks.get(brokerId) ?? null
    return rack === null ? 0 : slot.to.filter((id) => id !== ignored && this.#racks.get(id) === rack).length
  }
}
