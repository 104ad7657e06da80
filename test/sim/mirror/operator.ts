// The operator of a simulated move, who repeats each command until it succeeds, and sometimes once more.

import { callMirrors } from '../../../client/admin/mirrors.ts'
import type { MirrorRequest, MirrorResults, MirrorSettings, MirrorStatus } from '../../../protocol/mirrors.ts'
import { doneIf, pause, persist, retryUnless, type World } from './world.ts'

const MIRROR = 'move'

export class Operator {
  /** For the report of a run that does not end. */
  lastStatus: MirrorStatus | null = null
  readonly #world: World
  readonly #requests: { topics: readonly string[] | null; isForced: boolean; atMs: number }[] = []

  constructor(world: World) {
    this.#world = world
  }

  get requestCount(): number {
    return this.#requests.length
  }

  /** When the promotion of a topic was first asked for, and whether any request was forced. */
  requestFor(topic: string) {
    const own = this.#requests.filter(({ topics }) => topics?.includes(topic) ?? true)
    return { atMs: own[0]!.atMs, isForced: own.some(({ isForced }) => isForced) }
  }

  async create(configs: MirrorSettings['configs']): Promise<void> {
    const source = this.#world.source.bootstrap.map(({ host, port }) => `${host}:${port}`)
    await this.command('create', { settings: { source, configs }, login: {} }, /exists already/)
  }

  async promote(topics: readonly string[] | null, isForced: boolean): Promise<void> {
    this.#requests.push({ topics, isForced, atMs: this.#world.target.simulation.nowMs })
    await this.command('promote', { topics, force: isForced })
  }

  /** A delayed request may still withdraw a promotion, which is then asked for again. */
  async awaitPromotion(topics: readonly string[] | null): Promise<MirrorStatus> {
    const statesOf = (status: MirrorStatus) =>
      (topics === null ? [status] : status.topics.filter(({ name }) => topics.includes(name))).map(({ state }) => state)
    for (;;) {
      const status = await this.until((one) => !statesOf(one).some((state) => /promoting|failed/.test(state)))
      if (statesOf(status).every((state) => state === 'promoted')) return status
      await this.promote(topics, false)
    }
  }

  async delete(): Promise<void> {
    const { target } = this.#world
    const isForced = this.lastStatus?.state !== 'promoted'
    this.#requests.push({ topics: null, isForced, atMs: target.simulation.nowMs })
    await this.command('delete', {}, /there is no mirror/)
    await persist(this.#world, target, async (client) => {
      retryUnless((await callMirrors(client, 'list')).length === 0, 'the mirror is still listed')
    })
  }

  until(holds: (status: MirrorStatus) => boolean): Promise<MirrorStatus> {
    return persist(this.#world, this.#world.target, async (client) => {
      for (; ; await pause(this.#world)) {
        this.lastStatus = await callMirrors(client, 'describe', { name: MIRROR })
        if (holds(this.lastStatus)) return this.lastStatus
      }
    })
  }

  async command(kind: keyof MirrorResults, request: MirrorRequest = {}, done?: RegExp): Promise<void> {
    const { target, random } = this.#world
    do {
      target.note(`operator: ${kind} ${JSON.stringify(request)}`)
      await persist(this.#world, target, (client) =>
        callMirrors(client, kind, { name: MIRROR, ...request }).catch(done && doneIf(done)),
      )
    } while (random.chance(0.15))
  }
}
