// Puts together what `milena metadata recover` needs of a node: its settings, its directories and a client of etcd.
// It plans the recovery of the cluster and of its dedicated instances, and changes nothing until all are planned.

import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { NetworkError } from '../../host/network.ts'
import { claimDirectory } from '../../storage/directory/claimed-directory.ts'
import { readMetaProperties } from '../../storage/directory/meta-properties.ts'
import { LOCK } from '../../storage/file-names.ts'
import { StorageFault } from '../../storage/storage-fault.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import { instanceClusterName, instanceLogDirs } from '../config/instance-dirs.ts'
import { logDirPaths } from '../config/log-dir-path.ts'
import type { Properties } from '../config/properties.ts'
import type { EtcdClient } from '../controller/backends/etcd/client.ts'
import { EtcdError } from '../controller/backends/etcd/etcd-error.ts'
import { LogStore } from '../controller/backends/etcd/store.ts'
import { connectEtcd } from '../controller/backends/etcd-backend.ts'
import { exists, findMarker, isMarked, refuseMarkedDirectories } from '../controller/backends/marker.ts'
import { EtcdCopies, instancesOnEtcd, mayOffer, offerCopies } from '../controller/backends/recovery/etcd-copies.ts'
import { findEtcdLog } from '../controller/backends/recovery/etcd-log.ts'
import { findLocalLog } from '../controller/backends/recovery/local-log.ts'
import { choiceText, type Plan, planRecovery, type Wishes } from '../controller/backends/recovery/plan.ts'
import {
  type BrokerState,
  LOG,
  RecoveryError,
  statesAt,
  statesIn,
  withOwn,
} from '../controller/backends/recovery/sources.ts'
import { settleRole } from '../controller/backends/start/check.ts'
import { hasOwnMetadata } from '../controller/backends/start/directories.ts'
import { findVoters } from '../controller/backends/voters/follower.ts'
import { ListenerError } from '../network/listeners.ts'
import { ConfigError } from './options.ts'
import { setUpNode } from './setup.ts'
import { type ShutdownHook, shutDown } from './shutdown.ts'

export interface RecoveryOptions extends Wishes {
  /** Files with copies, or other nodes' log directories. */
  readonly copyPaths?: readonly string[] | undefined
  /** Recovers only this dedicated instance, to which the other options then apply. */
  readonly instanceId?: string | undefined
  /** The id of another cluster that etcd has under this cluster's name, and that is to be replaced. */
  readonly replacedClusterId?: string | undefined
  readonly isDryRun?: boolean | undefined
  /** Gets the plans before anything changes, and may reject. */
  readonly review?: ((reports: readonly RecoveryReport[]) => Promise<void>) | undefined
}

export interface RecoveryReport extends Pick<Plan, 'isNeeded' | 'choices' | 'sources' | 'missingIds' | 'forkedIds'> {
  /** null for the cluster itself. */
  readonly instanceId: string | null
  readonly clusterId: string
  readonly place: string
  readonly fault: string | null
  /** Why the recovery cannot go on, and what to do about it. */
  readonly refusal: string | null
  /** Where the replaced log is, once it has been replaced. */
  readonly keptIn: string | null
}

interface Node {
  readonly host: Host
  readonly config: BrokerConfig
  readonly client: EtcdClient | null
  readonly shutdownHooks: ShutdownHook[]
}

interface Planned {
  readonly report: RecoveryReport
  readonly apply: Plan['apply']
  /** The instances that other nodes have named. */
  readonly instanceIds: readonly string[]
}

/**
 * `properties` are those of the node on which this runs. The first report is that of the cluster, or of the named
 * instance. A further instance whose report has a refusal is left as it is.
 * @throws {ConfigError} for a problem that the operator can correct.
 */
