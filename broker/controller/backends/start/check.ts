// The first question of a start, which `milena serve --check` asks too.

import type { Host } from '../../../../host/host.ts'
import { BrokerConfig } from '../../../config/broker-config.ts'
import { SERVERS, votersOf } from '../../../config/controllers.ts'
import { entriesOf, JOINS_VOTERS, roleOf } from '../../../config/node-role.ts'
import type { Properties } from '../../../config/properties.ts'
import { splitClusterFinding } from '../../../config/split-cluster.ts'
import { readListeners } from '../../../network/listener-setup.ts'
import type { NodeContext } from '../backend.ts'
import { refusalError } from './case.ts'
import { readDirectories } from './directories.ts'
import type { NodeFacts, Settings } from './facts.ts'
import { readNamedControllers } from './named-controllers.ts'
import { JOINING_CASE, otherControllerWarning } from './new-node-cases.ts'
import { decideStart } from './rule.ts'

type Node = Pick<NodeContext, 'host' | 'config' | 'properties' | 'listeners' | 'nodeId'>

/** Resolves to the properties with which the node is set up, which give it its role. Rejects as `checkStart` does. */
export async function settleRole(host: Host, properties: Properties): Promise<Properties> {
  if (roleOf(properties).home !== 'own log' || entriesOf(properties, SERVERS).length === 0) return properties
  const config = new BrokerConfig(properties)
  const facts = await readFacts({
    host,
    config,
    properties,
    nodeId: config.nodeId,
    listeners: readListeners(config, false),
  })
  return decideStart(facts, null).name === JOINING_CASE.name ? { ...properties, [JOINS_VOTERS]: 'true' } : properties
}

/** Writes nothing, and contacts no other node. Rejects with StorageFault or RegistrationError if the node refuses. */
export async function checkStart(node: NodeContext): Promise<NodeFacts> {
  const facts = await readFacts(node)
  const step = decideStart(facts, null)
  if (step.action === 'refuse') throw refusalError(step)
  // A name has resolved differently since `settleRole`, and the node has been set up as a single one.
  if (step.action !== 'read') throw refusalError({ message: `the address in ${SERVERS} has just changed; start again` })
  const warning = otherControllerWarning(facts)
  if (warning !== null) node.host.logger.warn(warning)
  return facts
}

async function readFacts(node: Node): Promise<NodeFacts> {
  return { settings: await readSettings(node), directories: await readDirectories(node.host.disk, node.config) }
}

async function readSettings(node: Node): Promise<Settings> {
  const { config, properties, nodeId } = node
  const split = splitClusterFinding(properties, () => true)
  return {
    role: config.role,
    nodeId,
    hasControllerRole: entriesOf(properties, 'process.roles').includes('controller'),
    clusterId: config.get('milena.cluster.id'),
    voterIds: votersOf(properties).map((voter) => voter.nodeId),
    controllers: await readNamedControllers(node),
    isRehearsal: config.get('milena.remote.read.only'),
    zooKeeperError: split?.isError ? split.message : null,
    restoresInstance: config.get('milena.remote.instance') !== null && config.get('milena.remote.restore'),
  }
}
