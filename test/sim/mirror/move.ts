// What happens to the mirror in one run, while the combined campaign injects faults.
//
//   a backlog ──▶ create ──▶ a few changes on both sides ──▶ perhaps the source diverges ──▶ an ending ──▶ new writes

import { addPartitions, createTopic, deleteTopic, describeTopic } from '../../../client/admin/topics.ts'
import type { TopicPartition } from '../../../client/partitions.ts'
import type { MirrorStatus } from '../../../protocol/mirrors.ts'
import type { Choices } from '../cluster/campaign.ts'
import { shuffled } from '../cluster/faults.ts'
import { storedBatches, storedSegments } from '../cluster/stored-logs.ts'
import { StoppedDisk } from '../stopped-disk.ts'
import { Applications, Session } from './clients.ts'
import { Operator } from './operator.ts'
import { type Reading, readFrom } from './reading.ts'
import { ADDED, doneIf, EVENTS, FRAGILE, LATE, pause, persist, TABLE, TRIMMED, type World } from './world.ts'

type Step = (move: Move) => Promise<unknown>

/** The only replica of FRAGILE is on the node that is never wiped. */
export const FRAGILE_NODE = 1

const CHANGES: readonly Step[] = [
  async (move) => {
    await move.operator.command('pause')
    await move.rest(6)
    await move.operator.command('resume')
  },
  async (move) => {
    await move.operator.command('update', { settings: { throttle: 1024 } })
    await move.rest(4)
    await move.operator.command('update', { settings: { throttle: null } })
  },
  async ({ world, places }) => {
    await persist(world, world.source, (client) => addPartitions(client, ADDED.topic, 2).catch(doneIf(/already has/)))
    places.push(ADDED)
  },
  async (move) => {
    await move.create(LATE)
    move.places.push(LATE)
  },
]

/** Each removes records of FRAGILE that the target has. */
export const DIVERGENCES: Choices<Step | null> = {
  faithful: [6, null],
  recreated: [
    1,
    async (move) => {
      const { world } = move
      await persist(world, world.source, (client) => deleteTopic(client, FRAGILE.topic).catch(doneIf(/UNKNOWN_TOPIC/)))
      await move.create(FRAGILE)
    },
  ],
  truncated: [
    1,
    async ({ world: { source, random } }) => {
      source.takeDown(FRAGILE_NODE, 'crash')
      const disk = new StoppedDisk(source.node(FRAGILE_NODE))
      const { path } = storedSegments(source.node(FRAGILE_NODE).disk, FRAGILE)[0]!
      disk.write(path, disk.read(path).subarray(0, random.pick(storedBatches(disk.read(path))).position))
      source.beginStart(FRAGILE_NODE)
    },
  ],
}

const planned: Step = async ({ atSource, operator }) => {
  await atSource.stop()
  await operator.promote(null, false)
}

/** Each requests the promotion of all topics. With null, the mirror is deleted without one. */
export const ENDINGS: Choices<Step | null> = {
  planned: [4, planned],
  stepwise: [
    2,
    async (move) => {
      const { operator, world } = move
      const topics = shuffled([EVENTS.topic, TABLE.topic, TRIMMED.topic], world.random).slice(
        world.random.between(1, 2),
      )
      await operator.promote(topics, world.random.chance(0.4))
      await move.rest(3)
      await move.atSource.stop()
      await operator.awaitPromotion(topics)
      await planned(move)
    },
  ],
  cancelled: [
    2,
    async (move) => {
      await move.operator.promote(null, false)
      await move.rest(2)
      await move.operator.command('cancelPromotion')
      await move.rest(2)
      await planned(move)
    },
  ],
  forced: [3, ({ operator }) => operator.promote(null, true)],
  impatient: [
    1,
    async (move) => {
      await move.operator.promote(null, false)
      await move.rest(3)
      await move.operator.promote(null, true)
    },
  ],
  deleted: [1, null],
}

export class Move {
  readonly world: World
  readonly operator: Operator
  readonly atSource: Applications
  readonly atTarget: Applications
  /** The partitions that the source's applications write to. */
  readonly places: TopicPartition[] = [EVENTS, TABLE, TRIMMED]
  /** What a consumer has read that moved to the target first. */
  readonly consumed = new Map<TopicPartition, Reading[]>()
  /** What FRAGILE had before the source diverged. */
  original: Reading | null = null
  /** The status after the promotion, unless the mirror was deleted instead. */
  promoted: MirrorStatus | null = null
  phase: 'copying' | 'promoting' | 'done' = 'copying'
  /** The ending waits for this step. */
  beforeEnding: Step | null = null
  readonly #targetProducers: ((place: TopicPartition) => Promise<void>)[] = []