export async function recoverMetadata(host: Host, given: Properties, options: RecoveryOptions = {}) {
  const shutdownHooks: ShutdownHook[] = []
  try {
    const properties = await settleRole(host, given)
    const config = new BrokerConfig(properties)
    const context = { host, config, properties, shutdownHooks }
    const { role } = config
    const hasVoters = role.isVoter || (role.isBrokerOnly && findMarker(host.disk, config, ['voters']))
    const voters = hasVoters
      ? await findVoters(await setUpNode(host, properties, shutdownHooks, { isOffline: true }))
      : null
    const isOnEtcd = voters !== null || role.isOnEtcd
    const client = isOnEtcd ? connectEtcd(context, { endpoints: voters?.endpoints }).client : null
    if (client === null && options.instanceId === undefined) {
      if (role.isBrokerOnly) throw new RecoveryError("this node is only a broker: run this on the controller's")
      refuseMarkedDirectories(host.disk, config)
    }
    return await recover({ ...context, client }, options)
  } catch (error) {
    if (error instanceof EtcdError) throw new ConfigError(`${error.message}; the command can be repeated`)
    if (error instanceof NetworkError) throw new ConfigError(`${error.message}; start all voters, and repeat this`)
    if (error instanceof DiskError && error.reason === 'locked')
      throw new ConfigError(`${error.message}: stop the node`)
    const isCorrectable = [DiskError, StorageFault, RecoveryError, ListenerError].some((one) => error instanceof one)
    throw isCorrectable && error instanceof Error ? new ConfigError(error.message) : error
  } finally {
    await shutDown(host, shutdownHooks)
  }
}

async function recover(node: Node, options: RecoveryOptions): Promise<RecoveryReport[]> {
  const { host, config, client } = node
  const first = await plan(node, options, true)
  const all = [first]
  const withInstances = client !== null && options.instanceId === undefined
  const instanceIds = withInstances ? [...instancesOnEtcd(host, config).keys(), ...first.instanceIds] : []
  for (const instanceId of new Set(instanceIds)) {
    try {
      all.push(await plan(node, { instanceId }, false))
    } catch (error) {
      if (!(error instanceof RecoveryError)) throw error
      host.logger.warn("an instance's metadata cannot be recovered", { instanceId, reason: error.message })
    }
  }
  await options.review?.(all.map(({ report }) => report))
  if (first.report.refusal !== null) {
    // No node offers its copies by itself while etcd has another cluster or a damaged log.
    if (client !== null && !options.isDryRun) await offerCopies(host, config, client)
    throw new RecoveryError(first.report.refusal)
  }
  const reports: RecoveryReport[] = []
  // The cluster comes last, because its nodes may start at once, and then withdraw their lists of instances.
  for (const { report, apply } of all.reverse()) {
    const isDue = report.isNeeded && report.refusal === null && !options.isDryRun
    reports.unshift({ ...report, keptIn: isDue ? await apply() : null })
  }
  return reports
}

/** Without `needsAllCopies`, a broker with a newer copy that is not known here refuses the result when it returns. */
async function plan(node: Node, options: RecoveryOptions, needsAllCopies: boolean): Promise<Planned> {
  const { host, config, client } = node
  const { instanceId = null, copyPaths = [] } = options
  const instanceDirs = instanceId === null ? null : [instanceLogDirs(host.disk, config).get(instanceId) ?? []].flat()
  const logDirs = instanceDirs ?? logDirPaths(config.get('log.dirs'))
  const metadataPath = instanceDirs === null ? config.metadataDirPath : instanceDirs[0]
  const [identity] = [...logDirs, metadataPath ?? []]
    .flat()
    .flatMap((path) => (exists(host.disk, path) ? (readMetaProperties(host.disk, path) ?? []) : []))
  const ownId = identity?.nodeId ?? (instanceId === null ? config.nodeId : null)
  const known = {
    clusterId: identity?.clusterId ?? null,
    states: [...statesIn(host, logDirs), ...copyPaths.flatMap((path) => statesAt(host, path))],
  }
  const hasOwnLog = identity !== undefined && instanceId !== null && !isMarked(host.disk, metadataPath!, 'etcd')
  if (client === null && ownId === null) throw new RecoveryError(`this node has no broker of instance ${instanceId}`)
  const { log, states, clusterId, instanceIds } =
    client === null || hasOwnLog
      ? findLocal(node, known, metadataPath!, ownId!)
      : await findInEtcd(node, client, known, options)
  const planned = planRecovery(host, log, states, options)
  const { isNeeded, choices, sources, forkedIds, apply } = planned
  const unheardIds = planned.missingIds.filter((id) => id !== ownId)
  // A file that release 0.4 has written does not name its broker.
  const unnamedCount = states.filter(({ applied }) => applied.brokerId === undefined).length
  const missingIds = unheardIds.length > unnamedCount ? unheardIds : []
  const refusal = refusalOf({ ...planned, missingIds: needsAllCopies ? missingIds : [] }, options, client !== null)
  const report = { instanceId, clusterId, place: log.place, fault: log.fault, isNeeded, choices, sources, missingIds }
  return { report: { ...report, forkedIds, refusal, keptIn: null }, apply, instanceIds }
}

