// Finds the settings of listeners that are valid, but do not do what they seem to. Each finding is a line for the log.

import type { BrokerConfig } from '../config/broker-config.ts'
import { controllersOf, SERVERS, VOTERS } from '../config/controllers.ts'
import type { ListenerSetup } from './listener-setup.ts'
import { parseListeners } from './listeners.ts'
import { SECURITY_PROTOCOLS } from './security-protocol.ts'

const NAMES = 'controller.listener.names'
const MECHANISM = 'sasl.mechanism.controller.protocol'
/** The TLS settings of listeners are checked in security/tls/open-tls.ts. */
const SASL_OF_LISTENER = /^listener\.name\.([^.]+)\.(?:[^.]+\.)?sasl\./

export function* ignoredListenerSettings(config: BrokerConfig, setup: ListenerSetup): Iterable<string> {
  yield* unopenedListeners(config, setup)
  yield* unusedLogins(config, setup)
  yield* misdirectedVoters(config, setup)
}

const withoutEffect = (reason: string, names: readonly string[]): string[] =>
  names.length === 0 ? [] : [`Without effect, because ${reason}: ${names.join(', ')}`]

function* unopenedListeners(config: BrokerConfig, { clients, controllers }: ListenerSetup): Iterable<string> {
  const opened = [...clients, ...controllers].map(({ listen }) => listen.name)
  const unopened = (names: readonly string[]) => names.filter((name) => !opened.includes(name))
  const namesIn = (property: 'listeners' | 'advertised.listeners') =>
    parseListeners(property, config.get(property) ?? []).map(({ name }) => name)
  const listed = namesIn('listeners')
  yield* withoutEffect('a node that is only a controller opens no listener for clients', unopened(listed))
  // A node that is only a broker names the controllers' listeners without having them.
  if (controllers.length === 0) return
  const isUnlisted = (name: string) => !listed.includes(name)
  const named = (config.get(NAMES) ?? []).map((name) => name.toUpperCase())
  yield* withoutEffect(`listeners lacks these entries of ${NAMES}`, named.filter(isUnlisted))
  const advertised = namesIn('advertised.listeners')
  yield* withoutEffect('listeners lacks these entries of advertised.listeners', advertised.filter(isUnlisted))
}

function* unusedLogins({ staticValues }: BrokerConfig, { protocols, toControllers }: ListenerSetup): Iterable<string> {
  const withSasl = [...protocols].flatMap(([name, protocol]) => (SECURITY_PROTOCOLS[protocol].usesSasl ? name : []))
  const isUnused = (key: string) => {
    const [, listener] = SASL_OF_LISTENER.exec(key) ?? []
    return listener !== undefined && !withSasl.some((name) => name.toLowerCase() === listener)
  }
  yield* withoutEffect('no SASL listener has this name in lower case', [...staticValues.keys()].filter(isUnused))
  if (toControllers === null || withSasl.includes(toControllers) || !staticValues.has(MECHANISM)) return
  yield* withoutEffect(`this node reaches the controllers at ${toControllers}, which has no SASL`, [MECHANISM])
}

/** A voter connects to the others with the security of its first controller listener, whatever ports the list has. */
function* misdirectedVoters(config: BrokerConfig, { controllers }: ListenerSetup): Iterable<string> {
  const named = controllersOf(Object.fromEntries(config.staticValues))
  const own = named.find(({ nodeId }) => nodeId === config.nodeId)
  // Bootstrap servers have no ids, so any of their ports may be this node's.
  const ports = (own === undefined ? named.filter(({ nodeId }) => nodeId === undefined) : [own]).map(({ port }) => port)
  const matching = controllers.filter(({ listen, advertise }) =>
    [listen, advertise ?? listen].some(({ port }) => ports.includes(port)),
  )
  if (matching.length === 0 || matching[0] === controllers[0]) return
  const [listed, first] = [matching[0]!.listen.name, controllers[0]!.listen.name]
  const property = own === undefined ? SERVERS : VOTERS
  yield `${property} has this node's port for ${listed}, but nodes connect with ${first}, ` +
    `the first of ${NAMES}: list the ports of ${first}, or put ${listed} first`
}
