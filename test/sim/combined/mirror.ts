// A move from another cluster into the run's. A standby is promoted only after the cluster has been lost and restored.

import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { loadMirrors } from '../../../broker/mirror/on-demand.ts'
import { setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { callMirrors } from '../../../client/admin/mirrors.ts'
import { offsetRanges } from '../../../client/admin/offsets.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { type Choices, retry, whyNotInSync } from '../cluster/campaign.ts'
import type { Fault } from '../cluster/faults.ts'
import { checkMove } from '../mirror/checks.ts'
import { DIVERGENCES, ENDINGS, FRAGILE_NODE, Move } from '../mirror/move.ts'
import { createSource, sourceFaults } from '../mirror/source.ts'
import { ADDED, EVENTS, FRAGILE, forbidWrites, GROUP, LATE, persist } from '../mirror/world.ts'
import type { CombinedStage } from './stage.ts'

await loadMirrors()
await loadOperatorCalls()

const SOURCES: Choices<number[]> = { singleSource: [2, [1]], replicatedSource: [1, [1, 2, 3]] }
const ROLES: Choices<boolean> = { standby: [3, true], moved: [1, false] }

export const MOVE_ROWS = { ...SOURCES, ...ROLES, ...DIVERGENCES, ...ENDINGS }
/** A mirror may create these during the faults. */
export const LATER_PLACES = [ADDED, LATE, FRAGILE]

const ENCRYPTED = { 'milena.encryption.enable': 'true' }
const TIERED = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'milena.remote.max.delay.ms': '0' }
/** The virtual time that a phase of the move may take once the faults have ended. */
const PHASE_LIMIT_MS = 120_000
const COMMIT_MS = 5000

export class Mirror {
  readonly isStandby: boolean
  readonly #move: Move
  readonly #restored = Promise.withResolvers<void>()
  #awaitsRestore: boolean

  private constructor(move: Move, isStandby: boolean) {
    this.#move = move
    this.isStandby = isStandby
    this.#awaitsRestore = isStandby
  }

  /** Resolves once the cluster has the first mirrored topics. */
  static async start({ cluster: target, random, pace, has, choose, isEncrypted }: CombinedStage): Promise<Mirror> {
    const sourceIds = choose(SOURCES)
    const source = createSource(target, random, sourceIds.length)
    const world = { source, target, random: random.fork(), pace }
    forbidWrites(world)
    await source.startAll(sourceIds)
    source.expectErrors(FRAGILE_NODE, /fragile/)
    const move = new Move(world)
    const mirror = new Mirror(move, has.restore && choose(ROLES))
    // A restore may take a standby back to before it had the records that the source has lost.
    const diverge = mirror.isStandby ? null : choose(DIVERGENCES)
    await target.runUntilSettled(move.prepare(diverge !== null))
    if (mirror.isStandby) move.beforeEnding = () => mirror.#outlastRestore()
    const configs = { ...(has.tiering && TIERED), ...(isEncrypted && !has.encryption && ENCRYPTED) }
    target.watch(move.run(configs, diverge, choose(ENDINGS)))
    await target.runUntil(() => move.consumed.size > 0)
    return mirror
  }

  get faults(): Choices<Fault> {
    return sourceFaults(this.#move.world)
  }

  /** The promotion is next, and no fault has met it. */
  get awaitsFaults(): boolean {
    return !this.#awaitsRestore && this.#move.phase === 'copying'
  }

  /** A promotion's steps are short. They follow its request, and the half second for which the source must rest. */
  async aimAtPromotion(): Promise<void> {
    const { operator, phase, world } = this.#move
    const { target, random } = world
    if (phase !== 'promoting' || this.#awaitsRestore || random.chance(0.4)) return
    const { simulation } = target
    const [{ requestCount }, endMs] = [operator, simulation.nowMs + 3000]
    await target.runUntil(() => operator.requestCount > requestCount || simulation.nowMs > endMs)
    await simulation.run(random.pick([0, 500]) + (20 + 20 * simulation.network.latencyMs[1]) * random.fraction())
  }

  /** The faults have ended. Runs the simulation until only the ending of the move is left. */
  async awaitCopy(): Promise<void> {
    await this.#move.world.source.startAll()
    await awaitEndOf('copying', this.#move)
  }

  /** The restore may have undone the forced promotion of a topic whose source has diverged, so that is repeated. */
  async afterOlderPoint(): Promise<void> {
    const { world, operator, original } = this.#move
    const { target } = world
    await this.awaitCopy()
    if (original === null) return
    const mirrors = await target.runUntilSettled(persist(world, target, (client) => callMirrors(client, 'list')))
    if (mirrors.length === 0) return
    const { topics } = await target.runUntilSettled(operator.until(() => true))
    if (!topics.some(({ name, state }) => name === FRAGILE.topic && state !== 'promoted')) return
    await target.runUntilSettled(operator.promote([FRAGILE.topic], true))
  }

  /** Lets the move of a standby go on. */
  onRestored(): void {
    this.#awaitsRestore = false
    this.#restored.resolve()
  }

  /** Runs the move to its end, and compares the clusters. It can be repeated. */
  async finish(): Promise<Record<string, number>> {
    const { source, target } = this.#move.world
    await this.awaitCopy()
    await awaitEndOf('promoting', this.#move)
    await retry(source, () => whyNotInSync(source))
    source.check()
    return await target.runUntilSettled(checkMove(this.#move, await target.partitions()))
  }

  /**
   * Keeps the target's applications from causing problems: once the move is done, their group reads, and until then,
   * they send no writes for the mirror to refuse. Returns the function that ends that.
   */
  avoidProblems(): () => void {
    const { world, phase, atTarget } = this.#move
    if (phase !== 'done') return atTarget.holdProducers()
    let isReading = true
    const commitEnd = async (client: KafkaClient): Promise<void> => {
      if (!isReading) return
      const { end: offset } = (await offsetRanges(client, [EVENTS]))[0]!
      if (!isReading || offset === null) return
      atTarget.commits.push({ offset: Number(offset) })
      await setGroupOffsets(client, GROUP, [{ ...EVENTS, offset }])
    }
    const read = async (): Promise<void> => {
      for (; isReading; await sleep(world.target.clientHost.timers, COMMIT_MS))
        await persist(world, world.target, commitEnd)
    }
    world.target.watch(read())
    return () => {
      isReading = false
    }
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

async function awaitEndOf(phase: string, move: Move): Promise<void> {
  const { source, target } = move.world
  await target
    .runUntil(() => move.phase !== phase, PHASE_LIMIT_MS)
    .catch((cause) => {
      for (const cluster of [source, target]) cluster.check()
      throw new Error(`the mirror is still ${phase}: ${JSON.stringify(move.operator.lastStatus)}`, { cause })
    })
}
