// Nodes on etcd, on whose simulated machines the brokers of one instance really run.

import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import type { Services } from '../../../broker/api/services.ts'
import { assemble } from '../../../broker/assembly/assembly.ts'
import { shutDown } from '../../../broker/assembly/shutdown.ts'
import { loadTiering } from '../../../broker/assembly/tiering.ts'
import { partitionsOf } from '../../../broker/controller/partitions/partition-change.ts'
import { stateOnOneNode } from '../../../broker/metadata/restore-progress.ts'
import { callBackups } from '../../../client/admin/backups.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { ClientError } from '../../../client/errors.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { readRecords } from '../../../client/records/reader.ts'
import { type BrokerProcessOptions, HEARTBEAT_INTERVAL_MS } from '../../../host/broker-process.ts'
import { every } from '../../../host/scheduling/every.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { Authority } from '../../../service/instances/authority.ts'
import { InstanceClients } from '../../../service/instances/clients.ts'
import { InstanceError } from '../../../service/instances/errors.ts'
import { InstanceStore } from '../../../service/instances/store.ts'
import { EtcdModel } from '../../broker/controller/backends/etcd/model.ts'
import { TIERING } from '../../broker/tiering/harness.ts'
import { KEY_PATH, masterKey, Nodes } from '../../harness/nodes.ts'
import { RestClient, SERVICE } from '../../service/rest-client.ts'

await loadOperatorCalls()
await loadTiering()
// Virtual time would race ahead while the thread pool makes a certificate's key, so a seed would not replay.
crypto.generateKeyPair = (type, options, done) => {
  const { publicKey, privateKey } = crypto.generateKeyPairSync(type, options)
  done(null, publicKey, privateKey)
}
syncBuiltinESMExports()

export const TOPIC = 'events'
export const GROUP = { id: 'readers', type: 'classic' } as const
export const NODES = [1, 2, 3]
/** In this time, the broker of a replaced restore notices that its keys in etcd are gone. */
const SPAWN_MS = 2000
/** In place of the minutes for which nodes and brokers wait for an absent one. */
const DELAY = { 'milena.auto.balance.delay.ms': '30000' }

interface Setting {
  readonly seed?: number
  readonly brokerCount?: number
  readonly partitions?: number
  /** Runs before the backup is taken. */
  readonly prepare?: (client) => Promise<void>
}

export class Service {
  readonly nodes: Nodes
  readonly simulation: Nodes['simulation']
  readonly etcd: EtcdModel
  readonly up = new Set<number>()
  /** By node id. */
  readonly #processes = new Map<number, { kill(): void }>()
  /** Of the brokers that have served since the restore began. */
  #restored: Services[] = []
  /** The nodes on which a broker refuses to start. */
  readonly refusing = new Set<number>()
  #api!: RestClient
  id = ''

  constructor(seed?: number) {
    this.nodes = new Nodes(seed)
    this.simulation = this.nodes.simulation
    this.etcd = new EtcdModel(this.simulation)
  }

  /** The instance has the record `saved` in each partition of its backup, and none of its brokers runs. */
  static async withLostInstance(setting: Setting = {}): Promise<Service> {
    const { seed, brokerCount = 3, partitions = 1, prepare } = setting
    const service = new Service(seed)
    await service.simulation.complete(Promise.all(NODES.map((id) => service.launch(id))))
    await service.simulation.run(10_000)
    const order = { name: 'orders', broker_num: brokerCount, storage_space: 15, ssl_enable: false }
    const api = await RestClient.logIn(service.nodes)
    service.#api = api
    service.id = (await api.expect(200, 'POST', `/v2/${api.projectId}/instances`, order)).body.instance_id
    await service.until(() => service.instance?.state === 'running')
    await service.use((client) => createTopic(client, { name: TOPIC, partitions, replicationFactor: brokerCount }))
    if (prepare) await service.use(prepare)
    for (let partition = 0; partition < partitions; partition++) await service.write('saved', partition)
    await service.simulation.run(10_000)
    await service.use((client) => callBackups(client, 'take'))
    for (const id of service.nodeIds) {
      service.nodes.writeFile(id, `${service.path}/data/old.txt`, 'from before')
      service.nodes.node(id).host.disk.syncDirectory(`${service.path}/data`)
    }
    for (const id of service.nodeIds) service.endBroker(id)
    await service.until(() => service.brokers.every(({ state }) => state === 'down'))
    return service
  }

  get path(): string {
    return `/data-instances/${this.id}`
  }

