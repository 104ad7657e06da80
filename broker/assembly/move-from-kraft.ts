// Puts together what `milena cluster move-from-kraft` needs of a node: its settings and its directories.

import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { KeyUnavailable } from '../../storage/log-cipher.ts'
import { StorageFault } from '../../storage/storage-fault.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import { DEFAULTS_BEFORE_KAFKA_4, harmfulChanges, isComparable, type SettingChange } from '../config/client-settings.ts'
import { SERVERS, VOTERS } from '../config/controllers.ts'
import { entriesOf, JOINS_VOTERS, roleOf } from '../config/node-role.ts'
import type { Properties } from '../config/properties.ts'
import { LeavingNode } from '../controller/backends/move/leaving-node.ts'
import type { MoveProgress } from '../controller/backends/move/move.ts'
import { MoveToVoters } from '../controller/backends/move/to-voters.ts'
import { refuseUnmigrated } from '../controller/backends/zookeeper.ts'
import { KAFKA_4_METADATA_VERSION, METADATA_VERSION } from '../metadata/features.ts'
import { checkHosts, ListenerError } from '../network/listeners.ts'
import { findEtcd } from './find-etcd.ts'
import { ConfigError } from './options.ts'
import { setUpNode } from './setup.ts'
import { type ShutdownHook, shutDown } from './shutdown.ts'

const NO_TARGET = `the settings name no voters: set several ${SERVERS} or ${VOTERS}`

export interface MoveResult extends MoveProgress, Pick<LeavingNode, 'nodeId' | 'clusterId' | 'isBroker'> {
  /** What the broker's clients may notice. Only a check of an unmarked node looks for these. */
  readonly changedSettings: readonly SettingChange[]
}

/**
 * The node will run with `given`, and has run with `previous` so far. The move does not wait for the nodes in
 * `lostIds`.
 * @throws {ConfigError} for a problem that the operator can correct.
 */
export async function moveFromKraft(
  host: Host,
  given: Properties,
  action: 'check' | 'run' | 'undo',
  lostIds: readonly number[] = [],
  previous = given,
): Promise<MoveResult> {
  const [voterCount, serverCount] = [entriesOf(given, VOTERS).length, entriesOf(given, SERVERS).length]
  const namesSeveral = (voterCount || serverCount) > 1
  const hasOneServer = voterCount === 0 && serverCount === 1
  if (!namesSeveral && !hasOneServer) throw new ConfigError(NO_TARGET)
  // The move marker makes such a node a voter at its start.
  const properties = roleOf(given).home === 'own log' ? { ...given, [JOINS_VOTERS]: 'true' } : given
  const shutdownHooks: ShutdownHook[] = []
  const config = new BrokerConfig(properties)
  try {
    await refuseUnmigrated(host.disk, config)
    const node = new LeavingNode({ host, config, shutdownHooks })
    const { nodeId, clusterId, isBroker } = node
    // One bootstrap server is enough for a dynamic quorum, so only the log tells whether there are several voters.
    if (hasOneServer && action !== 'undo' && !node.moveMarker.exists) {
      if ((node.readLog()?.voters.length ?? 0) < 2) throw new ConfigError(NO_TARGET)
    }
    // Listeners, keys and logins that would stop the broker's start have to fail while there is a way back.
    if (action !== 'undo') {
      await checkHosts(host.network, (await setUpNode(host, properties, shutdownHooks)).listeners)
      if (config.role.isVoter) await findEtcd(host)
    }
    const progress = await new MoveToVoters(host, config, node)[action](lostIds)
    const isCompared = isBroker && action === 'check' && progress.state === 'unchanged'
    const changedSettings = isCompared ? compareSettings(node, previous, given) : []
    return { nodeId, clusterId, isBroker, changedSettings, ...progress }
  } catch (error) {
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
  if (next === previous) before.followVoters()
  if (image !== undefined) for (const config of [before, after]) config.apply(image.configs, null)
  return harmfulChanges(before, after)
}
