// Puts together what `milena cluster move-from-kraft` needs of a node: its settings, directories and client of etcd.

import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { KeyUnavailable } from '../../storage/log-cipher.ts'
import { StorageFault } from '../../storage/storage-fault.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import { DEFAULTS_BEFORE_KAFKA_4, harmfulChanges, isComparable, type SettingChange } from '../config/client-settings.ts'
import { SERVERS, VOTERS } from '../config/controllers.ts'
import { entriesOf, JOINS_VOTERS, roleOf } from '../config/node-role.ts'
import type { Properties } from '../config/properties.ts'
import { EtcdError } from '../controller/backends/etcd/etcd-error.ts'
import { connectEtcd } from '../controller/backends/etcd-backend.ts'
import { LeavingNode } from '../controller/backends/move/leaving-node.ts'
import { Move, type MoveProgress } from '../controller/backends/move/move.ts'
import { MoveToVoters } from '../controller/backends/move/to-voters.ts'
import { refuseUnmigrated } from '../controller/backends/zookeeper.ts'
import { KAFKA_4_METADATA_VERSION, METADATA_VERSION } from '../metadata/features.ts'
import { checkHosts, ListenerError } from '../network/listeners.ts'
import { openEtcdTls } from '../security/tls/etcd-tls.ts'
import { findEtcd } from './find-etcd.ts'
import { ConfigError } from './options.ts'
import { setUpNode } from './setup.ts'
import { type ShutdownHook, shutDown } from './shutdown.ts'

/** A controller applies these to the whole cluster, from its own file. */
const CONTROLLER_SETTINGS = [
  'authorizer.class.name',
  'allow.everyone.if.no.acl.found',
  'super.users',
  'delegation.token.expiry.time.ms',
  'delegation.token.max.lifetime.ms',
  'delete.topic.enable',
  'default.replication.factor',
  'num.partitions',
  'min.insync.replicas',
  'unclean.leader.election.enable',
  'auto.leader.rebalance.enable',
]

const NO_TARGET = `the settings name no etcd: set milena.etcd.endpoints, or several ${SERVERS} or ${VOTERS}`

export interface MoveResult extends MoveProgress, Pick<LeavingNode, 'nodeId' | 'clusterId' | 'isBroker'> {
  /** As `name=value`: the settings that end with a node which is only a controller, unless the brokers have them. */
  readonly endingSettings: readonly string[]
  /** What the broker's clients may notice. Only a check of an unmarked node looks for these. */
  readonly changedSettings: readonly SettingChange[]
}

/**
 * The node will run on etcd with `given`, and has run with `previous` so far. The move does not wait for the nodes in
 * `lostIds`.
 * @throws {ConfigError} for a problem that the operator can correct.
 */
export async function moveToEtcd(
  host: Host,
  given: Properties,
  action: 'check' | 'run' | 'undo',
  lostIds: readonly number[] = [],
  previous = given,
): Promise<MoveResult> {
  const isToVoters = roleOf(given).home !== 'etcd'
  const [voterCount, serverCount] = [entriesOf(given, VOTERS).length, entriesOf(given, SERVERS).length]
  const namesSeveral = (voterCount || serverCount) > 1
  const hasOneServer = voterCount === 0 && serverCount === 1
  if (isToVoters && !namesSeveral && !hasOneServer) throw new ConfigError(NO_TARGET)
  // The move marker makes such a node a voter at its start.
  const properties = roleOf(given).home === 'own log' ? { ...given, [JOINS_VOTERS]: 'true' } : given
  const shutdownHooks: ShutdownHook[] = []
  const config = new BrokerConfig(properties)
  const context = { host, config, properties, shutdownHooks, hostOf: () => host }
  try {
    await refuseUnmigrated(host.disk, config)
    const node = new LeavingNode(context)
    const { nodeId, clusterId, isBroker } = node
    // One bootstrap server is enough for a dynamic quorum, so only the log tells whether there are several voters.
    if (isToVoters && hasOneServer && action !== 'undo' && !node.moveMarker.exists) {
      if ((node.readLog()?.voters.length ?? 0) < 2) throw new ConfigError(NO_TARGET)
    }
    // Listeners, keys and logins that would stop the broker's start have to fail while there is a way back.
    if ((isBroker || isToVoters) && action !== 'undo') {
      await checkHosts(host.network, (await setUpNode(host, properties, shutdownHooks)).listeners)
      if (config.role.isVoter) await findEtcd(host)
    }
    const connect = () => connectEtcd({ ...context, openEtcdTls: () => openEtcdTls(context, new Map()) })
    const move = isToVoters ? new MoveToVoters(host, config, node) : new Move(host, node, (await connect()).moves)
    const ending =
      isBroker || isToVoters || action === 'undo' ? [] : CONTROLLER_SETTINGS.filter((name) => properties[name])
    const endingSettings = ending.map((name) => `${name}=${properties[name]}`)
    const progress = await move[action](lostIds)
    const isCompared = isBroker && action === 'check' && progress.state === 'unchanged'
    const changedSettings = isCompared ? compareSettings(node, previous, given) : []
    return { nodeId, clusterId, isBroker, endingSettings, changedSettings, ...progress }
  } catch (error) {
    if (error instanceof EtcdError) throw new ConfigError(`${error.message}; the command can be repeated`)
    const isCorrectable = [DiskError, StorageFault, ListenerError, KeyUnavailable].some((one) => error instanceof one)
    throw isCorrectable && error instanceof Error ? new ConfigError(error.message) : error
  } finally {
    await shutDown(host, shutdownHooks)
  }
}

/** A broker's defaults follow its release, which may be later than the cluster's metadata.version. */
function compareSettings(node: LeavingNode, previous: Properties, next: Properties): SettingChange[] {
  const image = node.readLog()?.image
  const supported = image?.brokers.get(node.nodeId)?.features.find(({ name }) => name === METADATA_VERSION)
  const isOld = (supported?.maxSupportedVersion ?? image?.metadataVersion ?? Infinity) < KAFKA_4_METADATA_VERSION
  const given = Object.entries(previous).filter(([name, value]) => isComparable(name, value))
  const own = { ...Object.fromEntries(given), 'node.id': String(node.nodeId) }
  const before = new BrokerConfig({ ...(isOld && DEFAULTS_BEFORE_KAFKA_4), ...own })
  const after = new BrokerConfig(next)
  after.followVoters()
  if (next === previous && roleOf(next).home !== 'etcd') before.followVoters()
  if (image !== undefined) for (const config of [before, after]) config.apply(image.configs, null)
  return harmfulChanges(before, after)
}