  get #services() {
    return this.nodes.services([...this.up][0]!)
  }

  get instance() {
    return new InstanceStore(this.#services).get(this.id)!
  }

  get brokers() {
    return new InstanceStore(this.#services).brokersOf(this.instance)
  }

  /** In the order of the brokers. */
  get nodeIds(): number[] {
    return this.instance.brokers.map(({ nodeId }) => nodeId)
  }

  /** A second broker has registered in the restored metadata. It need not have copied anything yet. */
  get hasSecondRegistration(): boolean {
    return this.#restored.some(({ metadata }) => metadata.image.brokers.size > 1)
  }

  /** The restored internal topics have their second copy. */
  get hasCopiedState(): boolean {
    return this.#restored.some(({ metadata }) => stateOnOneNode(metadata.image) === null)
  }

  /** As the broker that has started last sees them. */
  get partitions(): string[] {
    const image = this.#restored.at(-1)?.metadata.image
    return Array.from(image ? partitionsOf(image) : [], ({ topic, index, partition }) => {
      const { leader, replicas, isr, eligibleLeaderReplicas, lastKnownElr } = partition
      return `${topic.name}-${index} ${JSON.stringify({ leader, replicas, isr, eligibleLeaderReplicas, lastKnownElr })}`
    })
  }

  async launch(id: number): Promise<void> {
    const node = this.nodes.node(id)
    if (node.host.isAlive) this.nodes.writeFile(id, KEY_PATH, masterKey(1))
    const launched = this.nodes.launch(id, {
      ...SERVICE,
      ...TIERING,
      ...DELAY,
      'milena.backup.enable': 'true',
      'remote.log.manager.task.interval.ms': '5000',
      'milena.etcd.endpoints': this.etcd.endpoints,
    })
    Object.assign(node.host, { startBroker: (options) => this.#startBroker(id, options) })
    await launched
    await this.nodes.services(id).catalog.sync()
    this.up.add(id)
  }

  async #startBroker(id: number, { directory, properties, onHeartbeat, onReady }: BrokerProcessOptions) {
    if (this.refusing.has(id)) throw new Error('the broker cannot start')
    await sleep(this.nodes.node(id).host.timers, SPAWN_MS)
    const { host } = this.nodes.node(id)
    const [hooks, ending, end] = [[], new AbortController(), Promise.withResolvers<string>()]
    let turnCount = 0
    const heartbeats = every(host.timers, HEARTBEAT_INTERVAL_MS, () =>
      onHeartbeat({ turnCount: ++turnCount, cpuMs: 0, residentSize: 0 }),
    )
    const kill = (reason = 'it has ended') => {
      if (ending.signal.aborted) return
      ending.abort()
      heartbeats.cancel()
      void shutDown(host, hooks).then(() => end.resolve(reason))
    }
    const small = { 'milena.journal.size': '4194304', 'offsets.topic.num.partitions': '1' }
    const all = { ...properties, ...DELAY, ...small, 'log.dirs': directory }
    assemble(host, all, hooks, ending.signal).then(
      ({ services, failure }) => {
        this.#restored.push(services!)
        void failure.then((error) => kill(error.message))
        onReady()
      },
      (error) => kill(error.message),
    )
    const process = { ended: end.promise, renew() {}, stop: kill, kill }
    this.#processes.set(id, process)
    return process
  }

  /** Ends the node's broker, which then refuses to start. */
  endBroker(id: number): void {
    this.refusing.add(id)
    this.#processes.get(id)!.kill()
  }

  crash(id: number): void {
    this.up.delete(id)
    this.nodes.node(id).crash()
  }

  async post(action: 'restore' | 'confirmation'): Promise<void> {
    const api = this.#api.at([...this.up][0]!)
    await api.expect(204, 'POST', `/milena/v1/backups/instances/${this.id}/${action}`, {})
  }

  /** Resolves to the nodes of the new brokers, in their order, before any of them has touched its directory. */
  async beginRestore(): Promise<number[]> {
    const locks = this.nodeIds.map((id) => this.nodes.node(id).host.disk.lock(`${this.path}/data/.lock`))
    await this.post('restore')
    await this.until(() => this.instance.restore?.placedAtMs !== undefined)
    this.#restored = []
    this.refusing.clear()
    for (const lock of locks) lock.release()
    return this.nodeIds
  }

  async until(isDone: () => boolean, limitMs = 180_000): Promise<void> {
    await this.simulation.runUntil(isDone, limitMs).catch((error) => {
      const { state, failure } = this.instance
      const brokers = this.brokers.map(({ id, state, report }) => [id, state, report?.problem])
      throw new Error(`${error.message}: ${JSON.stringify({ state, failure, brokers })}`)
    })
  }

  /** Repeats the call while the instance refuses it. */
  async eventually<Result>(call: () => Promise<Result>, limitMs: number): Promise<Result> {
    for (const endMs = this.simulation.nowMs + limitMs; ; await this.simulation.run(1000)) {
      try {
        return await call()
      } catch (error) {
        const isRefusal = error instanceof ClientError || error instanceof InstanceError
        if (!isRefusal || this.simulation.nowMs > endMs) throw error
      }
    }
  }

  async use(call) {
    const services = this.#services
    const clients = new InstanceClients(services, new InstanceStore(services), new Authority(services))
    const result = clients.service(this.instance).then(call)
    return await this.simulation.complete(result.finally(() => clients.close()))
  }

  write(value: string, partition = 0) {
    return this.use((client) => produceRecords(client, TOPIC, [{ partition, key: null, value: Buffer.from(value) }]))
  }

  read(): Promise<string[]> {
    return this.use((client) =>
      Array.fromAsync(readRecords(client, TOPIC, {}), ({ value }) => String(Buffer.from(value!))),
    )
  }

  /** The folders of the instance on this node that have the data from before the restore. */
  oldDataOn(id: number): string[] {
    const { disk } = this.nodes.node(id)
    const folders = disk.names(this.path).filter((name) => disk.names(`${this.path}/${name}`).includes('old.txt'))
    return folders.map((name) => name.replace(/-\d+$/, ''))
  }

  writesState(id: number): boolean {
    const names = this.nodes.node(id).disk.names(`${this.path}/data`)
    return names.includes(`${CATALOG_TOPIC}-0`) && !names.includes('old.txt')
  }
}
