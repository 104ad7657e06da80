// Which packs the backup coordinator lets the brokers go on using, and which it deletes.
//
// A restore point takes only the packs of its own barrier, those that were offered for that barrier, and those of the
// point before it. A backup coordinator offers only the packs of the newest point, and those that the brokers have just
// reported from among these three. So a pack of an earlier barrier that is neither reported nor in a kept point is dead
// for good, also for later backup coordinators, and a deletion that arrives late is harmless.

import { PACKS_PREFIX, parsePackName } from '../../../storage/remote/packs.ts'
import type { Deletions } from '../deletions.ts'
import type { BarrierReport } from '../points/calls.ts'

/** All sets hold the keys of objects. It is valid for as long as the `PointWriter` is. */
export class KeptPacks {
  /** A partial point leaves out some of what was uploaded, which the next barrier must not have to upload again. */
  #reported: ReadonlySet<string> = new Set()
  #offered: ReadonlySet<string> = new Set()
  /** Those that were in use at the last collection. */
  #known: ReadonlySet<string> = new Set()
  readonly #lost = new Set<string>()

  /** The next barrier uploads the contents of these packs again. */
  onLost(keys: Iterable<string>): void {
    for (const key of keys) this.#lost.add(key)
  }

  offer(ofNewestPoint: Iterable<string>): string[] {
    const used = new Set([...ofNewestPoint, ...this.#reported])
    for (const key of this.#lost) if (!used.delete(key)) this.#lost.delete(key)
    this.#offered = used
    return [...used]
  }

  onBarrier(marker: string, reports: Iterable<BarrierReport>): void {
    const isAlive = (key: string) => this.#offered.has(key) || sequenceOf(key) === Number.parseInt(marker, 10)
    this.#reported = new Set([...reports].flatMap(({ packs }) => packs.filter(isAlive)))
  }

  /** Runs between two barriers, and `marker` is the last one. Rejects with StoreError. */
  async collect(marker: string, ofKeptPoints: ReadonlySet<string>, deletions: Deletions): Promise<void> {
    const used = new Set([...ofKeptPoints, ...this.#reported])
    const isDead = (key: string) => !used.has(key) && sequenceOf(key) < Number.parseInt(marker, 10)
    const dead = [...this.#known].filter(isDead).sort()
    this.#known = used
    await deletions.delete(dead)
    await deletions.sweep(PACKS_PREFIX, isDead)
  }
}

const sequenceOf = (key: string): number =>
  parsePackName(key.slice(PACKS_PREFIX.length))?.sequence ?? Number.POSITIVE_INFINITY
