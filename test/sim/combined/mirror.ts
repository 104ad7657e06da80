// The move of the mirror campaign, from a source of one node into the run's cluster. A standby is promoted only after
// the cluster has been lost and restored.

import { type Choices, draw, narrowed } from '../cluster/campaign.ts'
import { type Fault, outage } from '../cluster/faults.ts'
import { awaitEndOf, createSource, separation, TIERED } from '../mirror/campaign.ts'
import { checkMove } from '../mirror/checks.ts'
import { DIVERGENCES, ENDINGS, FRAGILE_NODE, Move } from '../mirror/move.ts'
import { forbidWrites } from '../mirror/world.ts'
import type { CombinedStage } from './stage.ts'

const ROLES: Choices<boolean> = { standby: [3, true], moved: [1, false] }

export const MOVE_ROWS = { ...ROLES, ...DIVERGENCES, ...ENDINGS }

export class Mirror {
  readonly isStandby: boolean
  readonly #move: Move
  readonly #restored = Promise.withResolvers<void>()

  private constructor(move: Move, isStandby: boolean) {
    this.#move = move
    this.isStandby = isStandby
  }

  /** Resolves once the cluster has the first mirrored topics. */
  static async start({ cluster: target, random, pace, has }: CombinedStage, only: readonly string[]): Promise<Mirror> {
    const choose = <T>(choices: Choices<T>): T => draw(narrowed(choices, only) ?? choices, random)[1]
    const source = createSource(target, random, 1)
    const world = { source, target, random: random.fork(), pace }
    forbidWrites(world)
    await source.startAll([FRAGILE_NODE])
    source.expectErrors(FRAGILE_NODE, /fragile/)
    const move = new Move(world)
    const mirror = new Mirror(move, has.restore && choose(ROLES))
    // A restore may take a standby back to before it had the records that the source has lost.
    const diverge = mirror.isStandby ? null : choose(DIVERGENCES)
    await target.runUntilSettled(move.prepare(diverge !== null))
    if (mirror.isStandby) move.beforeEnding = () => mirror.#outlastRestore()
    target.watch(move.run(has.tiering ? TIERED : {}, diverge, choose(ENDINGS)))
    await target.runUntil(() => move.consumed.size > 0)
    return mirror
  }

  get faults(): Choices<Fault> {
    const { world } = this.#move
    const sourceOutage: Fault = async (target) => {
      world.target.note('the source goes down')
      await outage({ ...target, cluster: world.source })
      return () => world.source.beginStart(FRAGILE_NODE)
    }
    return { separation: [4, (target) => separation(target, world)], sourceOutage: [4, sourceOutage] }
  }

  /** The faults have ended. Runs the simulation until only the ending of the move is left. */
  async awaitCopy(): Promise<void> {
    await this.#move.world.source.startAll()
    await awaitEndOf('copying', this.#move)
  }

  /** Lets the move of a standby go on. */
  onRestored(): void {
    this.#restored.resolve()
  }

  /** Runs the move to its end, and compares the clusters. It can be repeated. */
  async finish(): Promise<Record<string, number>> {
    const { source, target } = this.#move.world
    await this.awaitCopy()
    await awaitEndOf('promoting', this.#move)
    source.check()
    return await target.runUntilSettled(checkMove(this.#move, await target.partitions()))
  }

  /** The point may be from during a pause. A forced promotion must not end below what the consumer had read. */
  async #outlastRestore(): Promise<void> {
    const { operator, consumed } = this.#move
    await this.#restored.promise
    await operator.command('resume')
    await operator.command('update', { settings: { throttle: null } })
    for (const [{ topic, partition }, readings] of [...consumed]) {
      await operator.until(({ topics }) => {
        const copy = topics.find(({ name }) => name === topic)?.partitions[partition]
        return (copy?.endOffset ?? -1) >= readings.at(-1)!.endOffset
      })
    }
  }
}
