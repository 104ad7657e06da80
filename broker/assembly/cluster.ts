// The Cluster class of the library: several brokers in this process, with their data in memory and real ports.
//
// The controller runs beside them as node 0, which is not a broker and never fails. So any broker can be stopped or
// crashed, and the others take over its partitions.

/// <reference lib="esnext.disposable" preserve="true" />

import { formatAddress } from '../../host/network.ts'
import { realHost } from '../../host/real/host.ts'
import { realRandom } from '../../host/real/random.ts'
import { Semaphore } from '../../host/scheduling/semaphore.ts'
import { SimulatedDisk } from '../../host/simulated/disk.ts'
import { type KillableHost, killableHost } from '../../host/simulated/killable-host.ts'
import { SeededRandom } from '../../host/simulated/random.ts'
import {
  DEFAULT_NODE_COUNT,
  isNodeCount,
  MAX_NODE_COUNT,
  replicationDefaults,
  reservedProperties,
} from '../config/local-cluster.ts'
import { checkProperties, type Properties } from '../config/properties.ts'
import { ListenerError } from '../network/listeners.ts'
import { assemble } from './assembly.ts'
import { Broker } from './broker.ts'
import { controllerListenerOf, defaultControllerLogin } from './controller-login.ts'
import { IN_MEMORY_PROPERTIES, queueDefaults } from './embedded.ts'
import { checkNodeVersion } from './node-version.ts'
import { type BrokerOptions, ConfigError, readOptions } from './options.ts'
import { type ShutdownHook, shutDown } from './shutdown.ts'

const CONTROLLER_ID = 0
/** A test should not wait for the 50 partitions of each internal topic to be replicated. */
const SMALL_INTERNAL_TOPICS: Properties = {
  'transaction.state.log.num.partitions': '4',
  'share.coordinator.state.topic.num.partitions': '4',
}

export interface ClusterOptions {
  /** The number of brokers, 3 by default. Their ids are 1, 2, 3 and so on. */
  readonly nodes?: number | undefined
  /** Kafka's broker properties, for every node. */
  readonly properties?: BrokerOptions['properties']
  /** Serves the REST API on a free port of every node, and provides `jobsConnection` for `milena/jobs`. */
  readonly jobs?: boolean | undefined
  /** Serves the schema registry on a free port of every node; see `registryUrls`. */
  readonly registry?: boolean | undefined
}

export class Cluster implements AsyncDisposable {
  readonly clusterId: string
  readonly #nodes: readonly ClusterNode[]
  readonly #controller: RunningController
  #stopping: Promise<void> | null = null

  /**
   * Resolves when every broker accepts requests, each on a free port of 127.0.0.1.
   * @throws ConfigError or NetworkError for a problem that the caller can correct.
   */
  static async start(options: ClusterOptions = {}): Promise<Cluster> {
    checkNodeVersion(process.versions.node)
    const { nodeCount, given, jobs } = readClusterOptions(options)
    const all: Properties = {
      ...IN_MEMORY_PROPERTIES,
      ...SMALL_INTERNAL_TOPICS,
      ...replicationDefaults(nodeCount),
      ...(jobs && queueDefaults(given, true)),
      ...given,
      ...defaultControllerLogin(given, realRandom),
    }
    // The nodes start one by one, so only the last can apply a file whose resources need them all, or store
    // the access key on all of them.
    const { 'milena.resources.file': _, ...shared } = all
    const controller = await startController(shared)
    const role = { 'process.roles': 'broker', 'controller.quorum.bootstrap.servers': controller.address }
    const nodes = Array.from(
      { length: nodeCount },
      (_, index) => new ClusterNode(index + 1, { ...(index === nodeCount - 1 ? all : shared), ...role }),
    )
    const cluster = new Cluster(controller, nodes)
    try {
      for (const node of nodes) await node.restart(jobs && node.id === nodeCount)
    } catch (error) {
      await cluster.stop()
      throw error
    }
    return cluster
  }

  private constructor(controller: RunningController, nodes: readonly ClusterNode[]) {
    this.clusterId = controller.clusterId
    this.#controller = controller
    this.#nodes = nodes
  }

  /** HOST:PORT of every node, running or not, in the order of their ids. A node keeps its port. */
  get addresses(): string[] {
    return this.#nodes.map(({ address }) => address)
  }

  /** The URLs of the REST API of every node; empty without the option `jobs` or `milena.service.listeners`. */
  get serviceUrls(): string[] {
    return this.#nodes.flatMap(({ serviceUrls }) => serviceUrls)
  }

  /** The option `connection` for the queues and workers of `milena/jobs`. Throws without the option `jobs`. */
  get jobsConnection(): Broker['jobsConnection'] {
    const { jobsAccess } = this.#nodes.at(-1)!
    if (jobsAccess === null) throw new ConfigError('jobsConnection needs Cluster.start({ jobs: true })')
    return { ...jobsAccess, urls: this.serviceUrls.join(',') }
  }

  /** The URLs of the schema registry of every node; empty without the option `registry`. A node keeps its port. */
  get registryUrls(): string[] {
    return this.#nodes.flatMap(({ registryUrls }) => registryUrls)
  }

  /** The addresses joined with commas, for a client's bootstrap servers. */
  get bootstrap(): string {
    return this.addresses.join(',')
  }

  /** Shuts a node down cleanly, after it has handed over its partitions. Does nothing if it is down. */
  async stopNode(nodeId: number): Promise<void> {
    await this.#node(nodeId).stop()
  }

