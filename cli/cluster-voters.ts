// The voters of `milena cluster`. Their quorum is static, so they are always the first three nodes, whatever --nodes
// says later. Their controller listeners are on loopback ports that are chosen anew at each start.

import { randomUUID } from 'node:crypto'
import type { Properties } from '../broker/config/properties.ts'
import { parsePairs } from '../broker/network/listeners.ts'
import { freePorts } from './cluster-nodes.ts'

/** Fewer voters would not survive the loss of one. */
export const VOTER_COUNT = 3
export const VOTERS_LOGIN = 'listener.name.controller.plain.sasl.jaas.config'
const PROTOCOL_MAP = 'listener.security.protocol.map'
const DEFAULT_MAP = 'PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL'
const PLAIN_MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule'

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
    ...listenerSecurity(properties),
  }
  return addresses.map((own, index) =>
    index < VOTER_COUNT
      ? { ...own, ...common, listeners: `${own['listeners']},CONTROLLER://127.0.0.1:${ports[index]}` }
      : { ...own, ...common, 'process.roles': 'broker' },
  )
}

/** In a secured cluster the nodes log in, as a super user, because they need ClusterAction before any ACL is read. */
function listenerSecurity(properties: Properties): Properties {
  const map = (protocol: string) => {
    const pairs = new Map(parsePairs((properties[PROTOCOL_MAP] ?? DEFAULT_MAP).toUpperCase()))
    return { [PROTOCOL_MAP]: Array.from(pairs.set('CONTROLLER', protocol), (pair) => pair.join(':')).join() }
  }
  const hasAuthorizer = Boolean(properties['authorizer.class.name']?.trim())
  const isSecured = hasAuthorizer || /SSL|SASL/i.test([properties['listeners'], properties[PROTOCOL_MAP]].join())
  if (!isSecured) return PROTOCOL_MAP in properties ? map('PLAINTEXT') : {}
  // The name is random too, because a client's user with the same name would be a super user.
  const [user, password] = [`node-${randomUUID()}`, randomUUID()]
  return {
    ...map('SASL_PLAINTEXT'),
    'sasl.mechanism.controller.protocol': 'PLAIN',
    'listener.name.controller.sasl.enabled.mechanisms': 'PLAIN',
    [VOTERS_LOGIN]: `${PLAIN_MODULE} required username="${user}" password="${password}" "user_${user}"="${password}";`,
    ...(hasAuthorizer && { 'super.users': [properties['super.users'], `User:${user}`].filter(Boolean).join(';') }),
  }
}
