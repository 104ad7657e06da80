// The data of clusters, all of which this checkout opens on three voters.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { createTopic } from '../../../client/admin/topics.ts'
import { RealEtcd } from '../../broker/controller/backends/etcd/real-etcd.ts'
import { expect } from '../../clients/harness.ts'
import { sideAt } from '../../clients/mirror/clusters.ts'
import { assertServed } from '../../clients/served.ts'
import { MilenaProcess } from '../../harness/milena-process.ts'
import { eventually, retried } from '../../harness/until.ts'
import { CURRENT, commandOf } from '../builds.ts'
import { Client } from '../client.ts'
import { ServiceData } from '../service-data.ts'
import { read, resume } from '../workload.ts'
import { type Filled, fill, killed } from './node-data.ts'
import { endOrphans } from './orphans.ts'
import { type Case, milena, SERVICE, SETTINGS, serviceOf, withBroker, withService } from './turns.ts'

const IDS = [1, 2, 3]
const INTERNAL_TOPICS = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic']
/** The keys, and not etcd's files, which a later etcd would refuse. */
const ETCD_KEYS = 'etcd-keys.json'

const portOf = (id: number) => 19_090 + id
const brokerAt = (id: number) => `127.0.0.1:${portOf(id)}`
const controllerAt = (id: number) => `127.0.0.1:${19_190 + id}`
const BOOTSTRAP = IDS.map(brokerAt).join()

type Settings = (id: number) => string[]

const asVoter = (id: number, isBroker: boolean) => [
  `process.roles=${isBroker ? 'broker,' : ''}controller`,
  `controller.quorum.voters=${IDS.map((one) => `${one}@${controllerAt(one)}`)}`,
  'controller.listener.names=CONTROLLER',
  `listeners=${isBroker ? `PLAINTEXT://${brokerAt(id)},` : ''}CONTROLLER://${controllerAt(id)}`,
]

const ONE_REPLICA = [
  ...INTERNAL_TOPICS.map((of) => `${of}.replication.factor=1`),
  ...['default.replication.factor', 'transaction.state.log.min.isr'].map((name) => `${name}=1`),
]

/** Node 1 has the directory of a single node, and stays the only broker. */
const aroundSingleNode: Settings = (id) => [
  `node.id=${id}`,
  `log.dirs=${id === 1 ? 'data' : `node-${id}`}`,
  ...SETTINGS,
  ...ONE_REPLICA,
  ...asVoter(id, id === 1),
]

const ofThreeBrokers: Settings = (id) => [
  `node.id=${id}`,
  `log.dirs=node-${id}`,
  ...SETTINGS,
  ...withService(id),
  'default.replication.factor=3',
  'min.insync.replicas=2',
  // A busy machine must not get a node fenced that is only slow.
  'broker.session.timeout.ms=9000',
]

const threeVoters: Settings = (id) => [...ofThreeBrokers(id), ...asVoter(id, true)]

/** `meanwhile` runs while the nodes start. They are killed in the end. */
async function withNodes<T>(checkout: string, settings: Settings, use: () => Promise<T>, meanwhile?: () => unknown) {
  const nodes = IDS.map((id) => new MilenaProcess(['serve', ...settings(id)], { command: [commandOf(checkout)] }))
  const brokers = nodes.filter((_, index) => !settings(IDS[index]!).includes('process.roles=controller'))
  try {
    await Promise.all([meanwhile?.(), ...brokers.map((node) => node.ready())])
    const result = await use()
    for (const { running, output } of nodes) assert.ok(running && !/assertion|TypeError|RangeError/i.test(output))
    return result
  } catch (error) {
    for (const { lines } of nodes) process.stderr.write(`${lines.slice(-15).join('\n')}\n\n`)
    throw error
  } finally {
    await Promise.all(nodes.map((node) => node.stop('SIGKILL')))
  }
}

async function callEtcd({ endpoints }: RealEtcd, path: string, request: object) {
  const response = await fetch(`${endpoints}/v3/kv/${path}`, { method: 'POST', body: JSON.stringify(request) })
  assert.ok(response.ok, `etcd responds with ${response.status}`)
  return await response.json()
}

