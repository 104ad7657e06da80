// A simulated cluster whose nodes are stopped and started while the simulation runs on. A start or a clean stop may
// have to wait for another node, so neither is awaited; what goes wrong in them is thrown by `check`.

import { strict as assert } from 'node:assert'
import type { Broker } from '../../broker/assembly/broker.ts'
import { ConfigError } from '../../broker/assembly/options.ts'
import { SOFTWARE } from '../../client/connection/peer-client.ts'
import type { Disk } from '../../host/disk.ts'
import type { Host, LogFields } from '../../host/host.ts'
import { logLine } from '../../host/logging/log-line.ts'
import type { Address } from '../../host/network.ts'
import type { LogEvent } from '../../host/simulated/logger.ts'
import { StorageFault } from '../../storage/storage-fault.ts'
import { SimulatedCluster } from '../harness/cluster.ts'
import { unhindered } from './unhindered.ts'

export type Outage = 'crash' | 'kill' | 'stop'

export interface PartitionState {
  readonly topic: string
  readonly partition: number
  readonly leaderId: number
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
}

interface LogEntry {
  readonly source: string
  readonly event: LogEvent
}

/** Some of its records have acks=1 (cluster/mixed-acks.ts). */
export const MIXED_ACKS_TOPIC = 'mixed-acks'

const NO_SPACE = /no space left|the (disk|database) is full/
/** A fault that injects one of these has to say so with `expectErrors`. */
const INJECTED = ['input/output error', 'too many open files']
/** A disk that fails keeps a log that has moved to the node's other disk. */
const SECOND_LOG = /two log directories: one is set aside/
/** The errors that injected faults explain. */
const EXPLAINED = [
  NO_SPACE,
  // A power failure may take records with acks=1 that were committed.
  new RegExp(`log truncated below its high watermark.*${MIXED_ACKS_TOPIC}`),
  // The dead letter topic, or the share coordinator, has been unavailable for a while.
  /dead letters cannot be written.*(STORAGE_ERROR|NOT_|TIMED_OUT|LOAD_IN_PROGRESS)/,
  // With encryption, the request for the key of the target is the first to meet such an outage.
  /(dead letters cannot be written|messages cannot be moved).*cannot be encrypted: it has no leader that responds/,
  // The first key of a dead letter topic needs the controller. The liveness checker finds a wait that has no cause.
  /dead letters cannot be written.*cannot be encrypted: the controller has not yet recorded/,
  // A coordinator or the controller has been unavailable for a while.
  /the resources of a queue cannot be updated.*(no response|does not respond|NOT_|TIMED_OUT|LOAD_IN_PROGRESS)/,
  // The dead letter queue, or the group that is forwarded to it, has been unavailable for a while.
  /messages cannot be moved; retrying.*(NOT_|TIMED_OUT|LOAD_IN_PROGRESS|STORAGE_ERROR)/,
  // The voter that has admitted a new member has failed before that member could ask it for its id.
  /etcd process has stopped.*discovery failed/,
  // A controller learns from a refused write that it has been replaced.
  /metadata log cannot be written .*another node has taken over/,
]

export class FaultyCluster extends SimulatedCluster {
  /** While this is set, a node may end with a message for its operator. It has the messages of those that are down. */
  refusals: Map<number, string> | null = null
  /** The nodes on which a disk has been full, has failed, or has damaged files. */
  readonly faultyDiskIds = new Set<number>()
  readonly faultListeners = new Set<() => void>()
  readonly #states = new Map<number, 'starting' | 'running' | 'stopping' | 'down'>()
  readonly #failures: unknown[] = []
  readonly #log: LogEntry[] = []
  /** Each entry is formatted once, because some tests read the log after every event. */
  readonly #lines: string[] = []
  #expectedErrors: { readonly id: number; readonly pattern: RegExp }[] = []
  /** By node, its starts less those whose process is known to have stopped in order. */
  readonly #openRuns = new Map<number, number>()
  readonly #cleanlyStopped = new Set<number>()

