// The first question of a start, which `milena serve --check` asks too.

import { votersOf } from '../../../config/controllers.ts'
import { splitClusterFinding } from '../../../config/split-cluster.ts'
import type { NodeContext } from '../backend.ts'
import { refusalError } from './case.ts'
import { readDirectories } from './directories.ts'
import type { NodeFacts, Settings } from './facts.ts'
import { readNamedControllers } from './named-controllers.ts'
import { otherControllerWarning } from './new-node-cases.ts'
import { decideStart } from './rule.ts'

/** Writes nothing, and contacts no other node. Rejects with StorageFault or RegistrationError if the node refuses. */
export async function checkStart(node: NodeContext): Promise<NodeFacts> {
  const facts = { settings: await readSettings(node), directories: await readDirectories(node.host.disk, node.config) }
  const step = decideStart(facts, null)
  if (step.action === 'refuse') throw refusalError(step)
  const warning = otherControllerWarning(facts)
  if (warning !== null) node.host.logger.warn(warning)
  return facts
}

async function readSettings(node: NodeContext): Promise<Settings> {
  const { config, properties, nodeId } = node
  const split = splitClusterFinding(properties, () => true)
  return {
    role: config.role,
    nodeId,
    clusterId: config.get('milena.cluster.id'),
    voterIds: votersOf(properties).map((voter) => voter.nodeId),
    controllers: await readNamedControllers(node),
    isRehearsal: config.get('milena.remote.read.only'),
    zooKeeperError: split?.isError ? split.message : null,
    restoresInstance: config.get('milena.remote.instance') !== null && config.get('milena.remote.restore'),
  }
}
