// The voters of `milena cluster`. Their quorum is static, so they are always the first three nodes, whatever --nodes
// says later. Their controller listeners are on loopback ports that are chosen anew at each start.

import { controllerLogin } from '../broker/assembly/controller-login.ts'
import type { Properties } from '../broker/config/properties.ts'
import { realRandom } from '../host/real/random.ts'
import { freePorts } from './cluster-nodes.ts'

/** Fewer voters would not survive the loss of one. */
export const VOTER_COUNT = 3

/** Why this cluster cannot have voters; null if it can. */
export function obstacleToVoters(properties: Properties, nodeCount: number): string | null {
  if (process.platform === 'win32') return 'voters need Unix sockets, which Windows lacks'
  if (nodeCount < VOTER_COUNT) return `voters need at least ${VOTER_COUNT} nodes`
  const hasListener = 'controller.listener.names' in properties || /\bCONTROLLER:/i.test(properties['listeners'] ?? '')
  return hasListener ? 'the settings name a controller listener, which this command adds for voters itself' : null
}

/** Completes the address properties of each node. */
export async function withVoters(properties: Properties, addresses: readonly Properties[]): Promise<Properties[]> {
  const ports = await freePorts(VOTER_COUNT)
  const common = {
    'controller.quorum.voters': ports.map((port, index) => `${index + 1}@127.0.0.1:${port}`).join(),
    ...controllerLogin(properties, realRandom),
  }
  return addresses.map((own, index) =>
    index < VOTER_COUNT
      ? { ...own, ...common, listeners: `${own['listeners']},CONTROLLER://127.0.0.1:${ports[index]}` }
      : { ...own, ...common, 'process.roles': 'broker' },
  )
}
