// The part of TLS that every node runs at its start. The rest is loaded only if a listener uses TLS.

import type { Host } from '../../../host/host.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { correctedName } from '../../config/nearest-name.ts'
import type { ListenerSetup } from '../../network/listener-setup.ts'
import { SECURITY_PROTOCOLS } from '../../network/security-protocol.ts'
import type { NodeTls } from './node-tls.ts'
import { listenerPrefix, refusePlugIn, TlsConfigError, underPrefix } from './settings.ts'

const PRINCIPAL_BUILDER = 'org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder'
const SSL_OF_LISTENER = /^listener\.name\.[^.]+\.ssl\./
/** Without its own value of one of these, a listener admits more clients. */
const RESTRICTIONS = ['ssl.client.auth', 'ssl.truststore.location', 'ssl.truststore.certificates']

/** null if no listener uses TLS. Rejects with TlsConfigError. */
export async function openTls(host: Host, config: BrokerConfig, setup: ListenerSetup): Promise<NodeTls | null> {
  refusePrincipalBuilders(config, setup)
  const names = [...setup.protocols].flatMap(([name, protocol]) => (SECURITY_PROTOCOLS[protocol].usesTls ? name : []))
  const ofControllers = setup.controllers.map(({ listen }) => listen.name)
  const ofNodes = setup.clients.length > 0 ? [setup.interBroker, ...ofControllers] : ofControllers
  const withoutTls = ofNodes.find((name) => !names.includes(name))
  if (withoutTls !== undefined && config.get('milena.node.certificate.host') !== null) {
    throw new TlsConfigError(`milena.node.certificate.host needs TLS on the listener ${withoutTls}`)
  }
  const prefixes = [...names, ...httpsListeners(config)].map(listenerPrefix)
  for (const prefix of prefixes) refuseMisspeltRestrictions(config.staticValues, prefix)
  const unused = [...config.staticValues.keys()].filter(
    (key) => SSL_OF_LISTENER.test(key) && !prefixes.some((prefix) => key.startsWith(prefix)),
  )
  if (unused.length > 0) {
    host.logger.warn(`Without effect, because no TLS listener has this name in lower case: ${unused.join(', ')}`)
  }
  if (names.length === 0) return null
  const tls = new (await import('./node-tls.ts')).NodeTls(host, config, setup)
  for (const name of names) await tls.load(name)
  return tls
}

/** Kafka ignores such a key, which leaves the listener open. */
function refuseMisspeltRestrictions(values: ReadonlyMap<string, string>, prefix: string): void {
  const dotted = (text: string) => text.toLowerCase().replace(/[_-]/g, '.')
  for (const key of values.keys()) {
    const intended = dotted(key).startsWith(dotted(prefix)) && correctedName(key.slice(prefix.length), RESTRICTIONS)
    if (intended && !values.has(prefix + intended)) {
      throw new TlsConfigError(`${key} would have no effect: did you mean ${prefix}${intended}?`)
    }
  }
}

/** Which of the REST API and the schema registry use TLS, by their listener names. */
export function httpsListeners(config: BrokerConfig): string[] {
  return (['service', 'registry'] as const)
    .filter((name) => config.get(`milena.${name}.listeners`)?.some((url) => url.startsWith('https:')))
    .map((name) => name.toUpperCase())
}

/** Without authentication and authorization no principal matters, and the property is ignored. */
function refusePrincipalBuilders(config: BrokerConfig, { protocols }: ListenerSetup): void {
  const isOpen = !config.text('authorizer.class.name') && [...protocols.values()].every((one) => one === 'PLAINTEXT')
  if (isOpen) return
  for (const name of protocols.keys()) {
    const settings = underPrefix((key) => config.staticValues.get(key), listenerPrefix(name), '')
    refusePlugIn(settings, 'principal.builder.class', [PRINCIPAL_BUILDER])
  }
}
