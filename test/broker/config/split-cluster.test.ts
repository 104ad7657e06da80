import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { checkSettings } from '../../../broker/assembly/check.ts'
import { splitClusterFinding } from '../../../broker/config/split-cluster.ts'
import { Broker } from '../../../broker/index.ts'
import { parseServe } from '../../../cli/arguments.ts'
import { loadConfiguration } from '../../../cli/configuration.ts'
import { realHost } from '../../../host/real/host.ts'

const ZOOKEEPER = { 'zookeeper.connect': 'localhost:2181' }
const ofNewNode = (properties) => splitClusterFinding(properties, () => true)

t.test('ZooKeeper with a sign of other brokers is an error for a new node, and a warning for an old one', async (t) => {
  for (const sign of [
    { 'broker.id': '2' },
    { 'node.id': '2' },
    { 'default.replication.factor': '3' },
    { 'min.insync.replicas': '2' },
    { 'zookeeper.connect': 'a:2181,b:2181/kafka' },
    { 'broker.id': '2', 'controller.quorum.voters': ' ' },
  ]) {
    const properties = { ...ZOOKEEPER, ...sign }
    t.match(ofNewNode(properties), { isError: true, message: /controller\.quorum\.bootstrap\.servers=/ })
    const ofOldNode = splitClusterFinding(properties, () => false)
    t.match(ofOldNode, { isError: false, message: /a cluster of its own/ })
  }
  const environment = { KAFKA_CFG_ZOOKEEPER_CONNECT: 'a:2181', KAFKA_BROKER_ID: '3' }
  t.equal(ofNewNode(loadConfiguration(parseServe({}, []), environment).properties).isError, true)
})

t.test('settings that may be meant for one node get a warning, and those that name a cluster none', async (t) => {
  for (const properties of [
    { ...ZOOKEEPER, 'broker.id': '0' },
    { 'node.id': '2', listeners: 'PLAINTEXT://:9092' },
  ]) {
    t.match(ofNewNode(properties), { isError: false, message: /a cluster of its own/ })
  }
  for (const named of [{ 'controller.quorum.voters': '2@a:9093' }, { 'milena.etcd.endpoints': 'http://a:2379' }]) {
    t.equal(ofNewNode({ ...ZOOKEEPER, 'broker.id': '2', ...named }), null)
  }
  t.equal(ofNewNode({}), null)
})

t.test('the start and the check refuse before they write, and open a directory that has been served', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'milena-split-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const host = realHost({ logLevel: 'error' })
  const alone = { 'broker.id': '2', 'log.dirs': join(directory, 'data'), listeners: 'PLAINTEXT://127.0.0.1:0' }
  const properties = { ...alone, ...ZOOKEEPER }
  await t.rejects(Broker.start({ host, properties }), /broker\.id=2 suggests several brokers/)
  await t.rejects(checkSettings(host, properties), /broker\.id=2 suggests several brokers/)
  t.notOk(existsSync(alone['log.dirs']))

  const first = await Broker.start({ host, properties: alone })
  await first.stop()
  await checkSettings(host, properties)
  const second = await Broker.start({ host, properties })
  await second.stop()
  t.equal(second.clusterId, first.clusterId)
})
