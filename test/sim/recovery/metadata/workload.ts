// The topics and writers of a run that loses metadata, with the checks of what the writers are told:
//
//   E  no producer id is given twice
//   G  no partition begins again at offset 0 without the operator

import type { SeededRandom } from '../../../../host/simulated/random.ts'
import { shuffled } from '../../cluster/faults.ts'
import type { Pace } from '../../lasting-client.ts'
import type { AuditedCluster } from '../audited-cluster.ts'
import { createWith, describe, type Topic, Writer } from '../topics.ts'
import { type AgedWriter, NewProducers } from './writers.ts'

export class Workload {
  readonly writers: Writer[] = []
  /** The topics whose writers work throughout the run. */
  readonly lasting: Topic[] = []
  /** By topic, the configs that keep its records. The operator sets them again before a confirmation. */
  readonly raisedLimits = new Map<string, Readonly<Record<string, string>>>()
  /** The topics whose loss the operator has accepted. */
  readonly givenUp = new Set<string>()
  /** Nodes may be serving metadata that they cannot know to be old, and so give out its producer ids again. */
  mayBeForked = false
  /** The controller may have founded another cluster, whose producer ids are its own. */
  mayBeReplaced = false
  readonly #cluster: AuditedCluster
  readonly #random: SeededRandom
  readonly #pace: Pace
  readonly #producerIds = new Set<bigint>()
  #topicCount = 0

  constructor(cluster: AuditedCluster, random: SeededRandom, pace: Pace) {
    this.#cluster = cluster
    this.#random = random
    this.#pace = pace
  }

  async start(): Promise<void> {
    const random = this.#random
    const plain = await this.create('plain')
    this.#add(plain, new NewProducers(this.#settingOf(plain), plain, random.fork(), (id) => this.#mayUse(id)))
    const other = await (random.chance(0.6) ? this.create('single', {}, 1) : this.create('compacted'))
    this.write(other)
    this.lasting.push(plain, other)
  }

  newName(prefix: string): string {
    return `${prefix}${++this.#topicCount}`
  }

  /** No topic allows unclean elections, so none excuses a loss. */
  create(name: string, configs = {}, replicaCount = this.#random.pick([2, 3, 3])): Promise<Topic> {
    const replicas = shuffled(this.#cluster.nodeIds, this.#random).slice(0, replicaCount)
    const minInsyncReplicas = Math.min(replicas.length, this.#random.pick([1, 2, 2]))
    const settings = { name, replicas, minInsyncReplicas, isCompacted: name === 'compacted', allowsUnclean: false }
    return createWith(this.#cluster, settings, { 'segment.ms': name === 'compacted' ? 3000 : 86_400_000, ...configs })
  }

  write(topic: Topic, kind: typeof Writer | typeof AgedWriter = Writer): Writer {
    return this.#add(topic, new kind(this.#settingOf(topic), topic, this.#random.fork()))
  }

  checkOffsets(): void {
    for (const topic of this.lasting.filter(({ name }) => !this.givenUp.has(name))) {
      const again = [...topic.committed.values()].slice(1).find(({ offset }) => offset === 0)
      if (again !== undefined) this.#cluster.report('G', `${describe(topic)} has begun again with ${again.id}`)
    }
  }

  #add(topic: Topic, writer: Writer): Writer {
    this.#cluster.audit([topic])
    this.writers.push(writer)
    writer.start()
    return writer
  }

  #settingOf({ name }: Topic) {
    return { name, host: this.#cluster.applicationHost, broker: this.#cluster.bootstrap, pace: this.#pace }
  }

  #mayUse(producerId: bigint): boolean {
    if (this.mayBeReplaced) return false
    if (this.#producerIds.has(producerId)) {
      if (this.mayBeForked) return false
      this.#cluster.report('E', `the producer id ${producerId} is given twice`)
    }
    this.#producerIds.add(producerId)
    return true
  }
}
