// Brokers on simulated machines, with their parts exposed and their disks open to inspection. Without etcd, node 1 is
// the controller.

import { filesWith } from '../storage/logs.ts'
import '../exact-arrays.ts'
import type { LocalClient } from '../../broker/api/local-client/local-client.ts'
import type { Services } from '../../broker/api/services.ts'
import { assemble } from '../../broker/assembly/assembly.ts'
import { type ShutdownHook, shutDown } from '../../broker/assembly/shutdown.ts'
import type { Properties } from '../../broker/config/properties.ts'
import type { Host } from '../../host/host.ts'
import type { Http } from '../../host/http.ts'
import type { SimulatedNode } from '../../host/simulated/node.ts'
import { type Simulation, simulate } from '../../host/simulated/simulation.ts'
import { seed } from '../host/implementations.ts'
import { Client } from './broker.ts'
import { registerAsOld } from './old-release.ts'

export const KEY_PATH = '/keys'
export const WITH_KEY = { 'milena.encryption.key.file': KEY_PATH }
export const masterKey = (fill: number): string => Buffer.alloc(32, fill).toString('base64')

export class Nodes {
  readonly simulation: Simulation
  /** Replaces the outgoing HTTP requests of nodes that start from now on. */
  sendHttp: Http['send'] | null = null
  readonly #launched = new Set<number>()
  readonly #running = new Map<number, { host: Host; hooks: ShutdownHook[]; services: Services; client: LocalClient }>()

  constructor(simulationSeed = seed) {
    this.simulation = simulate(simulationSeed)
  }

  /** Every node has `masterKey(1)` at KEY_PATH, whether or not `properties` name it. */
  static async start(count: number, properties: Properties = WITH_KEY): Promise<Nodes> {
    const nodes = new Nodes()
    for (let id = 1; id <= count; id++) {
      nodes.writeFile(id, KEY_PATH, masterKey(1))
      await nodes.start(id, properties)
    }
    return nodes
  }

  node(id: number): SimulatedNode {
    return this.simulation.node(`node${id}`)
  }

  services(id: number): Services {
    return this.#running.get(id)!.services
  }

  localClient(id: number): LocalClient {
    return this.#running.get(id)!.client
  }

  /** A node that has run before is killed, unless it has been stopped, and started again with its disk. */
  start(id: number, properties: Properties = WITH_KEY): Promise<void> {
    return this.simulation.complete(this.launch(id, properties))
  }

  /** As `start`, without running the simulation. */
  async launch(id: number, properties: Properties): Promise<void> {
    const node = this.node(id)
    const given = this.#launched.has(id) ? node.restart() : node.host
    this.#launched.add(id)
    const http = this.sendHttp && { ...given.http, listen: given.http.listen.bind(given.http), send: this.sendHttp }
    const host = http === null ? given : { ...given, http }
    const listeners = `PLAINTEXT://node${id}:9092`
    const role: Record<string, string> =
      id === 1
        ? { listeners: `${listeners},CONTROLLER://node1:9093` }
        : { listeners, 'process.roles': 'broker', 'controller.quorum.bootstrap.servers': 'node1:9093' }
    const defaults = {
      'node.id': String(id),
      'log.dirs': '/data',
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
      'share.coordinator.state.topic.num.partitions': '1',
      'milena.journal.size': '4194304',
    }
    const hooks: ShutdownHook[] = []
    const all = { ...defaults, ...('milena.etcd.endpoints' in properties ? { listeners } : role), ...properties }
    const { services, localClient } = await assemble(host, all, hooks)
    this.#running.set(id, { host, hooks, services: services!, client: localClient! })
  }

  async stop(id: number): Promise<void> {
    const { host, hooks } = this.#running.get(id)!
    await this.simulation.complete(shutDown(host, hooks))
  }

  /** The running nodes pass for those of release 0.8, or of the one with this level, until their next start. */
  registerAsOld(ids: readonly number[], level?: number): Promise<void> {
    return registerAsOld(this.simulation, this.services(1).activeController()!, ids, level)
  }

  async connect(id: number, clientId = 'test', port = 9092): Promise<Client> {
    const { network } = this.simulation.node('client').host
    const connection = await this.simulation.complete(network.connect({ host: `node${id}`, port }))
    return new Client(this.simulation, connection, clientId)
  }

  writeFile(id: number, path: string, text: string): void {
    writeFile(this.node(id), path, text)
  }

  /** The files under `directory` that contain `text`. */
  filesWith(id: number, text: string, directory = '/data'): string[] {
    return filesWith(this.node(id), text, directory)
  }

  log(id: number): string {
    return this.node(id).logger.lines().join('\n')
  }
}

export function writeFile({ host: { disk } }: SimulatedNode, path: string, text: string): void {
  const file = disk.open(path, 'write')
  file.truncate(0)
  file.writeSync([Buffer.from(text)], 0)
  file.syncSync()
  file.close()
  disk.syncDirectory('/')
}

export async function createReplicated(client: Client, name: string, brokerIds: number[], configs = {}) {
  const entries = Object.entries<string>(configs).map(([name, value]) => ({ name, value }))
  const assignments = [{ partitionIndex: 0, brokerIds }]
  const topic = { name, numPartitions: -1, replicationFactor: -1, assignments, configs: entries }
  const { topics } = await client.request('CreateTopics', 7, { topics: [topic], timeoutMs: 10_000 })
  if (topics[0]?.errorCode !== 0) throw new Error(`${name}: ${topics[0]?.errorCode} ${topics[0]?.errorMessage}`)
  return topics[0].topicId
}

/** Resolves to the error code. A null value deletes the config. */
export async function setConfig(client: Client, topic: string, name: string, value: string | null): Promise<number> {
  const configs = [{ name, value, configOperation: value === null ? 1 : 0 }]
  const resources = [{ resourceType: 2, resourceName: topic, configs }]
  const { responses } = await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  return responses[0]!.errorCode
}
