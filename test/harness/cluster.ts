// Several brokers on simulated machines `node1`, `node2`, …. Node 1 is also the controller, which the others join. With
// the option `voterCount`, the first nodes are voters and the others observe them. With `etcdMembers`, the metadata is
// in an etcd on other machines, as that of a dedicated instance is, and any node may be the controller.

import { Broker } from '../../broker/assembly/broker.ts'
import type { PropertyValue } from '../../broker/assembly/options.ts'
import { loadBalancer } from '../../broker/controller/balance/upkeep.ts'
import type { Host } from '../../host/host.ts'
import type { DiskOptions } from '../../host/simulated/disk-options.ts'
import type { SimulatedNode } from '../../host/simulated/node.ts'
import { type Simulation, simulate } from '../../host/simulated/simulation.ts'
import { EtcdModel } from '../broker/controller/backends/etcd/model.ts'
import { VotersModel } from '../broker/controller/backends/voters/model/voters-model.ts'
import { seed } from '../host/implementations.ts'
import { Client, mountLogDirectories } from './broker.ts'

type Properties = Readonly<Record<string, PropertyValue>>

/** Where the metadata is. Without either number, node 1 is the only controller. */
export interface Backend {
  readonly voterCount?: number
  readonly etcdMembers?: number
}

const CONTROLLER_ID = 1
const CONTROLLER_PORT = 9093

await loadBalancer()

export class SimulatedCluster {
  readonly simulation: Simulation
  readonly etcd: EtcdModel | null
  readonly voters: VotersModel | null
  /** The voters that the nodes' settings name. */
  readonly firstVoterIds: readonly number[]
  /** By node id, as last started. */
  readonly brokers = new Map<number, Broker>()
  /** For the machines that are not in use yet. */
  diskOptions: DiskOptions = {}
  readonly #properties: Properties
  readonly #prefix: string
  readonly #started = new Set<number>()

  /** `properties` apply to every node. A second cluster takes the first one's `simulation`, and its own `prefix`. */
  constructor(
    properties: Properties = {},
    simulationSeed = seed,
    { etcdMembers = 0, voterCount = 0, simulation = simulate(simulationSeed), prefix = 'node' } = {},
  ) {
    this.simulation = simulation
    this.#prefix = prefix
    this.etcd = etcdMembers === 0 ? null : new EtcdModel(this.simulation, etcdMembers)
    this.voters = voterCount === 0 ? null : new VotersModel()
    this.firstVoterIds = Array.from({ length: voterCount }, (_, index) => index + 1)
    this.#properties = properties
  }

  static async start(nodeCount: number, properties: Properties = {}): Promise<SimulatedCluster> {
    const cluster = new SimulatedCluster(properties)
    for (let id = 1; id <= nodeCount; id++) await cluster.start(id)
    return cluster
  }

  /** Only node 1 can be the controller, and it has the only metadata log. */
  get hasOneController(): boolean {
    return this.etcd === null && this.voters === null
  }

  /** The node that etcd names as the controller; null while there is none. */
  get controllerId(): number | null {
    if (this.hasOneController) return CONTROLLER_ID
    const leader = JSON.parse((this.etcd ?? this.voters)!.store?.get('/milena/default/leader') ?? 'null')
    return leader === null || leader.epoch === 0 ? null : leader.nodeId
  }

  get clientHost(): Host {
    return this.simulation.node('client').host
  }

  machine(id: number): string {
    return `${this.#prefix}${id}`
  }

  node(id: number): SimulatedNode {
    return this.simulation.node(this.machine(id), { disk: this.diskOptions })
  }

  /** Begins a start without running the simulation. A machine that has run before is restarted with its disk. */
  launch(id: number, properties: Properties = {}, signal?: AbortSignal): Promise<Broker> {
    const host = this.#started.has(id) ? this.node(id).restart() : this.node(id).host
    this.#started.add(id)
    this.voters?.install(id, this.node(id))
    const all = { ...this.propertiesOf(id), ...properties }
    mountLogDirectories(this.node(id), all)
    return Broker.start({ host, signal, properties: all })
  }

  propertiesOf(id: number): Properties {
    const defaults = {
      'node.id': String(id),
      'log.dirs': '/data',
      'offsets.topic.num.partitions': '2',
      'group.initial.rebalance.delay.ms': '0',
    }
    return { ...defaults, ...this.#roleOf(id), ...this.#properties }
  }

  #roleOf(id: number): Properties {
    const listeners = `PLAINTEXT://${this.machine(id)}:9092`
    if (this.etcd !== null) return { listeners, 'milena.etcd.endpoints': this.etcd.endpoints }
    const addressOf = (one: number) => `${this.machine(one)}:${CONTROLLER_PORT}`
    const asController = { listeners: `${listeners},CONTROLLER://${addressOf(id)}` }
    if (this.voters !== null) {
      const servers = { 'controller.quorum.bootstrap.servers': this.firstVoterIds.map(addressOf).join() }
      return {
        ...asController,
        ...servers,
        'process.roles': 'broker,controller',
        'controller.listener.names': 'CONTROLLER',
      }
    }
    if (id === CONTROLLER_ID) return asController
    return { listeners, 'process.roles': 'broker', 'controller.quorum.bootstrap.servers': addressOf(CONTROLLER_ID) }
  }

  async start(id: number, properties: Properties = {}): Promise<Broker> {
    const broker = await this.simulation.complete(this.launch(id, properties))
    this.brokers.set(id, broker)
    return broker
  }

  async stop(id: number): Promise<void> {
    await this.simulation.complete(this.brokers.get(id)!.stop())
  }

  async connect(id: number, clientId = 'test', port = 9092): Promise<Client> {
    const { network } = this.clientHost
    const connection = await this.simulation.complete(network.connect({ host: this.machine(id), port }))
    return new Client(this.simulation, connection, clientId)
  }

  logLines(id: number): string[] {
    return this.node(id).logger.lines()
  }
}
