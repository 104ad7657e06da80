// A simulated cluster whose nodes are stopped and started while the simulation runs on. A start or a clean stop may
// have to wait for another node, so neither is awaited; what goes wrong in them is thrown by `check`.

import { strict as assert } from 'node:assert'
import type { Broker } from '../../broker/broker.ts'
import type { Address } from '../../host/network.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { SimulatedCluster } from '../broker/cluster.ts'
import { creatableTopic, type Placement } from './placement.ts'

export type Outage = 'crash' | 'kill' | 'stop'

export interface PartitionState {
  readonly topic: string
  readonly partition: number
  readonly leaderId: number
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
}

export class FaultyCluster extends SimulatedCluster {
  readonly #states = new Map<number, 'starting' | 'running' | 'stopping' | 'down'>()
  readonly #failures: unknown[] = []

  get nodeIds(): number[] {
    return [...this.#states.keys()]
  }

  get bootstrap(): Address[] {
    return this.nodeIds.map((id) => ({ host: `node${id}`, port: 9092 }))
  }

  stateOf(id: number) {
    return this.#states.get(id) ?? 'down'
  }

  /** Starts those of the nodes that are down, and runs the simulation until all of them serve clients. */
  async startAll(ids: readonly number[] = this.nodeIds): Promise<void> {
    await this.runUntil(() => ids.every((id) => this.stateOf(id) !== 'stopping'))
    for (const id of ids) this.beginStart(id)
    await this.runUntil(() => ids.every((id) => this.stateOf(id) === 'running'))
  }

  /** Does nothing unless the node is down. */
  beginStart(id: number): void {
    if (this.stateOf(id) !== 'down') return
    this.note(`start node ${id}`)
    this.#states.set(id, 'starting')
    const onStarted = (broker: Broker) => {
      this.brokers.set(id, broker)
      this.#states.set(id, 'running')
      void broker.failure.then(this.#fail)
    }
    this.launch(id).then(onStarted, this.#fail)
  }

  /** A node that is starting or stopping is killed instead of being stopped cleanly. */
  takeDown(id: number, outage: Outage): void {
    this.note(`${outage} node ${id}`)
    if (outage === 'stop' && this.stateOf(id) === 'running') {
      this.#states.set(id, 'stopping')
      const stopped = this.brokers.get(id)!.stop()
      stopped.then(() => this.#states.set(id, 'down'), this.#fail)
      return
    }
    this.node(id)[outage === 'crash' ? 'crash' : 'kill']()
    this.#states.set(id, 'down')
  }

  async runUntil(isDone: () => boolean, limitMs = 60_000): Promise<void> {
    await this.simulation.runUntil(() => this.#failures.length > 0 || isDone(), limitMs)
    if (this.#failures.length > 0) throw this.#failures[0]
  }

  /** Except for a full disk, no injected fault is a reason for a broker to fail or to log an error. */
  check(): void {
    if (this.#failures.length > 0) throw this.#failures[0]
    const lines = this.log()
    const errors = lines.filter(
      (line) => / ERROR (?!.*no space left)/.test(line) && !isAboutDeletedReplica(line, lines),
    )
    assert.deepEqual(errors, [], 'no broker logs an error')
  }

  note(event: string): void {
    this.simulation.node('faults').logger.info(`simulation: ${event}`)
  }

  /** The lines of all nodes and the injected faults, in order of time. */
  log(): string[] {
    const names = ['faults', ...this.nodeIds.map((id) => `node${id}`)]
    const lines = names.flatMap((name) => {
      const { logger } = this.simulation.node(name)
      return logger.lines().map((line) => ({ time: line.slice(0, line.indexOf(' ')), text: `${name} ${line}` }))
    })
    return lines.sort((a, b) => a.time.localeCompare(b.time)).map(({ text }) => text)
  }

  /** Creates the topics of the three coordinators, each with one partition. */
  async createCoordinatorTopics(placement: Placement): Promise<void> {
    const policies = { __consumer_offsets: 'compact', __transaction_state: 'compact', __share_group_state: 'delete' }
    const topics = Object.entries(policies).map(([name, value]) => {
      return { ...creatableTopic(name, 1, placement), configs: [{ name: 'cleanup.policy', value }] }
    })
    const client = await this.connect(1)
    const response = await client.request('CreateTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false })
    client.close()
    for (const { name, errorCode } of response.topics) assert.equal(errorCode, ErrorCode.NONE, `${name} is created`)
  }

  /** All partitions, as node 1 knows them. */
  async partitions(): Promise<PartitionState[]> {
    const client = await this.connect(1)
    const { topics } = await client.request('Metadata', 12, { topics: null, allowAutoTopicCreation: false })
    client.close()
    return topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex: partition, leaderId, replicaNodes: replicas, isrNodes: isr }) => {
        return { topic: name ?? '', partition, leaderId, replicas, isr }
      }),
    )
  }

  readonly #fail = (error: unknown): void => {
    this.#failures.push(error)
  }
}

/** Runs a scenario on a new cluster; if it fails, `onLog` gets the cluster's log. */
export async function withCluster<Report>(
  cluster: FaultyCluster,
  onLog: ((line: string) => void) | undefined,
  scenario: () => Promise<Report>,
): Promise<Report> {
  try {
    const report = await scenario()
    cluster.check()
    return report
  } catch (error) {
    for (const line of cluster.log()) onLog?.(line)
    throw error
  }
}

/**
 * A node that crashes after a replica was reassigned away, and gets it back before it restarts, replays the deleted
 * log's journal entries and reports a gap in them. The replica is outside the ISR then, and fetches the rest.
 */
function isAboutDeletedReplica(line: string, lines: readonly string[]): boolean {
  const [, node, topic, index] =
    /^(\S+) .* not all of the journal fits the log log=\/data\/(\S+)-(\d+) /.exec(line) ?? []
  const deletion = `its log is deleted topic=${topic} index=${index} `
  return node !== undefined && lines.some((other) => other.startsWith(`${node} `) && other.includes(deletion))
}
