// Puts together what `milena cluster move-from-etcd` needs of a node: its settings for the voters, its copy of the
// metadata, and clients of both stores. All checks come before the keys are marked.

import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { NetworkError } from '../../host/network.ts'
import { StorageFault } from '../../storage/storage-fault.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import { SERVERS } from '../config/controllers.ts'
import { etcdEndpoints, etcdErrors } from '../config/etcd.ts'
import { roleOf } from '../config/node-role.ts'
import type { Properties } from '../config/properties.ts'
import { EtcdError } from '../controller/backends/etcd/etcd-error.ts'
import { LogStore } from '../controller/backends/etcd/store.ts'
import { connectEtcd } from '../controller/backends/etcd-backend.ts'
import { findMarker } from '../controller/backends/marker.ts'
import { readMarkableKeys } from '../controller/backends/move/etcd-move-marker.ts'
import { hasMoved, instanceIdsIn, moveToVoters, type Store } from '../controller/backends/move/from-etcd.ts'
import { EtcdCopies, instancesOnEtcd } from '../controller/backends/recovery/etcd-copies.ts'
import { findEtcdLog } from '../controller/backends/recovery/etcd-log.ts'
import { planRecovery } from '../controller/backends/recovery/plan.ts'
import { type BrokerState, RecoveryError, statesOfNode, withOwn } from '../controller/backends/recovery/sources.ts'
import { RECOVER } from '../controller/backends/seen-metadata.ts'
import { findVoters } from '../controller/backends/voters/follower.ts'
import { checkLogDirs } from '../replication/log-dirs/open-log-dirs.ts'
import { openEtcdTls } from '../security/tls/etcd-tls.ts'
import { checkSettings } from './check.ts'
import { ConfigError } from './options.ts'
import { startError } from './refusals.ts'
import { setUpNode } from './setup.ts'
import { type ShutdownHook, shutDown } from './shutdown.ts'

const NO_VOTERS = `the settings name no voters: set several ${SERVERS}`

export interface MoveFromEtcdResult {
  readonly clusterId: string
  /** `unchanged`: the nodes can start with their old settings. `sealed`: the copy has yet to finish. */
  readonly state: 'unchanged' | 'sealed' | 'moved'
  readonly instanceIds: readonly string[]
  /** Why a dry run has not reached the voters; null if it has. */
  readonly votersProblem: string | null
}

/**
 * The node runs with `properties` from now on. Of `previous`, only the properties for the separate etcd count.
 * `confirm` is called between the checks and the marking, and may reject. Without it, nothing is changed.
 * @throws {ConfigError} for a problem that the operator can correct.
 */
export async function moveFromEtcd(
  host: Host,
  properties: Properties,
  previous: Properties,
  confirm: (() => Promise<void>) | null,
): Promise<MoveFromEtcdResult> {
  const shutdownHooks: ShutdownHook[] = []
  try {
    if (!['voters', 'controllers'].includes(roleOf(properties).home)) throw new ConfigError(NO_VOTERS)
    await checkSettings(host, properties)
    const node = await setUpNode(host, properties, shutdownHooks, { isOffline: true })
    const { config } = node
    const clusterId = findMarker(host.disk, config, ['etcd']) && checkLogDirs(host.disk, config, null)
    if (clusterId === null) throw new ConfigError('these directories have not been with etcd: run this on an old node')
    const etcd = await connectSeparate(host, previous, shutdownHooks)
    const listInstances = () => findInstances(etcd, instancesOnEtcd(host, config).size > 0)
    const store = new LogStore(etcd.client, etcd.name)
    const isMarked = Boolean((await readMarkableKeys(etcd.client, store.keys))?.quorumId)

    let votersProblem: string | null = null
    const access = await findVoters(node).catch((error: unknown) => {
      if (!(error instanceof NetworkError) || confirm !== null) throw error
      votersProblem = error.message
      return null
    })
    const theirId = access?.bootstrap.clusterId ?? clusterId
    if (theirId !== clusterId) {
      const found = `the voters are those of cluster ${theirId}, but this node belongs to ${clusterId}`
      throw new ConfigError(`${found}: check the voters' addresses`)
    }
    const voters = access && {
      client: connectEtcd(node, { endpoints: access.endpoints }).client,
      name: config.get('milena.cluster.name'),
      quorumId: access.bootstrap.id,
    }
    const isMoved = voters !== null && (await hasMoved(etcd, voters))
    if (!isMarked) {
      const offered = voters === null ? [] : (await new EtcdCopies(voters.client, voters.name).read(clusterId)).states
      await checkWhole(host, etcd, clusterId, withOwn(offered, statesOfNode(host, config)))
    }
    const result = { clusterId, instanceIds: await listInstances(), votersProblem }
    if (isMoved) return { ...result, state: 'moved' }
    if (confirm === null || voters === null) return { ...result, state: isMarked ? 'sealed' : 'unchanged' }
    if (!isMarked) await confirm()
    await moveToVoters(etcd, voters, listInstances)
    return { ...result, state: 'moved' }
  } catch (error) {
    if (error instanceof EtcdError) throw new ConfigError(`${error.message}; the command can be repeated`)
    if (error instanceof NetworkError) throw new ConfigError(`${error.message}; start all voters, and repeat this`)
    const isCorrectable = [DiskError, StorageFault, RecoveryError].some((one) => error instanceof one)
    throw isCorrectable && error instanceof Error ? new ConfigError(error.message) : startError(error)
  } finally {
    await shutDown(host, shutdownHooks)
  }
}

async function connectSeparate(host: Host, previous: Properties, shutdownHooks: ShutdownHook[]): Promise<Store> {
  const isForEtcd = ([name]: [string, string]) => name.startsWith('milena.etcd.') || name === 'milena.cluster.name'
  const properties = Object.fromEntries(Object.entries(previous).filter(isForEtcd))
  const [error] = roleOf(properties).home === 'etcd' ? etcdErrors(properties) : ['milena.etcd.endpoints is not set']
  if (error !== undefined) throw new ConfigError(`--etcd: ${error}`)
  const config = new BrokerConfig(properties)
  const usesTls = etcdEndpoints(config.get('milena.etcd.endpoints')).some(({ isTls }) => isTls)
  const tls = usesTls ? await openEtcdTls(host, properties) : undefined
  const { client } = connectEtcd({ host, config, shutdownHooks }, { tls })
  return { client, name: config.get('milena.cluster.name') }
}

/** A login that may not read the keys of instances cannot have run any, because they have the nodes' login. */
async function findInstances(etcd: Store, hasSome: boolean): Promise<string[]> {
  try {
    return await instanceIdsIn(etcd)
  } catch (error) {
    if (!hasSome && error instanceof EtcdError && error.message.includes('permission denied')) return []
    throw error
  }
}

/** The log has to be readable, and to have everything that the nodes are known to have seen. */
async function checkWhole(host: Host, { client, name }: Store, clusterId: string, states: BrokerState[]) {
  const store = new LogStore(client, name)
  // This writes nothing: etcd checks the permissions for both branches of a transaction.
  await client.txn([], [], [{ put: store.keys.head, value: '' }])
  const log = await findEtcdLog({ host, client, store, clusterId, directory: '' })
  if (log.fault === null && !planRecovery(host, log, states).isNeeded) return
  const advice = `check --etcd; if it is right, leave that etcd as it is, and ${RECOVER}`
  throw new RecoveryError(`${log.place} ${log.fault ?? 'lacks metadata that the nodes have seen'}: ${advice}`)
}