  get nodeIds(): number[] {
    return [...this.#states.keys()]
  }

  /** The nodes whose disk may be replaced. A single controller, node 1, holds the only copy of the metadata log. */
  get replaceableNodeIds(): number[] {
    return this.nodeIds.filter((id) => !this.hasOneController || id !== 1)
  }

  /** The names of all machines but the clients'. */
  get machines(): string[] {
    return [...this.nodeIds.map((id) => this.machine(id)), ...(this.etcd?.members ?? [])]
  }

  /** For producers and consumers, which may have fewer rights than the other clients. */
  get applicationHost(): Host {
    return this.clientHost
  }

  /** The port at which the brokers reach each other. */
  get peerPort(): number {
    return 9092
  }

  get bootstrap(): Address[] {
    return this.nodeIds.map((id) => ({ host: this.machine(id), port: 9092 }))
  }

  stateOf(id: number) {
    return this.#states.get(id) ?? 'down'
  }

  /** At most so many processes of a running node have ended without a shutdown. */
  maxCrashCountOf(id: number): number {
    return (this.#openRuns.get(id) ?? 1) - 1
  }

  /** The node's files are now as a crash would have left them. */
  undoCleanStop(id: number): void {
    this.#cleanlyStopped.delete(id)
  }

  override launch(...[id, ...rest]: Parameters<SimulatedCluster['launch']>): Promise<Broker> {
    if (!this.#cleanlyStopped.delete(id)) this.#openRuns.set(id, (this.#openRuns.get(id) ?? 0) + 1)
    return super.launch(id, ...rest)
  }

  /** Starts those of the nodes that are down, and runs the simulation until all of them serve clients. */
  async startAll(ids: readonly number[] = this.nodeIds): Promise<void> {
    while (ids.some((id) => this.stateOf(id) !== 'running')) {
      for (const id of ids) this.beginStart(id)
      const states = () => ids.map((id) => this.stateOf(id))
      await this.runUntil(() => states().includes('down') || states().every((state) => state === 'running'))
    }
  }

  /** Does nothing unless the node is down. */
  beginStart(id: number, properties: Readonly<Record<string, string>> = {}): void {
    if (this.stateOf(id) !== 'down') return
    this.note(`start node ${id}`)
    this.#states.set(id, 'starting')
    this.refusals?.delete(id)
    this.node(id).logger.onEvent = (event) => this.#onLogged(id, event)
    this.launch(id, properties).then(
      (broker) => this.onStarted(id, broker),
      (error) => this.#onExit(id, error),
    )
  }

  onStarted(id: number, broker: Broker): void {
    this.brokers.set(id, broker)
    this.#states.set(id, 'running')
    void broker.failure.then((error) => (this.refusals === null ? this.#fail(error) : this.#onExit(id, error)))
  }

  /** A campaign calls this when it has injected a fault. */
  onFault(): void {
    for (const listener of this.faultListeners) listener()
  }

  /** A node that is starting or stopping is killed instead of being stopped cleanly. */
  takeDown(id: number, outage: Outage): void {
    this.note(`${outage} node ${id}`)
    if (outage === 'stop' && this.stateOf(id) === 'running') {
      this.#states.set(id, 'stopping')
      this.node(id).resume()
      const stopped = this.brokers.get(id)!.stop()
      stopped.then(
        () => {
          this.#states.set(id, 'down')
          // A faulty disk may have refused to record the shutdown.
          if (!this.faultyDiskIds.has(id)) this.#cleanlyStopped.add(id)
        },
        (error) => this.#onExit(id, error),
      )
      return
    }
    // A power failure may undo what a shutdown has not fsynced.
    if (outage === 'crash') this.undoCleanStop(id)
    this.node(id)[outage === 'crash' ? 'crash' : 'kill']()
    this.#states.set(id, 'down')
  }

  /** The node loses power, and gets an empty disk. */
  wipe(id: number): void {
    this.takeDown(id, 'crash')
    this.note(`wipe node ${id}`)
    const node = this.node(id)
    const { disk } = node.restart()
    unhindered(node, () => {
      removeContents(disk, '/data')
      disk.syncDirectory('/data')
    })
  }

  async runUntil(isDone: () => boolean, limitMs = 60_000): Promise<void> {
    await this.simulation.runUntil(() => this.#failures.length > 0 || isDone(), limitMs)
    if (this.#failures.length > 0) throw this.#failures[0]
  }

  /** Runs the simulation until the promise settles, and returns or throws its outcome. */
  async runUntilSettled<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false
    const onSettled = () => {
      isSettled = true
    }
    promise.then(onSettled, onSettled)
    await this.runUntil(() => isSettled)
    return promise
  }

  /** A rejection of this promise fails the run. */
  watch(promise: Promise<unknown>): void {
    promise.catch(this.#fail)
  }

  check(): void {
    if (this.#failures.length > 0) throw this.#failures[0]
  }

  note(event: string, fields: LogFields = {}): void {
    const timeMs = this.simulation.nowMs
    this.#log.push({ source: 'simulation', event: { timeMs, level: 'info', message: event, fields } })
  }

  /** From now on a fault explains these errors in the log of this node. */
  expectErrors(id: number, pattern: RegExp): void {
    this.#expectedErrors.push({ id, pattern })
  }

  stopExpecting(pattern: RegExp): void {
    this.#expectedErrors = this.#expectedErrors.filter((one) => one.pattern !== pattern)
  }

  #isExpected(id: number, text: string): boolean {
    return this.#expectedErrors.some((one) => one.id === id && one.pattern.test(text))
  }

  countLogged(message: string): number {
    return this.#log.filter(({ event }) => event.message === message).length
  }

  lastLogged(message: string): LogFields | undefined {
    return this.#log.findLast(({ event }) => event.message === message)?.event.fields
  }

  /** The lines of all nodes and the injected faults, stamped with virtual time because the nodes' clocks differ. */
  log(): string[] {
    for (const entry of this.#log.slice(this.#lines.length)) this.#lines.push(lineOf(entry))
    return [...this.#lines]
  }

  /** An error that the injected faults do not explain fails the run, and so does a loss of committed records. */
  #onLogged(id: number, event: LogEvent): void {
    const entry = { source: this.machine(id), event: { ...event, timeMs: this.simulation.nowMs } }
    this.#log.push(entry)
    if (event.level !== 'error' && !event.message.startsWith('log truncated below its high watermark')) return
    const line = lineOf(entry)
    if (this.faultyDiskIds.has(id) && SECOND_LOG.test(line)) return
    if (EXPLAINED.some((pattern) => pattern.test(line)) || this.#isExpected(id, line)) return
    this.#fail(new assert.AssertionError({ message: `a broker logs: ${line}` }))
  }

  /** A full disk, or one that is expected to fail, may fail a start or a clean stop, which ends the process. */
  #onExit(id: number, error: unknown): void {
    const isInjected = INJECTED.some((text) => String(error).includes(text) && this.#isExpected(id, text))
    const isRefusal = error instanceof ConfigError || error instanceof StorageFault
    if (this.refusals !== null && isRefusal) this.refusals.set(id, error.message)
    else if (!isInjected && !NO_SPACE.test(String(error))) this.#fail(error)
    this.note(`node ${id} exits: ${error}`)
    this.takeDown(id, 'kill')
  }

  /** All partitions, as node 1 knows them. */
  async partitions(): Promise<PartitionState[]> {
    const client = await this.connect(1)
    // Only Milena's own tools are shown the catalog.
    await client.request('ApiVersions', 3, SOFTWARE)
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

function lineOf({ source, event }: LogEntry): string {
  return `${source} ${logLine(event.timeMs, event.level, event.message, event.fields)}`
}

function removeContents(disk: Disk, directory: string): void {
  for (const { name, isDirectory } of disk.list(directory)) {
    const path = `${directory}/${name}`
    if (isDirectory) {
      removeContents(disk, path)
      disk.removeDirectory(path)
    } else disk.remove(path)
  }
}
