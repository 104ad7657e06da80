// The login at the controllers' listener, for a cluster whose nodes one program starts on one machine. Whoever gets in
// there can register as a broker, and then read the catalog's secrets.

import type { Random } from '../../host/host.ts'
import { randomUuid } from '../../host/random/random-uuid.ts'
import type { Properties } from '../config/properties.ts'
import { parsePairs } from '../network/listeners.ts'

const PROTOCOL_MAP = 'listener.security.protocol.map'
const DEFAULT_MAP = 'PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL'
const PLAIN_MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule'

export const controllerListenerOf = (properties: Properties): string =>
  (properties['controller.listener.names'] ?? 'CONTROLLER').split(',')[0]!.trim().toUpperCase()

/** The property that has the password. */
export const loginPropertyOf = (properties: Properties): string =>
  `listener.name.${controllerListenerOf(properties).toLowerCase()}.plain.sasl.jaas.config`

const protocolsOf = (properties: Properties) =>
  new Map(parsePairs((properties[PROTOCOL_MAP] ?? DEFAULT_MAP).toUpperCase()))

/** For every node. It logs in as a super user, because it needs ClusterAction before any ACL is read. */
export function controllerLogin(properties: Properties, random: Random): Properties {
  const name = controllerListenerOf(properties)
  const protocols = protocolsOf(properties).set(name, 'SASL_PLAINTEXT')
  const hasAuthorizer = Boolean(properties['authorizer.class.name']?.trim())
  // The name is random too, because a client's user with the same name would be a super user.
  const [user, password] = [`node-${randomUuid(random)}`, randomUuid(random)]
  const options = `username="${user}" password="${password}" "user_${user}"="${password}"`
  return {
    [PROTOCOL_MAP]: Array.from(protocols, (pair) => pair.join(':')).join(),
    'sasl.mechanism.controller.protocol': 'PLAIN',
    [`listener.name.${name.toLowerCase()}.sasl.enabled.mechanisms`]: 'PLAIN',
    [loginPropertyOf(properties)]: `${PLAIN_MODULE} required ${options};`,
    ...(hasAuthorizer && { 'super.users': [properties['super.users'], `User:${user}`].filter(Boolean).join(';') }),
  }
}

/** As `controllerLogin`, but empty if the user has secured that listener. */
export function defaultControllerLogin(properties: Properties, random: Random): Properties {
  const protocol = protocolsOf(properties).get(controllerListenerOf(properties)) ?? 'PLAINTEXT'
  return protocol === 'PLAINTEXT' ? controllerLogin(properties, random) : {}
}
