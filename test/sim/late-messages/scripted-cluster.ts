// Four simulated brokers for scripts. Its asynchronous methods only wait, while the caller runs the simulation.
//
//   node 1   the controller, and the only replica of the topics that keep their leader
//   node 2   the first leader of the topic whose leader changes
//   node 3   its successor
//   node 4   the other follower

import { strict as assert } from 'node:assert'
import type { Services } from '../../../broker/api/services.ts'
import { assemble } from '../../../broker/assembly/assembly.ts'
import type { Broker } from '../../../broker/assembly/broker.ts'
import { NetworkError } from '../../../host/network.ts'
import { every } from '../../../host/scheduling/every.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { ApiName, RequestInputOf, ResponseOf } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { FaultyCluster } from '../faulty-cluster.ts'
import { creatableTopic } from '../placement.ts'
import { connectTo } from '../routing-client.ts'
import { Traffic } from './traffic.ts'

export const [CONTROLLER, OLD_LEADER, SUCCESSOR, FOLLOWER] = [1, 2, 3, 4]
export const REPLICAS = [OLD_LEADER, SUCCESSOR, FOLLOWER]

/** Requests between nodes have longer timeouts than a failover takes, so that late responses are still awaited. */
const PROPERTIES = {
  'auto.leader.rebalance.enable': 'false',
  'broker.heartbeat.interval.ms': '250',
  'broker.session.timeout.ms': '700',
  'replica.lag.time.max.ms': '1200',
  'replica.socket.timeout.ms': '4000',
  'min.insync.replicas': '2',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'milena.journal.size': '0',
}

const RETRIABLE: ReadonlySet<number | undefined> = new Set([
  undefined,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.OFFSET_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.UNSTABLE_OFFSET_COMMIT,
])

const WAIT_LIMIT_MS = 90_000
const MAX_PAUSE_MS = 500
/** How often a client that waits for a response looks for a new leader. */
const REFRESH_MS = 300

/** An error code that a change of leader does not explain fails the run. Undefined stands for no response. */
export function isSuccess(errorCode: number | undefined): boolean {
  const isExpected = errorCode === ErrorCode.NONE || RETRIABLE.has(errorCode)
  assert.ok(isExpected, `a client gets ${errorName(errorCode ?? 0)}`)
  return errorCode === ErrorCode.NONE
}

export class ScriptedCluster extends FaultyCluster {
  readonly traffic = new Traffic(this.simulation)
  /** The topic whose leader changes. */
  subject = ''
  readonly #services = new Map<number, Services>()

  constructor(properties: Readonly<Record<string, string>>, seed: number) {
    super({ ...PROPERTIES, ...properties }, seed)
  }

  /** Unlike a Broker, the assembly shows its parts. No script stops a node cleanly. */
  override async launch(id: number): Promise<Broker> {
    const host = this.#services.has(id) ? this.node(id).restart() : this.node(id).host
    const facts = await assemble(host, this.propertiesOf(id) as never, [])
    this.#services.set(id, facts.services!)
    return facts as never
  }

  services(id: number): Services {
    return this.#services.get(id)!
  }

  /** The topic's only partition, as a node knows it. */
  partitionOf(topic: string, nodeId = CONTROLLER) {
    return this.services(nodeId).metadata.image.topics.partition(topic, 0)!
  }

  sleep(durationMs: number): Promise<void> {
    return sleep(this.clientHost.timers, durationMs)
  }

  /** Repeats an attempt with growing pauses, and resolves to its first result that is truthy. */
  async until<Result>(what: string, attempt: () => Result | Promise<Result>): Promise<NonNullable<Result>> {
    const startMs = this.simulation.nowMs
    for (;;) {
      const result = await attempt()
      if (result) return result
      const waitedMs = this.simulation.nowMs - startMs
      assert.ok(waitedMs < WAIT_LIMIT_MS, `${what}: not within ${WAIT_LIMIT_MS} virtual ms`)
      await this.sleep(Math.min(MAX_PAUSE_MS, 2 + waitedMs / 2))
    }
  }

  /** Sends one request to a node or to a topic's leader. Resolves to null if it is lost or that leader is replaced. */
  async ask<Name extends ApiName>(
    to: number | string,
    name: Name,
    version: number,
    request: RequestInputOf<Name>,
  ): Promise<ResponseOf<Name> | null> {
    const target = () => (typeof to === 'number' ? to : this.partitionOf(to).leader)
    const nodeId = target()
    const address = { host: this.machine(nodeId), port: 9092 }
    const client = await connectTo(this.clientHost, address, 'script').catch((error) => {
      if (error instanceof NetworkError) return null
      throw error
    })
    if (client === null) return null
    const refresh = every(this.clientHost.timers, REFRESH_MS, () => {
      if (target() !== nodeId) client.close()
    })
    const response = await client.send(name, version, request)
    refresh.cancel()
    client.close()
    return response
  }

  /** The subject gets three replicas, and the other topics are put on the controller's node. */
  async createTopics(names: readonly string[], replicasOf = (name: string) => this.#replicasOf(name)): Promise<void> {
    const topics = names.map((name) => creatableTopic(name, 1, replicasOf))
    const response = await this.ask(CONTROLLER, 'CreateTopics', 7, { topics, timeoutMs: 10_000 })
    for (const { name, errorCode } of response!.topics) assert.equal(errorCode, ErrorCode.NONE, `${name} is created`)
  }

  /** As `createTopics`, for topics that the cluster has created. */
  async placeTopics(names: readonly string[]): Promise<void> {
    await Promise.all(names.map((name) => this.reassign(name, this.#replicasOf(name))))
  }

  #replicasOf(topic: string): number[] {
    return topic === this.subject ? REPLICAS : [CONTROLLER]
  }

  /** Resolves when the topic has these replicas, and the first of them has been elected. */
  async reassign(topic: string, replicas: number[]): Promise<void> {
    const topics = [{ name: topic, partitions: [{ partitionIndex: 0, replicas }] }]
    const election = { electionType: 0, topicPartitions: [{ topic, partitions: [0] }], timeoutMs: 10_000 }
    this.note(`reassign ${topic} to ${replicas}`)
    await this.ask(CONTROLLER, 'AlterPartitionReassignments', 0, { topics, timeoutMs: 10_000 })
    await this.until(`${topic} has the replicas ${replicas}`, async () => {
      const state = this.partitionOf(topic)
      if (String(state.replicas) !== String(replicas) || !state.isr.includes(replicas[0]!)) return false
      if (state.leader !== replicas[0]) await this.ask(CONTROLLER, 'ElectLeaders', 2, election)
      return this.partitionOf(topic).leader === replicas[0]
    })
  }

  /** A hand-over of the subject's leadership. */
  elect(nodeId: number): Promise<void> {
    return this.reassign(this.subject, [nodeId, ...REPLICAS.filter((id) => id !== nodeId)])
  }
}
