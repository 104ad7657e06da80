// Core 0 on a simulated machine, with scripted processes in place of its further cores.

import t from 'tap'
import { assemble } from '../../../broker/assembly/assembly.ts'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { checkProperties, type Properties } from '../../../broker/config/properties.ts'
import { fetchRequest } from '../../../broker/metadata/fetch-messages.ts'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { PeerClient } from '../../../client/connection/peer-client.ts'
import type { BrokerProcessOptions } from '../../../host/broker-process.ts'
import type { Host } from '../../../host/host.ts'
import { every } from '../../../host/scheduling/every.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { writeFile } from '../../../storage/checkpoint.ts'
import { DESCRIPTION, encodeDescription } from '../../../storage/set-aside/description.ts'
import { createReplicated, Nodes } from '../../harness/nodes.ts'
import { FakeBroker } from '../../service/instances/fake-brokers.ts'

// An import takes real time, for which the simulation does not wait.
await Promise.all(['cores', 'layout'].map((name) => import(`../../../broker/assembly/cores/${name}.ts`)))

class Machine {
  readonly nodes = new Nodes()
  readonly started: FakeBroker[] = []
  /** Why each new process ends at once; null if it becomes ready. */
  failure: string | null = null
  readonly id: number
  readonly host: Host

  constructor(id = 1) {
    this.id = id
    this.host = this.nodes.node(id).host
    const startBroker = async (options: BrokerProcessOptions) => {
      const broker = new FakeBroker(options)
      this.started.push(broker)
      every(this.host.timers, 1000, () => broker.heartbeat())
      if (this.failure === null) this.host.timers.after(100, options.onReady)
      else broker.kill(this.failure)
      return broker
    }
    Object.assign(this.host, { startBroker, countCpus: () => 3 })
  }

  async start(properties: Properties): Promise<this> {
    await this.nodes.start(this.id, { 'milena.cores': '2', ...properties })
    return this
  }

  run(seconds: number): Promise<void> {
    return this.nodes.simulation.run(seconds * 1000)
  }
}

t.test('each core gets its own id, ports, directories and share of the memory', async (t) => {
  const { started, nodes } = await new Machine().start({
    'milena.cores': 'auto',
    listeners: 'PLAINTEXT://node1:9092,OUTSIDE://node1:0,CONTROLLER://node1:9093',
    'advertised.listeners': 'PLAINTEXT://node1:9092,OUTSIDE://example.com:30000',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT',
    'log.dirs': '/data,/more',
    'cordoned.log.dirs': '/more',
    'queued.max.request.bytes': '90000000',
    'milena.http.listeners': 'http://node1:9644',
  })
  t.equal(started.length, 2)
  const { properties } = started[1]!
  t.has(properties, {
    'node.id': '2140000102',
    listeners: 'PLAINTEXT://node1:9112,OUTSIDE://node1:0',
    'advertised.listeners': 'PLAINTEXT://node1:9112,OUTSIDE://example.com:30020',
    'controller.quorum.bootstrap.servers': 'node1:9093',
    'log.dirs': '/data/milena-cores/2,/more/milena-cores/2',
    'cordoned.log.dirs': '/more/milena-cores/2',
    'queued.max.request.bytes': '30000000',
  })
  t.equal(properties['milena.http.listeners'], undefined)
  t.strictSame(checkProperties(properties), { errors: [], warnings: [] })
  t.equal(nodes.services(1).config.get('queued.max.request.bytes'), 30_000_000)
  await nodes.stop(1)
  t.notOk(started.some(({ isRunning }) => isRunning))
})

t.test('numbers, ids and ports that cannot work are refused', async (t) => {
  for (const text of ['0', '65', '2.5', 'all']) t.match(checkProperties({ 'milena.cores': text }).errors[0], /1 to 64/)
  await t.rejects(new Machine().start({ 'node.id': '70000' }), /node.id is at most 69999/)
  await t.rejects(new Machine().start({ 'milena.cores.port.step': '1' }), /core 1 and CONTROLLER of core 0.* port 9093/)
  await t.rejects(new Machine().start({ listeners: 'PLAINTEXT://node1:65530' }), /would need port 65540/)
})

t.test('a core that cannot start fails the start of the node, with its reason', async (t) => {
  const machine = new Machine()
  machine.failure = 'its port is in use'
  await t.rejects(machine.start({}), /core 1 cannot start: its port is in use/)
})

t.test('a core that ends is restarted with back-off, and one that hangs is killed', async (t) => {
  const machine = await new Machine().start({})
  machine.failure = 'it is broken'
  machine.started[0]!.kill()
  await machine.run(60)
  t.equal(machine.started.length, 8, 'after 0.25, 0.5, 1, 2, 4, 8 and 16 s')
  machine.failure = null
  await machine.run(10)
  machine.started.at(-1)!.behaviour = 'blocked'
  await machine.run(95)
  t.match(machine.nodes.log(1), /it has hung for 90 s/)
  t.ok(machine.started.at(-1)!.isRunning)
})

t.test('a directory with logs that the metadata does not know is served as leaving, and then kept', async (t) => {
  const machine = new Machine()
  for (const path of ['/data/milena-cores/1/t-0', '/data/milena-cores/2']) machine.host.disk.makeDirectory(path)
  await machine.start({ 'milena.cores': '1' })
  await machine.run(5)
  const roles = machine.started.map(({ properties, isRunning }) => [properties['milena.core.role'], isRunning])
  t.strictSame(roles, [['leaving', false]])
  t.strictSame(
    machine.host.disk.list('/data/milena-cores').map(({ name }) => name),
    ['1'],
  )
  t.match(machine.nodes.log(1), /directory of a former core is kept/)
})