interface Known {
  /** That of this node's directories; null if they are empty. */
  readonly clusterId: string | null
  readonly states: readonly BrokerState[]
}

function findLocal({ host, shutdownHooks }: Node, known: Known, path: string, nodeId: number) {
  const clusterId = clusterIdOf(known)
  let lock = exists(host.disk, `${path}/${LOCK}`) ? host.disk.lock(`${path}/${LOCK}`) : null
  shutdownHooks.push(() => lock?.release())
  const found = findLocalLog(host, path, clusterId)
  const replace: typeof found.replace = (image) => {
    lock?.release()
    lock = null
    lock = claimDirectory(host, path, { clusterId, nodeId }).lock
    return found.replace(image)
  }
  return { log: { ...found, replace }, states: known.states, clusterId, instanceIds: [] }
}

async function findInEtcd({ host, config }: Node, client: EtcdClient, known: Known, options: RecoveryOptions) {
  const { instanceId, replacedClusterId } = options
  if (instanceId === undefined && known.clusterId !== null && hasOwnMetadata(host.disk, config)) {
    throw new RecoveryError(
      'this node has not moved its metadata to the voters: run this with the settings that it had alone',
    )
  }
  const clusterName = config.get('milena.cluster.name')
  const name = instanceId === undefined ? clusterName : instanceClusterName(clusterName, instanceId)
  const store = new LogStore(client, name)
  const misplaced = known.states.find((state) => !mayOffer(state, client, store.keys))
  if (misplaced !== undefined) {
    const found = `the copy ${misplaced.name} is from ${misplaced.applied.etcdPrefix} in etcd`
    throw new RecoveryError(`${found}, and not from ${store.keys.prefix}`)
  }
  const offered = await new EtcdCopies(client, name).read(known.clusterId)
  const states = withOwn(offered.states, known.states)
  const isUnknown = known.clusterId === null && states.every(({ applied }) => applied.clusterId === undefined)
  const storedId = isUnknown ? (await store.readState()).cluster?.clusterId : undefined
  const clusterId = storedId ?? clusterIdOf({ ...known, states })
  const directory = logDirPaths(config.get('log.dirs'))[0]!
  const log = await findEtcdLog({ host, client, store, clusterId, directory })
  if (log.otherClusterId !== null && (log.otherClusterId !== replacedClusterId || log.isInUse)) {
    const mistake = `if an empty node has created it by mistake, stop that node and add --replace ${log.otherClusterId}`
    const advice = `check the voters' addresses; ${mistake}`
    throw new RecoveryError(`${log.place} ${log.fault}, but the copies are of cluster ${clusterId}: ${advice}`)
  }
  return { log, states, clusterId, instanceIds: offered.instanceIds }
}

function clusterIdOf({ clusterId, states }: Known): string {
  const named = states.filter(({ applied }) => applied.clusterId !== undefined)
  const wanted = clusterId ?? named[0]?.applied.clusterId
  if (wanted === undefined) {
    throw new RecoveryError('no copy of the metadata was found: check log.dirs, or name copies with --copy')
  }
  const other = named.find(({ applied }) => applied.clusterId !== wanted)
  if (other === undefined) return wanted
  const found = `the copy ${other.name} is of cluster ${other.applied.clusterId}`
  if (clusterId === null) throw new RecoveryError(`${found}, but the copy ${named[0]!.name} is of ${wanted}`)
  const advice = 'if the node has created that cluster on an empty disk, move the contents of its directories away'
  throw new RecoveryError(`${found}, but this node's directories are of ${wanted}: ${advice}`)
}

function refusalOf({ log, isNeeded, choices, sources, missingIds }: Plan, { from }: Wishes, isOnEtcd: boolean) {
  if (!isNeeded) return null
  if (choices.length > 0) return choiceText(choices)
  const isLogTaken = sources.some(({ name, relation }) => name === LOG && relation === 'taken')
  // The nodes that follow a running controller offer no copies.
  if (missingIds.length === 0 || (isLogTaken && (log.isInUse || (isOnEtcd && from === LOG)))) return null
  const ways = isOnEtcd ? 'start each of them once, or run this command there' : 'name their files with --copy'
  const without = missingIds.map((id) => `--without ${id}`).join(' ')
  return `no copy was found of node ${missingIds.join(', ')}: ${ways}; to go on without those copies, add ${without}`
}
