// Settings that were written for a cluster, but name no controllers. Each node would become a cluster of
// its own, and clients that know all the addresses would scatter a topic over those clusters without any error.

import { entriesOf, roleOf } from './node-role.ts'
import type { Finding } from './unknown-keys.ts'

type Texts = Readonly<Record<string, string>>

export const ZOOKEEPER_CONNECT = 'zookeeper.connect'
const METADATA_ADDRESSES = ['controller.quorum.voters', 'controller.quorum.bootstrap.servers', 'milena.etcd.endpoints']
const REPLICATION_FACTORS = [
  'default.replication.factor',
  'offsets.topic.replication.factor',
  'transaction.state.log.replication.factor',
]

const NAME_THE_VOTERS =
  'For a new cluster, give every node its own node.id, process.roles=broker,controller, ' +
  'controller.listener.names=CONTROLLER, the entry CONTROLLER://HOST:PORT in listeners (on a trusted network, or ' +
  'secured), and the same controller.quorum.bootstrap.servers=HOST:PORT,... with those addresses of three nodes'

/** Whether nothing says where the metadata is, so that the node keeps its own. */
export const namesNoCluster = (properties: Texts): boolean =>
  !roleOf(properties).isBrokerOnly && METADATA_ADDRESSES.every((name) => entriesOf(properties, name).length === 0)

/** A setting that a single broker is unlikely to have, as `name=value`. */
export function signOfOtherBrokers(get: (name: string) => string | undefined): string | null {
  const name = [...REPLICATION_FACTORS, 'broker.id'].find((one) => Number(get(one)) > 1)
  return name === undefined ? null : `${name}=${Number(get(name))}`
}

/** `setting` is the property or the variable that names ZooKeeper. */
export const zooKeeperRefusal = (setting: string, sign: string): string =>
  `${setting} is set, and ${sign} suggests several brokers, but Milena does not use ZooKeeper, so each would ` +
  `become a cluster of its own. ${NAME_THE_VOTERS}. To move an existing cluster, see docs/guides/migrate.md. ` +
  `If this is the only broker, remove ${setting}`

/** `isNew` says whether the directories are unformatted. A node that has data is never refused. */
export function splitClusterFinding(properties: Texts, isNew: () => boolean): Finding | null {
  if (!namesNoCluster(properties)) return null
  const warning = (cause: string): Finding => {
    // Separate clusters have different ids and topics, so no setting can merge them.
    const remedy = isNew() ? NAME_THE_VOTERS : 'To merge several such clusters, see docs/guides/mirrors.md'
    return { isError: false, message: `${cause}, so this node is a cluster of its own. ${remedy}` }
  }
  const zooKeepers = entriesOf(properties, ZOOKEEPER_CONNECT)
  if (zooKeepers.length > 0) {
    const sign = signOfZooKeeperCluster(properties, zooKeepers.length)
    if (sign !== null && isNew()) return { isError: true, message: zooKeeperRefusal(ZOOKEEPER_CONNECT, sign) }
    return warning(`${ZOOKEEPER_CONNECT} is set, but Milena does not use ZooKeeper`)
  }
  // The other cases are valid for a single node, or for the first node of a cluster that others will join.
  const cause = forgottenAddress(properties)
  return cause !== null && isNew() ? warning(cause) : null
}

function signOfZooKeeperCluster(properties: Texts, serverCount: number): string | null {
  const name = ['node.id', 'min.insync.replicas'].find((one) => Number(properties[one]) > 1)
  if (name !== undefined) return `${name}=${Number(properties[name])}`
  return signOfOtherBrokers((one) => properties[one]) ?? (serverCount > 1 ? `its list of ${serverCount} servers` : null)
}

function forgottenAddress(properties: Texts): string | null {
  const id = Number(properties['node.id'] ?? properties['broker.id'])
  const isForOthers = id > 1 && properties['listeners'] !== undefined
  return isForOthers ? `Node ${id} names no controllers` : null
}
