// One node or three of either kind, behind one interface.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { replicationDefaults } from '../../broker/config/local-cluster.ts'
import { Authority } from '../../test/harness/certificates.ts'
import { type ClusterOptions, ThreeNodes } from '../cluster/three-nodes.ts'
import { Admin } from '../load/admin.ts'
import { BrokerProcess, type Kind } from '../load/broker.ts'
import { PARTITIONS } from './cases.ts'

export interface Deployment {
  readonly kind: Kind
  /** Holds all of its files, except the data of three nodes with volumes. */
  readonly root: string
  /** Partition P is led by the node at index P % length. */
  readonly addresses: readonly string[]
  /** Includes etcd's. */
  readonly pids: readonly number[]
  readonly tls: { readonly address: string; readonly caFile: string }
  createTopic(name: string, settings: Readonly<Record<string, string>>): Promise<void>
  dispose(): Promise<void>
}

/** These only shorten the wait for a group's first assignment, which is not measured. */
const QUICK_JOINS = [
  'group.initial.rebalance.delay.ms=0',
  'group.share.min.heartbeat.interval.ms=1000',
  'group.share.heartbeat.interval.ms=1000',
]

/**
 * By default retention runs too rarely to bound the disk space of a round, and a deleted topic's files are removed a
 * minute later, in the middle of another round.
 */
export const PROMPT_DELETION = [
  'log.initial.task.delay.ms=1000',
  'log.retention.check.interval.ms=1000',
  'log.segment.delete.delay.ms=200',
]

type Options = Pick<ClusterOptions, 'settings' | 'checkout' | 'volumes'>

export function deploy(kind: Kind, nodes: 1 | 3, options: Options = {}): Promise<Deployment> {
  return nodes === 1 ? oneNode(kind, options) : threeNodes(kind, options)
}

export function withAdmin<Result>(address: string, work: (admin: Admin) => Promise<Result>): Promise<Result> {
  const admin = new Admin(address)
  return work(admin).finally(() => admin.close())
}

async function oneNode(kind: Kind, { settings = PROMPT_DELETION, checkout, volumes }: Options): Promise<Deployment> {
  const credentials = new Authority().issue('CN=broker')
  const broker = new BrokerProcess(kind, {
    credentials,
    checkout,
    volume: volumes?.[0],
    settings: [...QUICK_JOINS, ...settings],
  })
  await startOrDispose(broker)
  const caFile = join(broker.dir, 'ca.pem')
  writeFileSync(caFile, credentials.authority)
  return {
    kind,
    root: broker.dir,
    addresses: [broker.bootstrap],
    pids: [broker.pid],
    tls: { address: `127.0.0.1:${broker.tls?.port}`, caFile },
    createTopic: (name, settings) => withAdmin(broker.bootstrap, (admin) => admin.topic(name, PARTITIONS, settings)),
    dispose: async () => {
      await broker.stop('SIGKILL')
      await broker.dispose()
    },
  }
}

async function threeNodes(kind: Kind, { settings = [], ...options }: Options): Promise<Deployment> {
  const replication = Object.entries(replicationDefaults(3)).map(([name, value]) => `${name}=${value}`)
  const credentials = new Authority().issue('CN=broker')
  const cluster = await ThreeNodes.create(kind, {
    ...options,
    credentials,
    settings: [...replication, ...QUICK_JOINS, ...settings],
  })
  await startOrDispose(cluster)
  const caFile = join(cluster.root, 'ca.pem')
  writeFileSync(caFile, credentials.authority)
  return {
    kind,
    root: cluster.root,
    addresses: cluster.addresses,
    pids: cluster.pids,
    tls: { address: cluster.tlsAddresses[0]!, caFile },
    createTopic: (name, settings) => cluster.createTopic(name, PARTITIONS, settings),
    dispose: () => cluster.dispose(),
  }
}

async function startOrDispose(servers: BrokerProcess | ThreeNodes): Promise<void> {
  try {
    await servers.start()
  } catch (error) {
    await servers.dispose()
    throw error
  }
}
