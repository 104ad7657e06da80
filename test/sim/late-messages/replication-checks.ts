// What holds for the subject's replicas in every scenario. The brokers' own assertions (commit-rules.ts) run too.

import { strict as assert } from 'node:assert'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { storedSegments } from '../cluster/stored-logs.ts'
import { REPLICAS, type ScriptedCluster } from './scripted-cluster.ts'
import type { Message } from './traffic.ts'

export class ReplicationChecks {
  readonly #cluster: ScriptedCluster
  /** The highest that any replica has had. */
  #highWatermark = 0
  /** The highest that each leader has acted on. */
  readonly #partitionEpochs = new WeakMap<object, number>()

  constructor(cluster: ScriptedCluster) {
    this.#cluster = cluster
    cluster.traffic.observers.push((message) => {
      checkIsrChange(message)
      this.#checkReplicas()
    })
  }

  /** Resolves once all replicas are in sync, have committed their whole logs, and store the same bytes. */
  async converge(): Promise<void> {
    const cluster = this.#cluster
    await cluster.until('all replicas are in sync', () => {
      const logs = REPLICAS.map((id) => this.#replicaOn(id)?.log)
      const isWhole = (log) => log?.highWatermark === this.#highWatermark && log.logEndOffset === this.#highWatermark
      return cluster.partitionOf(cluster.subject).isr.length === REPLICAS.length && logs.every(isWhole)
    })
    await cluster.until('all replicas store the same bytes', () => {
      const [first, ...others] = REPLICAS.map((id) => this.#storedOn(id))
      return others.every((bytes) => bytes.equals(first!))
    })
  }

  #checkReplicas(): void {
    const cluster = this.#cluster
    const { isr } = cluster.partitionOf(cluster.subject)
    for (const id of REPLICAS) {
      const replica = this.#replicaOn(id)
      if (replica === undefined) continue
      const { log, leader } = replica
      this.#highWatermark = Math.max(this.#highWatermark, log.highWatermark)
      const isComplete = log.logEndOffset >= this.#highWatermark
      assert.ok(isComplete || !isr.includes(id), `node ${id} is in the ISR, and lacks committed records`)
      if (leader === null) continue
      const { partitionEpoch } = leader.isr.assignment
      assert.ok(partitionEpoch >= (this.#partitionEpochs.get(leader) ?? 0), `node ${id} has gone back to an older ISR`)
      this.#partitionEpochs.set(leader, partitionEpoch)
    }
  }

  #replicaOn(id: number) {
    const cluster = this.#cluster
    return cluster.stateOf(id) === 'running' ? cluster.services(id).replicas.partition(cluster.subject, 0) : undefined
  }

  #storedOn(id: number): Buffer {
    const { disk } = this.#cluster.node(id)
    const segments = storedSegments(disk, { topic: this.#cluster.subject, partition: 0 })
    return Buffer.concat(segments.map(({ path }) => disk.bytes(path)))
  }
}

/** The controller changes an ISR only from the state that the proposal names. */
function checkIsrChange({ kind, request, response }: Message): void {
  if (kind !== 'AlterPartition') return
  for (const { topicId, partitions } of response?.topics ?? []) {
    const [{ errorCode, partitionEpoch }] = partitions
    const [proposal] = request.topics.find((topic) => topic.topicId === topicId).partitions
    if (errorCode === ErrorCode.NONE)
      assert.equal(partitionEpoch, proposal.partitionEpoch + 1, 'a stale ISR is refused')
  }
}
