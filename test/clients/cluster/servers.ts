// The processes of a test cluster: each on its machine and through all its restarts.

import { appendFileSync, readFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { replicationDefaults } from '../../../broker/config/local-cluster.ts'
import { buildEtcd } from '../../../scripts/etcd.ts'
import { Child } from '../../harness/child.ts'
import { READY_LINE } from '../../harness/milena-process.ts'
import { eventually, until } from '../../harness/until.ts'
import { reservePorts } from '../brokers.ts'
import type { Machine } from './network.ts'

export interface ServerOptions {
  readonly name: string
  /** Holds the server's data in NAME/, and its output in NAME.log. */
  readonly root: string
  readonly machine: Machine
  readonly command: readonly string[]
  /** null: `start` does not wait. */
  readonly readyLine: RegExp | null
}

export class Server {
  /** A line for each end that the test did not cause. */
  readonly unexpectedEnds: string[] = []
  readonly name: string
  readonly machine: Machine
  readonly directory: string
  readonly logPath: string
  readonly #options: ServerOptions
  #child: Child | null = null
  #isReady = false

  constructor(options: ServerOptions) {
    this.name = options.name
    this.machine = options.machine
    this.directory = join(options.root, options.name)
    this.logPath = `${this.directory}.log`
    this.#options = options
  }

  get pid(): number | undefined {
    return this.#child?.pid
  }

  /** The ids of the process and of its descendants, such as a voter's etcd member. */
  get pids(): number[] {
    return this.#child?.running ? processTree(this.#child.pid!) : []
  }

  /** Starts the process unless it runs, lets it continue if it is suspended, and resolves when it serves. */
  async start(): Promise<void> {
    const child = this.#child ?? this.#spawn()
    child.kill('SIGCONT')
    await until(`${this.name} serves`, () => this.#isReady || !child.running)
    if (child.running) return
    await child.exited()
    throw new Error(`${this.name} has ended by itself:\n${child.lines.slice(-15).join('\n')}`)
  }

  suspend(): void {
    this.#child?.kill('SIGSTOP')
  }

  /** Signals a voter's etcd member, which its node may end or replace at any time. */
  signalMember(signal: NodeJS.Signals): void {
    try {
      for (const pid of this.pids.slice(1)) process.kill(pid, signal)
    } catch (error) {
      if (!['ESRCH', 'ENOENT'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
    }
  }

  async kill(signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    const child = this.#child
    this.#child = null
    if (child === null) return
    if (!child.running)
      this.unexpectedEnds.push(`${this.name} has ended by itself:\n${child.lines.slice(-15).join('\n')}`)
    child.kill(signal)
    await child.exited()
  }

  #spawn(): Child {
    const [command, ...args] = [...this.machine.prefix, ...this.#options.command]
    const child = new Child(command!, args)
    this.#child = child
    this.#isReady = this.#options.readyLine === null
    child.onLine = (line) => {
      appendFileSync(this.logPath, `${line}\n`)
      if (this.#options.readyLine?.test(line)) this.#isReady = true
    }
    return child
  }
}

function processTree(pid: number): number[] {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []
  return [pid, ...children.map(Number).flatMap(processTree)]
}

/** Later child processes find the etcd of the archives first. Its first build needs the package registries. */
export function usePinnedEtcd(): void {
  process.env['PATH'] = dirname(buildEtcd().program) + delimiter + process.env['PATH']
}

/** The controller addresses of nodes 1 to `count` on 127.0.0.1. They run the etcd of the archives. */
export async function loopbackVoters(count = 3): Promise<string[]> {
  usePinnedEtcd()
  const port = await reservePorts(count)
  return Array.from({ length: count }, (_, index) => `127.0.0.1:${port + index}`)
}

/** Kafka's settings for a node. `voters` has the controller addresses from node 1 on; later nodes are only brokers. */
export function quorumProperties(voters: readonly string[], id: number, address: string, protocol = 'PLAINTEXT') {
  const own = voters[id - 1]
  return [
    `process.roles=${own === undefined ? 'broker' : 'broker,controller'}`,
    `controller.quorum.voters=${voters.map((voter, index) => `${index + 1}@${voter}`)}`,
    'controller.listener.names=CONTROLLER',
    `listeners=${protocol}://${address}${own === undefined ? '' : `,CONTROLLER://${own}`}`,
    `listener.security.protocol.map=${protocol}:${protocol},CONTROLLER:${protocol}`,
  ]
}

export interface NodeOptions {
  /** Node's arguments that run the milena command. */
  readonly milena: readonly string[]
  readonly root: string
  readonly id: number
  readonly machine: Machine
  readonly port: number
  readonly httpPort: number
  readonly protocol?: string
  /** As for `quorumProperties`. Without them, `properties` say where the metadata is. */
  readonly voters?: readonly string[] | undefined
  readonly properties: readonly string[]
  /** In the place of TEST_PROPERTIES. */
  readonly baseProperties?: readonly string[] | undefined
}

/** Three replicas, few partitions of internal topics, and groups that react within seconds. Kafka takes them too. */
export const TEST_PROPERTIES: readonly string[] = [
  ...Object.entries(replicationDefaults(3)).map(([name, value]) => `${name}=${value}`),
  'offsets.topic.num.partitions=3',
  'transaction.state.log.num.partitions=3',
  'share.coordinator.state.topic.num.partitions=3',
  'group.initial.rebalance.delay.ms=0',
  'group.consumer.min.heartbeat.interval.ms=500',
  'group.consumer.heartbeat.interval.ms=1000',
  'group.share.min.heartbeat.interval.ms=500',
  'group.share.heartbeat.interval.ms=1000',
  'group.share.min.record.lock.duration.ms=1000',
  'group.share.record.lock.duration.ms=10000',
  'log.segment.bytes=1048576',
]

interface MonitoredOptions extends Pick<NodeOptions, 'root' | 'id' | 'machine' | 'port' | 'httpPort'> {
  /** The words of `milena serve`, to which the HTTP listener is added. */
  readonly command: readonly string[]
}

/** A node whose readiness and metrics a test can read. */
export class MonitoredNode extends Server {
  readonly id: number
  readonly address: string
  readonly #httpUrl: string

  constructor({ root, id, machine, port, httpPort, command }: MonitoredOptions) {
    const http = `http://${machine.address}:${httpPort}`
    const words = [...command, `milena.http.listeners=${http}`]
    super({ name: `node${id}`, root, machine, command: words, readyLine: READY_LINE })
    this.id = id
    this.address = `${machine.address}:${port}`
    this.#httpUrl = http
  }

  /** Rejects if the node does not respond. */
  async isReady(): Promise<boolean> {
    const response = await fetch(`${this.#httpUrl}/readyz`, { signal: AbortSignal.timeout(5000) })
    await response.text()
    return response.ok
  }

  async metricsText(): Promise<string> {
    return await (await fetch(`${this.#httpUrl}/metrics`, { signal: AbortSignal.timeout(5000) })).text()
  }

  /** The metrics without labels, by the last part of their names. Empty if the node does not respond. */
  async metrics(): Promise<ReadonlyMap<string, number>> {
    const [scrape] = await Promise.allSettled([this.metricsText()])
    const lines = scrape.status === 'fulfilled' ? [...scrape.value.matchAll(/^kafka_\w+_([a-z]+) (\S+)$/gm)] : []
    return new Map(lines.map(([, name, value]) => [name!, Number(value)]))
  }
}

/** A node of a checkout, with all its settings on the command line. */
export class MilenaNode extends MonitoredNode {
  constructor(options: NodeOptions) {
    const {
      milena,
      root,
      id,
      machine,
      port,
      protocol = 'PLAINTEXT',
      voters,
      properties,
      baseProperties = TEST_PROPERTIES,
    } = options
    const address = `${machine.address}:${port}`
    const role = voters ? quorumProperties(voters, id, address, protocol) : [`listeners=${protocol}://${address}`]
    const own = [`node.id=${id}`, ...role]
    const serve = ['serve', '--data', join(root, `node${id}`), ...own, ...baseProperties, ...properties]
    super({ ...options, command: [process.execPath, ...milena, ...serve] })
  }
}

export function activeController(nodes: readonly MilenaNode[]): Promise<MilenaNode> {
  return eventually('one node is the controller', async () => {
    const metrics = await Promise.all(nodes.map((node) => node.metrics()))
    const active = nodes.filter((_, index) => metrics[index]!.get('activecontrollercount') === 1)
    return active.length === 1 && active[0]
  })
}

/**
 * Resolves when every node sees all nodes unfenced, and every partition with a leader that serves it and a full ISR.
 * Every node is asked, because only an elected replica's own node knows that it still compares its log after a crash.
 */
export async function untilInSync(nodes: readonly MonitoredNode[]): Promise<void> {
  await eventually('every replica is in sync', async () => {
    for (const node of nodes) {
      const metrics = await node.metrics()
      const expected = { activebrokercount: nodes.length, offlinepartitionscount: 0, underreplicatedpartitions: 0 }
      for (const [name, value] of Object.entries(expected)) {
        if (metrics.get(name) !== value) throw new Error(`${node.name} has ${name} ${metrics.get(name)}`)
      }
    }
    return true
  })
}