  /** Ends a node as kill -9 does: its connections break, and its data stays as it is. Does nothing if it is down. */
  async crashNode(nodeId: number): Promise<void> {
    await this.#node(nodeId).crash()
  }

  /** Starts a node with its data and its port, after a clean stop if it is running. It may still have to catch up. */
  async restartNode(nodeId: number): Promise<void> {
    if (this.#stopping !== null) throw new ConfigError('The cluster is stopped')
    await this.#node(nodeId).restart()
  }

  /** Ends every node, and discards the data. Idempotent. */
  stop(): Promise<void> {
    this.#stopping ??= Promise.all(this.#nodes.map((node) => node.crash())).then(this.#controller.stop)
    return this.#stopping
  }

  /** Stops the cluster at the end of the block that declares it with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  #node(nodeId: number): ClusterNode {
    const node = this.#nodes.find(({ id }) => id === nodeId)
    if (node === undefined) throw new ConfigError(`There is no node ${nodeId}: the ids are 1 to ${this.#nodes.length}`)
    return node
  }
}

/** One broker through all its restarts. Its operations run one after another. */
class ClusterNode {
  readonly id: number
  address = ''
  serviceUrls: readonly string[] = []
  registryUrls: readonly string[] = []
  jobsAccess: Broker['jobsConnection'] | null = null
  readonly #disk = new SimulatedDisk(new SeededRandom(1))
  #properties: Properties
  #running: { readonly broker: Broker; readonly machine: KillableHost } | null = null
  readonly #operations = new Semaphore(1)

  constructor(id: number, properties: Properties) {
    this.id = id
    this.#properties = { ...properties, 'node.id': String(id) }
  }

  stop(): Promise<void> {
    return this.#operations.run(() => this.#stop())
  }

  crash(): Promise<void> {
    return this.#operations.run(async () => {
      await this.#running?.machine.kill()
      this.#running = null
    })
  }

  /** With `jobs`, it also gets an access key, which is valid at every node. */
  restart(jobs = false): Promise<void> {
    return this.#operations.run(async () => {
      await this.#stop()
      const machine = killableHost(realHost({ logLevel: 'error' }), this.#disk)
      const broker = await Broker.start({ host: machine.host, properties: this.#properties, jobs })
      this.#running = { broker, machine }
      if (jobs) this.jobsAccess = broker.jobsConnection
      this.address = broker.bootstrap
      const listeners = broker.listeners.map(({ address }) => `${address.name}://${formatAddress(address)}`)
      this.serviceUrls = broker.serviceUrls
      const service = broker.serviceUrls.length > 0 && { 'milena.service.listeners': broker.serviceUrls.join(',') }
      this.registryUrls = broker.registryUrls
      const registry = this.registryUrls.length > 0 && { 'milena.registry.listeners': this.registryUrls.join(',') }
      this.#properties = { ...this.#properties, ...service, ...registry, listeners: listeners.join(',') }
    })
  }

  async #stop(): Promise<void> {
    const running = this.#running
    this.#running = null
    await running?.broker.stop()
  }
}

interface RunningController {
  readonly clusterId: string
  readonly address: string
  readonly stop: () => Promise<void>
}

async function startController(shared: Properties): Promise<RunningController> {
  const { host } = killableHost(realHost({ logLevel: 'error' }), new SimulatedDisk(new SeededRandom(1)))
  const { 'milena.http.listeners': _, ...properties } = shared
  const name = controllerListenerOf(shared)
  const own = {
    'node.id': String(CONTROLLER_ID),
    'process.roles': 'controller',
    listeners: `${shared['listeners']},${name}://127.0.0.1:0`,
  }
  const shutdownHooks: ShutdownHook[] = []
  const stop = () => shutDown(host, shutdownHooks)
  try {
    const { clusterId, listeners } = await assemble(host, { ...properties, ...own }, shutdownHooks)
    return { clusterId, address: formatAddress(listeners[0]!.address), stop }
  } catch (error) {
    await stop()
    throw error instanceof ListenerError ? new ConfigError(error.message) : error
  }
}

/** Throws ConfigError. */
function readClusterOptions(options: ClusterOptions): { nodeCount: number; given: Properties; jobs: boolean } {
  if (typeof options !== 'object' || options === null) {
    throw new ConfigError('Cluster.start takes an object, such as { nodes: 3 }')
  }
  const { nodes = DEFAULT_NODE_COUNT, properties, jobs: askedJobs, registry, ...others } = options
  const [unknown] = Object.entries(others).find(([, value]) => value !== undefined) ?? []
  if (unknown !== undefined)
    throw new ConfigError(`Unknown option ${unknown}: the options are nodes, properties, jobs and registry`)
  if (!isNodeCount(nodes)) throw new ConfigError(`The option nodes must be a whole number from 1 to ${MAX_NODE_COUNT}`)
  const { properties: given, jobs } = readOptions({ properties, jobs: askedJobs, registry })
  const reserved = [...reservedProperties(given), ...Object.keys(given).filter((key) => key === 'advertised.listeners')]
  if (reserved.length > 0) throw new ConfigError(`Cluster sets ${reserved.join(', ')} for each node: leave it out`)
  const { errors, warnings } = checkProperties(given)
  if (errors.length > 0) throw new ConfigError(errors.join('; '))
  const { logger } = realHost({ logLevel: 'warn' })
  for (const warning of warnings) logger.warn(warning)
  return { nodeCount: nodes, given, jobs }
}
