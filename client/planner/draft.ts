// The steps from which the command line and the controller plan reassignments. They are pure and deterministic.
//
// A partition's replicas go to different nodes, and to as many different racks as possible; a broker without a rack is
// a rack of its own. Brokers are balanced by the number of replicas, not by bytes or traffic.

import { mayHold, nodeOf } from '../../protocol/broker-ids.ts'
import type { Layout, Move } from './layout.ts'
import { Spread } from './spread.ts'
import type { Steps } from './steps.ts'

export interface Slot extends Move {
  to: number[]
  readonly isr: readonly number[]
}

/** Whether a target may get a replica of the partition, or its preferred leadership. */
type MayGive = (slot: Slot, brokerId: number) => boolean

/** Whether the broker can get one more of these replicas, or the one that `leaving` holds. */
export function canJoin(replicas: readonly number[], brokerId: number, leaving: number | null): boolean {
  return replicas.every((id) => id !== brokerId && (id === leaving || nodeOf(id) !== nodeOf(brokerId)))
}

/** An assignment while it is being changed. `#replicas` always counts the slots' `to`. */
export class Draft {
  readonly slots: readonly Slot[]
  readonly #racks: ReadonlyMap<number, string | null>
  readonly #targets: readonly number[]
  readonly #replicas: Spread<Slot>
  readonly #mayGive: MayGive

  constructor({ brokers, partitions }: Layout, mayGive: MayGive = () => true) {
    this.#mayGive = (slot, id) => mayHold(id, slot.topic) && mayGive(slot, id)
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
  bestTarget(slot: Slot, leaving: number | null, isWanted: (id: number) => boolean = () => true): number | undefined {
    const free = this.#targets.filter((id) => canJoin(slot.to, id, leaving) && isWanted(id) && this.#mayGive(slot, id))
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

  /** Spreads each partition over the racks, then evens out the replicas, of each topic and in all. */
  *spreadReplicas(): Steps {
    for (const slot of this.slots) yield this.#spreadOverRacks(slot)
    yield* this.levelReplicas()
  }

  #spreadOverRacks(slot: Slot): void {
    const movable = slot.to.filter((id) => this.#targets.includes(id))
    for (const from of movable.sort((a, b) => this.#replicas.compare(b, a, slot.topic))) {
      const mates = this.#rackMates(slot, from, from)
      const to = mates === 0 ? undefined : this.bestTarget(slot, from)
      if (to !== undefined && this.#rackMates(slot, to, from) < mates) this.replace(slot, from, to)
    }
  }

  levelReplicas(mayMove: (slot: Slot, from: number, to: number) => boolean = () => true): Steps {
    return this.#replicas.level((slot, from, to) => {
      if (!canJoin(slot.to, to, from) || !this.#mayGive(slot, to) || !mayMove(slot, from, to)) return false
      if (this.#rackMates(slot, to, from) > this.#rackMates(slot, from, from)) return false
      slot.to[slot.to.indexOf(from)] = to
      return true
    })
  }

  /** Reorders replicas, which copies no data. */
  *levelLeaders(mayLead: MayGive = () => true): Steps {
    const leaders = new Spread<Slot>(this.#targets)
    for (const slot of this.slots) yield leaders.add(slot.to[0]!, slot)
    yield* leaders.level((slot, _from, to) => {
      if (!slot.to.includes(to) || !mayLead(slot, to)) return false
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
