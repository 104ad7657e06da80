// An instance of three brokers loses a node or a disk while it is restored. The restore ends without an operator. The
// node that returns sets its old data aside, and the instance keeps all that it has acknowledged.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { assemble } from '../../../broker/assembly/assembly.ts'
import { shutDown } from '../../../broker/assembly/shutdown.ts'
import { loadTiering } from '../../../broker/assembly/tiering.ts'
import { ANY_REVISION, remove } from '../../../broker/coordinator/catalog/entries.ts'
import { callBackups } from '../../../client/admin/backups.ts'
import { alterConfigs } from '../../../client/admin/configs.ts'
import { groupOffsets, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { readRecords } from '../../../client/records/reader.ts'
import { type BrokerProcessOptions, PULSE_INTERVAL_MS } from '../../../host/broker-process.ts'
import { every } from '../../../host/scheduling/every.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { Authority } from '../../../service/instances/authority.ts'
import { InstanceClients } from '../../../service/instances/clients.ts'
import { BROKER_REPORTS, reportKey } from '../../../service/instances/definition.ts'
// An import during the simulation would take real time.
import '../../../service/instances/runtime/runtime.ts'
import { InstanceStore } from '../../../service/instances/store.ts'
import { EtcdModel } from '../../broker/controller/backends/etcd/model.ts'
import { TIERING } from '../../broker/tiering/harness.ts'
import { KEY_PATH, masterKey, Nodes } from '../../harness/nodes.ts'
import { RestClient, SERVICE } from '../rest-client.ts'

await loadOperatorCalls()
await loadTiering()

const TOPIC = 'events'
const GROUP = { id: 'readers', type: 'classic' } as const
const NODES = [1, 2, 3]
/** In this time, the broker of a replaced restore notices that its keys in etcd are gone. */
const SPAWN_MS = 2000
/** In place of the ten minutes for which nodes and brokers wait for an absent one. */
const DELAY = { 'milena.auto.balance.delay.ms': '30000' }

/** Nodes on etcd, on whose simulated machines the brokers of one instance really run. */
class Service {
  readonly nodes = new Nodes()
  readonly simulation = this.nodes.simulation
  readonly etcd = new EtcdModel(this.simulation)
  readonly up = new Set<number>()
  /** By node id. */
  readonly #processes = new Map<number, { kill(): void }>()
  #refusesStarts = false
  #api!: RestClient
  id = ''

  /** The instance has the record `saved` in its backup, and none of its brokers runs. */
  static async withLostInstance(prepare = async (_client) => {}): Promise<Service> {
    const service = new Service()
    await service.simulation.complete(Promise.all(NODES.map((id) => service.launch(id))))
    await service.simulation.run(10_000)
    const order = { name: 'orders', broker_num: 3, storage_space: 15 }
    const api = await RestClient.logIn(service.nodes)
    service.#api = api
    service.id = (await api.expect(200, 'POST', `/v2/${api.projectId}/instances`, order)).body.instance_id
    await service.until(() => service.instance.state === 'running')
    await service.use((client) => createTopic(client, { name: TOPIC, partitions: 1, replicationFactor: 3 }))
    await service.use(prepare)
    await service.write('saved')
    await service.simulation.run(10_000)
    await service.use((client) => callBackups(client, 'take'))
    service.#refusesStarts = true
    for (const id of NODES) service.nodes.writeFile(id, `${service.path}/data/old.txt`, 'from before')
    for (const process of service.#processes.values()) process.kill()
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

  async #startBroker(id: number, { directory, properties, onPulse, onReady }: BrokerProcessOptions) {
    if (this.#refusesStarts) throw new Error('the broker cannot start')
    await sleep(this.nodes.node(id).host.timers, SPAWN_MS)
    const { host } = this.nodes.node(id)
    const [hooks, ending, end] = [[], new AbortController(), Promise.withResolvers<string>()]
    let turnCount = 0
    const pulses = every(host.timers, PULSE_INTERVAL_MS, () =>
      onPulse({ turnCount: ++turnCount, cpuMs: 0, residentSize: 0 }),
    )
    const kill = (reason = 'it has ended') => {
      if (ending.signal.aborted) return
      ending.abort()
      pulses.cancel()
      void shutDown(host, hooks).then(() => end.resolve(reason))
    }
    const small = { 'milena.journal.size': '4194304', 'offsets.topic.num.partitions': '1' }
    const all = { ...properties, ...DELAY, ...small, 'log.dirs': directory }
    assemble(host, all, hooks, ending.signal).then(onReady, (error) => kill(error.message))
    const process = { ended: end.promise, renew() {}, stop: kill, kill }
    this.#processes.set(id, process)
    return process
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
    const locks = NODES.map((id) => this.nodes.node(id).host.disk.lock(`${this.path}/data/.lock`))
    await this.post('restore')
    await this.until(() => this.instance.restore?.placedAtMs !== undefined)
    this.#refusesStarts = false
    for (const lock of locks) lock.release()
    return this.instance.brokers.map(({ nodeId }) => nodeId)
  }

  async until(isDone: () => boolean): Promise<void> {
    await this.simulation.runUntil(isDone, 180_000).catch((error) => {
      const { state, failure } = this.instance
      const brokers = this.brokers.map(({ id, state, report }) => [id, state, report?.problem])
      throw new Error(`${error.message}: ${JSON.stringify({ state, failure, brokers })}`)
    })
  }

  async use(call) {
    const services = this.#services
    const clients = new InstanceClients(services, new InstanceStore(services), new Authority(services))
    const result = clients.service(this.instance).then(call)
    return await this.simulation.complete(result.finally(() => clients.close()))
  }

  write(value: string) {
    return this.use((client) => produceRecords(client, TOPIC, [{ partition: 0, key: null, value: Buffer.from(value) }]))
  }

  read(): Promise<string[]> {
    return this.use((client) =>
      Array.fromAsync(readRecords(client, TOPIC, {}), ({ value }) => String(Buffer.from(value!))),
    )
  }

  /** The folders of the instance on this node that have the data from before the restore. */
  oldDataOn(id: number): string[] {
    const { disk } = this.nodes.node(id).host
    const folders = disk.list(this.path).filter(({ isDirectory }) => isDirectory)
    return folders.flatMap(({ name }) => (disk.exists(`${this.path}/${name}/old.txt`) ? name.replace(/-\d+$/, '') : []))
  }

  writesState(id: number): boolean {
    const hasCatalog = this.nodes.node(id).host.disk.exists(`${this.path}/data/${CATALOG_TOPIC}-0`)
    return hasCatalog && this.oldDataOn(id)[0] !== 'data'
  }

  /** Lets the restore end without the node, which then returns. */
  async finishWithout(t, id: number, { isConfirmed = false } = {}): Promise<void> {
    await this.until(() => this.instance.state === 'running')
    await this.write('new')
    if (isConfirmed) await this.post('confirmation')
    t.strictSame(await this.read(), ['saved', 'new'])
    await this.simulation.complete(this.launch(id))
    await this.expectWhole(t, id)
  }

  async expectWhole(t, id: number): Promise<void> {
    await this.until(() => this.brokers.every(({ state }) => state === 'running'))
    await this.simulation.run(10_000)
    t.strictSame(await this.read(), ['saved', 'new'])
    t.strictSame(this.oldDataOn(id), ['before-restore'])
    t.equal(this.brokers.length, 3)
  }
}

await t.test("the first broker's node is lost before it has set its data aside", async (t) => {
  const service = await Service.withLostInstance()
  const [first] = await service.beginRestore()
  service.crash(first)
  await service.finishWithout(t, first, { isConfirmed: true })
})

await t.test("the first broker's node is lost while it writes the state", async (t) => {
  const service = await Service.withLostInstance()
  const [first] = await service.beginRestore()
  await service.until(() => service.writesState(first))
  t.not(service.brokers[0].report?.hasServed, true)
  service.crash(first)
  await service.finishWithout(t, first)
})

await t.test("the first broker's node is lost after it has served", async (t) => {
  const service = await Service.withLostInstance()
  const [first] = await service.beginRestore()
  await service.until(() => service.brokers[0].report?.hasServed === true)
  service.crash(first)
  await service.finishWithout(t, first)
})

for (const when of ['before it starts', 'while it writes the state']) {
  await t.test(`the first broker's disk breaks ${when}, and its node stays up`, async (t) => {
    const service = await Service.withLostInstance()
    const [first] = await service.beginRestore()
    if (when !== 'before it starts') await service.until(() => service.writesState(first))
    const { disk } = service.nodes.node(first)
    disk.fault = (_, path) => (path.startsWith(service.path) ? 'failed' : null)
    await service.until(() => service.instance.state === 'running')
    await service.write('new')
    t.strictSame(await service.read(), ['saved', 'new'])
    disk.fault = null
    await service.until(() => service.brokers.every(({ state }) => state === 'running'))
    t.strictSame(await service.read(), ['saved', 'new'])
    t.strictSame(service.oldDataOn(first), ['before-restore'])
  })
}

await t.test("another broker's node is lost", async (t) => {
  const service = await Service.withLostInstance()
  const [, second] = await service.beginRestore()
  service.crash(second)
  await service.finishWithout(t, second, { isConfirmed: true })
})

await t.test('the node returns during the restore, after another broker has begun it', async (t) => {
  const service = await Service.withLostInstance()
  const [first] = await service.beginRestore()
  service.crash(first)
  await service.until(() => service.brokers.filter(({ state }) => state === 'running').length === 2)
  const clusterOf = () => service.etcd.store.get(`/milena/${service.instance.etcdName}/cluster`)
  const cluster = clusterOf()
  await service.simulation.complete(service.launch(first))
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  await service.expectWhole(t, first)
  t.ok(cluster)
  t.equal(clusterOf(), cluster)
})

await t.test("the first broker's node is cut off, and its broker goes on with a replaced restore", async (t) => {
  const service = await Service.withLostInstance()
  const [first, ...others] = await service.beginRestore()
  await service.until(() => service.writesState(first))
  const { network } = service.simulation
  const peers = [...others.map((id) => `node${id}`), ...service.etcd.members]
  service.up.delete(first)
  for (const peer of peers) network.partition(`node${first}`, peer)
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  await service.post('confirmation')
  for (const peer of peers) network.heal(`node${first}`, peer)
  await service.simulation.run(30_000)
  await service.expectWhole(t, first)
})

await t.test('what the broker of a replaced restore has left in etcd does not hold up the new one', async (t) => {
  const service = await Service.withLostInstance()
  const [first, ...others] = await service.beginRestore()
  await service.until(() => service.writesState(first))
  service.up.delete(first)
  for (const id of others) service.simulation.network.partition(`node${first}`, `node${id}`)
  await service.until(() => service.brokers[0].nodeId !== first)
  await service.simulation.run(10_000)
  service.crash(first)
  for (const id of others) service.simulation.network.heal(`node${first}`, `node${id}`)
  await service.finishWithout(t, first)
})

for (const [what, resource] of [
  ['a topic', { type: 'topic', name: TOPIC }],
  ['every topic, even that of the offsets,', { type: 'broker', name: '' }],
] as const) {
  await t.test(`the restore ends although ${what} needs all three brokers, and the lost one is replaced`, async (t) => {
    const service = await Service.withLostInstance(async (client) => {
      await alterConfigs(client, resource, { 'min.insync.replicas': '3' })
      await setGroupOffsets(client, GROUP, [{ topic: TOPIC, partition: 0, offset: 0n }])
    })
    const [, second] = await service.beginRestore()
    await service.until(() => service.brokers[1].state === 'running')
    service.crash(second)
    await service.simulation.complete(service.launch(4))
    await service.until(() => service.instance.state === 'running')
    await service.until(() => service.instance.leaving?.[0]?.phase === 'released')
    await service.write('new')
    t.strictSame(await service.read(), ['saved', 'new'])
    t.match(await service.use((client) => groupOffsets(client, GROUP)), [{ topic: TOPIC, offset: 0n }])
  })
}

await t.test('a node that returns after its broker has been replaced keeps the old data', async (t) => {
  const service = await Service.withLostInstance()
  const [, second] = await service.beginRestore()
  service.crash(second)
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  await service.simulation.complete(service.launch(4))
  await service.until(() => service.instance.leaving?.[0]?.phase === 'released')
  await service.simulation.complete(service.launch(second))
  await service.until(() => service.instance.leaving.length === 0)
  await service.expectWhole(t, second)
})

await t.test('a broker that has served and is replaced leaves the data from before the restore', async (t) => {
  const service = await Service.withLostInstance()
  const [, second] = await service.beginRestore()
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  service.crash(second)
  await service.simulation.complete(service.launch(4))
  await service.until(() => service.instance.leaving?.[0]?.phase === 'released')
  await service.simulation.complete(service.launch(second))
  await service.until(() => service.instance.leaving.length === 0)
  await service.expectWhole(t, second)
  t.notOk(service.nodes.node(second).host.disk.exists(`${service.path}/data`))
})

await t.test("the power fails during the restore and after it, and the first broker's node misses it", async (t) => {
  const service = await Service.withLostInstance()
  const [first, ...others] = await service.beginRestore()
  await service.until(() => service.writesState(first))
  for (const id of NODES) service.crash(id)
  await service.simulation.complete(Promise.all(others.map((id) => service.launch(id))))
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  for (const id of others) service.crash(id)
  await service.simulation.complete(Promise.all(NODES.map((id) => service.launch(id))))
  await service.simulation.run(10_000)
  await service.expectWhole(t, first)
})

await t.test('the restore ends although a broker that has served has lost its directory', async (t) => {
  const service = await Service.withLostInstance()
  const [first] = await service.beginRestore()
  await service.until(() => service.brokers[0].report?.hasServed === true)
  service.crash(first)
  service.nodes.node(first).restart().disk.rename(service.path, '/lost')
  await service.simulation.complete(service.launch(first))
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  t.strictSame(await service.read(), ['saved', 'new'])
})

await t.test('a broker keeps its restored data, even if no report says that it has served', async (t) => {
  const service = await Service.withLostInstance()
  const [, second] = await service.beginRestore()
  await service.until(() => service.instance.state === 'running')
  await service.write('new')
  service.nodes.writeFile(second, `${service.path}/data/restored.txt`, '')
  service.nodes.node(second).host.disk.syncDirectory(`${service.path}/data`)
  service.crash(second)
  const { catalog } = service.nodes.services([...service.up][0]!)
  const key = reportKey(service.id, service.brokers[1].id)
  await service.until(() => service.brokers[1].state === 'unreachable')
  await service.simulation.complete(catalog.write([remove(BROKER_REPORTS, key, ANY_REVISION)]))
  await service.simulation.complete(service.launch(second))
  await service.expectWhole(t, second)
  t.ok(service.nodes.node(second).host.disk.exists(`${service.path}/data/restored.txt`))
})