/** Saves the keys that would outlast the nodes' leases. */
async function writeOnEtcd<T>(write: (setting: string) => Promise<T>): Promise<T> {
  const etcd = await RealEtcd.start()
  const result = await write(`milena.etcd.endpoints=${etcd.endpoints}`)
  // A broker that wrote to etcd after the keys are read would have more metadata than the fixture's etcd.
  await endOrphans('etcd')
  const { kvs } = await callEtcd(etcd, 'range', { key: btoa('\0'), range_end: btoa('\0') })
  const kept = kvs.flatMap(({ key, value, lease }: Record<string, string>) => (lease ? [] : { key, value }))
  writeFileSync(ETCD_KEYS, JSON.stringify(kept))
  await etcd.stop()
  return result
}

async function afterMoveFromEtcd(settings: Settings, use: () => Promise<void>): Promise<void> {
  const etcd = await RealEtcd.start()
  for (const entry of JSON.parse(readFileSync(ETCD_KEYS, 'utf8'))) await callEtcd(etcd, 'put', entry)
  const words = ['cluster', 'move-from-etcd', ...settings(1), '--etcd', etcd.endpoints, '--yes']
  await withNodes(CURRENT, settings, use, async () => {
    expect(await retried(() => milena(CURRENT, ...words)), /has moved to the voters/)
    await etcd.stop()
  })
}

async function resumeOnVoters({ sessions, state }: Filled, first?: () => Promise<void>): Promise<void> {
  const client = await Client.connect(portOf(1))
  const found = await read(client)
  // This feature describes the quorum, which is a new one.
  for (const { features } of [found, state]) delete features['kraft.version']
  assertServed(found, state)
  await first?.()
  await resume(client, sessions)
}

/** A single node that was killed becomes the first of three voters. */
export const grown: Case<Filled> = {
  ...killed,
  check: (filled) => withNodes(CURRENT, aroundSingleNode, () => resumeOnVoters(filled)),
}

/** A recovery in a separate etcd, which is not confirmed. */
export const recoveredEtcd: Case<Filled> = {
  since: 5,
  write: ({ checkout }) =>
    writeOnEtcd(async (etcd) => {
      const filled = await withBroker(checkout, 'data', 'SIGTERM', fill, [etcd, ...ONE_REPLICA])
      await milena(checkout, 'metadata', 'recover', '--from', 'log', 'log.dirs=data', etcd)
      return filled
    }),
  check(filled) {
    const confirm = async () =>
      expect(await milena(CURRENT, 'metadata', 'confirm', '-b', brokerAt(1)), /Confirmed the restore/)
    return afterMoveFromEtcd(aroundSingleNode, () => resumeOnVoters(filled, confirm))
  },
}

type Written = ServiceData['written']

async function writeService(): Promise<Written> {
  await retried(() => createTopic(sideAt(BOOTSTRAP).client, { name: 'everywhere', replicationFactor: 3 }))
  return (await ServiceData.write(SERVICE, BOOTSTRAP, IDS.length)).written
}

async function resumeService(written: Written): Promise<void> {
  const data = new ServiceData(written)
  // After the loss of all nodes, a partition is offline until its replicas have been compared.
  await retried(() => data.check(SERVICE, BOOTSTRAP))
  await data.check(serviceOf(3), BOOTSTRAP)
  await data.resume(SERVICE, BOOTSTRAP)
}

/** The metadata of the cluster and of an instance with three brokers is in a separate etcd. */
export const etcdCluster: Case<Written> = {
  since: 2,
  write: ({ checkout }) =>
    writeOnEtcd((etcd) => {
      const settings: Settings = (id) => [...ofThreeBrokers(id), etcd, `listeners=PLAINTEXT://${brokerAt(id)}`]
      return withNodes(checkout, settings, writeService)
    }),
  check: (written) => afterMoveFromEtcd(threeVoters, () => resumeService(written)),
}

export const voters: Case<Written> = {
  since: 7,
  write: ({ checkout }) => withNodes(checkout, threeVoters, writeService),
  check: (written) => withNodes(CURRENT, threeVoters, () => resumeService(written)),
}

export const dynamicVoters: Case<Filled> = {
  since: 8,
  write: ({ checkout }) =>
    withNodes(checkout, aroundSingleNode, async () => {
      const words = ['cluster', 'voters', 'make-dynamic', '--yes', '-b', brokerAt(1)]
      await eventually('the quorum is dynamic', () => milena(checkout, ...words))
      return await fill(await Client.connect(portOf(1)))
    }),
  check: (filled) => withNodes(CURRENT, aroundSingleNode, () => resumeOnVoters(filled)),
}