t.test('core 0 takes over the records that a removed core has set aside', async (t) => {
  const machine = new Machine()
  const { disk, clock } = machine.host
  const name = `t-0.${'a'.repeat(32)}-stray`
  const cut = { topic: 't', topicId: 'id', partition: 0, fromOffset: 0, endOffset: 1, highWatermark: 1 }
  const description = encodeDescription({ ...cut, reason: 'diverged', createdAtMs: clock.now(), files: [] })
  disk.makeDirectory(`/data/milena-cores/1/${name}`)
  writeFile(disk, `/data/milena-cores/1/${name}/${DESCRIPTION}`, description)
  await machine.start({ 'milena.cores': '1', 'milena.set.aside.retention.ms': '15000' })
  t.strictSame([disk.exists('/data/milena-cores'), disk.exists(`/data/${name}`)], [false, true])
  await machine.run(30)
  t.notOk(disk.exists(`/data/${name}`), 'they expire there')
})

t.test('a listener for clients takes requests to the controller only from the cores of its node', async (t) => {
  const { started, nodes } = await new Machine().start({ listeners: 'PLAINTEXT://node1:9092' })
  const { properties } = started[0]!
  const listeners = 'PLAINTEXT://node2:9092'
  const own = { ...properties, listeners, 'advertised.listeners': listeners }
  const core = await nodes.simulation.complete(assemble(nodes.node(2).host, own, []))
  await createReplicated(await nodes.connect(2), 'forwarded', [core.nodeId])

  const fetcher = { nodeId: core.nodeId, clusterId: core.clusterId, leaderEpoch: 1, maxBytes: 1000 }
  const answersTo = async (clientId: string) => {
    const client = await nodes.connect(1, clientId)
    const fetched = await client.request('Fetch', 13, {
      ...fetchRequest(fetcher, { endOffset: 0, epoch: 0 }, -1, 0),
      replicaId: -1,
    })
    const ids = await client.request('AllocateProducerIds', 0, { brokerId: 1, brokerEpoch: -1n })
    return [fetched.responses[0]?.partitions[0]?.errorCode, ids.errorCode]
  }
  const refused = [ErrorCode.UNKNOWN_TOPIC_ID, ErrorCode.NOT_CONTROLLER]
  t.strictSame(await answersTo(`broker-${core.nodeId}`), refused)
  const key = properties['milena.core.listener.key']!
  const configs = [{ name: 'kafka.request.logger', value: 'DEBUG', configOperation: 0 }]
  const logger = { resourceType: RESOURCE.brokerLogger, resourceName: '1', configs }
  await (await nodes.connect(1)).request('IncrementalAlterConfigs', 1, { resources: [logger], validateOnly: false })
  t.strictSame(await answersTo(key), [ErrorCode.NONE, ErrorCode.STALE_BROKER_EPOCH])
  const log = nodes.node(1).logger.lines().join('\n')
  t.match(log, 'AllocateProducerIds')
  t.notMatch(log, key)
  const resources = [{ resourceType: 4, resourceName: '1', configurationKeys: null }]
  const { results } = await (await nodes.connect(1)).request('DescribeConfigs', 4, { resources, includeSynonyms: true })
  t.ok(results[0]!.configs.length > 0)
  t.notMatch(JSON.stringify(results), key)
})

t.test('a core has the TLS and SASL settings that are stored for its node, and no others', async (t) => {
  const { started, nodes } = await new Machine().start({})
  const core = new BrokerConfig(started[0]!.properties)
  const { controller, metadata } = nodes.services(1)
  metadata.subscribe((image, delta) => core.apply(image.configs, delta.changedConfigs))
  t.equal(core.dynamicValues().size, 0)
  const security = { 'listener.name.ssl.ssl.client.auth': 'required', 'sasl.enabled.mechanisms': 'SCRAM-SHA-512' }
  const stored = Object.entries({ ...security, 'cordoned.log.dirs': '/data' })
  const configs = stored.map(([name, value]) => ({ name, value, configOperation: 0 }))
  const resources = [{ resourceType: RESOURCE.broker, resourceName: '1', configs }]
  await nodes.simulation.complete(controller.send('IncrementalAlterConfigs', { resources, validateOnly: false }))
  await nodes.simulation.run(100)
  t.equal(nodes.services(1).config.dynamicValues().size, 3)
  t.strictSame(Object.fromEntries(core.dynamicValues()), security)
})

t.test("no new core starts under Kafka's controllers, but one that has a directory does", async (t) => {
  // Only Kafka's controllers serve Vote.
  const { serves } = PeerClient.prototype
  PeerClient.prototype.serves = function (name) {
    return name === 'Vote' || serves.call(this, name)
  }
  t.teardown(() => Object.assign(PeerClient.prototype, { serves }))
  const machine = new Machine(2)
  await machine.nodes.start(1, {})
  machine.host.disk.makeDirectory('/data/milena-cores/1')
  await machine.start({ 'milena.cores': '3' })
  await machine.run(5)
  t.strictSame(
    machine.started.map(({ options }) => options.directory),
    ['/data/milena-cores/1'],
  )
  t.match(machine.nodes.log(2), /a new core is not started core=2 .*Kafka's controllers/)
})
