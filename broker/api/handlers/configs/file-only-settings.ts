// The security settings that only a node's own properties can give, because a client that changed them would get the
// node's secrets or a login at the controller. Values that are stored already still apply.

import type { BrokerConfig } from '../../../config/broker-config.ts'
import { baseOfListener } from '../../../config/listener-configs.ts'
import { parsePairs } from '../../../network/listeners.ts'
import type { ControlServices } from '../../services.ts'

type Values = ReadonlyMap<string, string>

/** A node sends these files and its client secret to the token endpoint. Kafka has allow-lists for all of them. */
const FILE_OR_URL = /(^|\.)sasl\.oauthbearer\..*\.(url|file)$/
const OF_SASL = /(^|\.)(sasl|reauth)\./
const OF_CERTIFICATES = /^ssl\.(client\.auth|truststore\..+)$/
/** Without a listener's prefix, each decides on the logins at all listeners whose protocol has this part. */
const COMMON_LOGINS = new Map([
  ['sasl.enabled.mechanisms', 'SASL'],
  ['sasl.jaas.config', 'SASL'],
  ['ssl.client.auth', 'SSL'],
])

/** Why a resource's dynamic values cannot change like this; null if they can. */
export function fileOnlyProblem(services: ControlServices, before: Values, after: Values): string | null {
  const { config, authorizer } = services
  for (const [key, value] of after) {
    if (value === before.get(key) || value === config.staticValues.get(key)) continue
    const refusal = `${key} can be set only in the node's properties`
    if (FILE_OR_URL.test(key)) return `${refusal}, because it names a file or a URL.`
    // Whoever gets in at the controller can register as a broker, and is then served the catalog.
    if (!authorizer.isEnabled && (isOfControllerListener(config, key) || appliesToController(services, key))) {
      return `Without an authorizer, ${refusal}, because it decides on the logins at the controller.`
    }
  }
  return null
}

function isOfControllerListener(config: BrokerConfig, key: string): boolean {
  const base = baseOfListener(key) ?? ''
  const names = config.get('controller.listener.names') ?? []
  const isNamed = names.some((name) => key === `listener.name.${name.toLowerCase()}.${base}`)
  return isNamed && (OF_SASL.test(base) || OF_CERTIFICATES.test(base))
}

function appliesToController({ config, controllerListeners }: ControlServices, key: string): boolean {
  const part = COMMON_LOGINS.get(key)
  const protocols = parsePairs(config.staticValues.get('listener.security.protocol.map')?.toUpperCase() ?? '')
  return part !== undefined && controllerListeners.some(({ name }) => (protocols.get(name) ?? name).includes(part))
}