  constructor(world: World) {
    this.world = world
    this.operator = new Operator(world)
    this.atSource = new Applications(world, world.source)
    this.atTarget = new Applications(world, world.target)
  }

  /** Runs before the first fault. */
  async prepare(diverges: boolean): Promise<void> {
    const { atSource, atTarget, places, world } = this
    for (const place of places) await this.create(place)
    const produce = await atSource.producer()
    for (const place of places) await produce(place)
    if (diverges) {
      await this.create(FRAGILE)
      for (let count = 0; count < 3; count++) await produce(FRAGILE)
      const session = new Session(world, world.source)
      this.original = await session.run(() => readFrom(session, FRAGILE, 0, 'read_committed'))
    }
    atSource.repeat(() => produce(world.random.pick(places)))
    atSource.startTransactions('first', places)
    if (world.random.chance(0.3)) atSource.startTransactions('second', places)
    atSource.startGroup()
    atSource.startDeletions()
    // These get the same low ids as the source's producers.
    this.#targetProducers.push(await atTarget.producer(), await atTarget.producer())
    await this.rest(5)
  }

  async run(configs: Record<string, string>, diverge: Step | null, end: Step | null): Promise<void> {
    const { operator, atTarget, world } = this
    const { random } = world
    const first = [...this.places]
    await operator.create(configs)
    await operator.until(({ topics }) => first.every(({ topic }) => topics.some(({ name }) => name === topic)))
    const [early, late] = this.#targetProducers
    atTarget.repeat(() => early!(random.pick(first)))
    this.#startConsumer(first)
    for (const change of shuffled(CHANGES, random).slice(random.between(1, 3))) {
      await this.rest(2)
      await change(this)
    }
    if (diverge !== null) await this.#diverge(diverge)
    this.phase = 'promoting'
    if (this.beforeEnding !== null) await this.beforeEnding(this)
    await this.rest(3)
    await end?.(this)
    if (end !== null) this.promoted = await operator.awaitPromotion(null)
    if (end === null || random.chance(0.3) || this.#hasLeftBehind()) await operator.delete()
    const stopped = Promise.all([this.atSource.stop(), atTarget.stop()])
    for (const place of diverge === null ? first : [...first, FRAGILE]) await late!(place)
    await stopped
    this.phase = 'done'
  }

  async rest(maxPauses: number): Promise<void> {
    for (let left = this.world.random.between(0, maxPauses); left > 0; left--) await pause(this.world)
  }

  create(place: TopicPartition): Promise<void> {
    const { source, random } = this.world
    const compacted = {
      'cleanup.policy': 'compact',
      'delete.retention.ms': '86400000',
      'min.cleanable.dirty.ratio': '0',
      'segment.ms': random.pick(['1', '1000']),
    }
    const topic = {
      name: place.topic,
      ...(place === TABLE && { configs: compacted }),
      ...(place === FRAGILE && { assignments: [[FRAGILE_NODE]], configs: { 'segment.ms': '86400000' } }),
    }
    return persist(this.world, source, async (client) => {
      await createTopic(client, topic).catch(doneIf(/already exists/))
      await describeTopic(client, place.topic)
    })
  }

  /** A forced promotion may come before a new partition is copied. That is a problem until the mirror is deleted. */
  #hasLeftBehind(): boolean {
    return this.places.some(({ topic, partition }) => {
      const copy = this.promoted!.topics.find(({ name }) => name === topic)?.partitions[partition]
      return copy === undefined && this.operator.requestFor(topic).isForced
    })
  }

  #startConsumer(places: readonly TopicPartition[]): void {
    const session = new Session(this.world, this.world.target)
    this.atTarget.repeat(async () => {
      const place = this.world.random.pick(places)
      const earlier = this.consumed.get(place) ?? []
      const read = () => readFrom(session, place, earlier.at(-1)?.endOffset ?? 0, 'read_uncommitted')
      this.consumed.set(place, [...earlier, await session.run(read)])
    })
  }

  /** During a pause, the source may grow beyond the copy's end unseen. */
  async #diverge(diverge: Step): Promise<void> {
    const { operator, world } = this
    const fragile = ({ topics }: MirrorStatus) => topics.find(({ name }) => name === FRAGILE.topic)?.partitions[0]
    const produce = await this.atSource.producer()
    await operator.until((status) => fragile(status)?.endOffset === this.original!.endOffset)
    if (world.random.chance(0.5)) await operator.command('pause')
    world.source.note('the source diverges')
    await diverge(this)
    for (let left = world.random.pick([0, 1, 8, 8]); left > 0; left--) await produce(FRAGILE)
    await operator.command('resume')
    await operator.until((status) => fragile(status)!.isFailed)
    await operator.promote([FRAGILE.topic], true)
  }
}
