// The voters of `milena cluster`. Every node is a controller, so that any of them can be added to the voters. Their
// controller listeners are on loopback ports that are chosen anew at each start.

import { controllerListenerOf, controllerLogin } from '../broker/assembly/controller-login.ts'
import { SERVERS } from '../broker/config/controllers.ts'
import { JOINS_VOTERS } from '../broker/config/node-role.ts'
import type { Properties } from '../broker/config/properties.ts'
import { realRandom } from '../host/real/random.ts'
import { freePorts } from './cluster-nodes.ts'

/** Two voters would stop when either one fails, so a smaller cluster begins with one. */
const USUAL_COUNT = 3

/** The voters of a new quorum. Nodes that have data come first, because empty ones would begin another cluster. */
export function firstVoterIds(nodeCount: number, idsWithData: readonly number[]): number[] {
  const ids = new Set([...idsWithData, ...Array.from({ length: nodeCount }, (_, index) => index + 1)])
  return [...ids].slice(0, nodeCount < USUAL_COUNT ? 1 : USUAL_COUNT)
}

/**
 * Completes the address properties of each node. `firstIds` is null if the quorum exists: the nodes then ask all
 * others, because any of them may have become a voter.
 */
export async function withVoters(
  properties: Properties,
  addresses: readonly Properties[],
  firstIds: readonly number[] | null,
): Promise<Properties[]> {
  const controllers = (await freePorts(addresses.length)).map((port) => `127.0.0.1:${port}`)
  const servers = controllers.filter((_, index) => firstIds?.includes(index + 1) ?? true)
  const common = {
    'process.roles': 'broker,controller',
    [SERVERS]: servers.join(),
    // A node that names only itself would otherwise be a single node, to which no voter can be added.
    ...(servers.length === 1 && { [JOINS_VOTERS]: 'true' }),
    ...controllerLogin(properties, realRandom),
  }
  const name = controllerListenerOf(properties)
  return addresses.map((own, index) => ({
    ...own,
    ...common,
    listeners: `${own['listeners']},${name}://${controllers[index]}`,
  }))
}

export function describeVoters(ids: readonly number[]): string {
  const [first, last] = [ids[0]!, ids.at(-1)!]
  if (ids.length === 1) return `node ${first} is the only voter; nothing fails over while it is down`
  const isRange = ids.length > 2 && last - first === ids.length - 1
  return `nodes ${isRange ? `${first} to ${last}` : `${ids.slice(0, -1).join(', ')} and ${last}`} are the voters`
}
