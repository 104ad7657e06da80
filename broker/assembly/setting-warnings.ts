// Warns of valid settings that do not take effect. None of them stops the start or makes the node unready.

import type { BrokerConfigName } from '../config/broker-configs.ts'
import { outrankedSettings, overriddenSettings } from '../config/overridden-settings.ts'
import { ignoredListenerSettings } from '../network/ignored-listeners.ts'
import { httpsListeners } from '../security/tls/open-tls.ts'
import type { NodeSetup } from './setup.ts'

/** Properties that look as if they turned a feature on, but only configure it. */
interface Feature {
  readonly names: readonly BrokerConfigName[]
  readonly isOn: (node: NodeSetup) => boolean
  readonly reason: string
}

const FEATURES: readonly Feature[] = [
  {
    names: ['super.users', 'allow.everyone.if.no.acl.found'],
    isOn: ({ config }) => Boolean(config.get('authorizer.class.name')),
    reason: 'authorizer.class.name is not set, so ACLs restrict nobody (see docs/guides/security.md)',
  },
  {
    names: ['ssl.keystore.location', 'ssl.keystore.key', 'ssl.client.auth'],
    isOn: ({ tls, config }) => tls !== null || httpsListeners(config).length > 0,
    reason: 'no listener uses TLS (see docs/guides/security.md)',
  },
  {
    names: ['sasl.enabled.mechanisms', 'milena.sasl.jaas.file'],
    isOn: ({ sasl }) => sasl !== null,
    reason: 'no listener uses SASL (see docs/guides/security.md)',
  },
  {
    names: ['milena.remote.url'],
    isOn: ({ config }) => config.get('remote.log.storage.system.enable'),
    reason: 'neither milena.backup.enable nor remote.log.storage.system.enable is true (see docs/guides/backups.md)',
  },
]

/** These come before any wait for other nodes, which they may explain. */
export function warnOfIgnoredListeners({ config, hostOf, listeners }: NodeSetup): void {
  if (config.role.isFurtherCore) return
  for (const line of ignoredListenerSettings(config, listeners)) hostOf('network').logger.warn(line)
}

/** Dynamic values count only once the node has loaded the metadata. */
export function warnOfIneffectiveSettings(node: NodeSetup): void {
  const { properties, config, host } = node
  // A further core has its node's properties, and the first core has warned of them.
  if (config.role.isFurtherCore) return
  for (const { names, isOn, reason } of FEATURES) {
    const given = names.filter((name) => properties[name]?.trim())
    if (given.length > 0 && !isOn(node)) host.logger.warn(`Without effect, because ${reason}: ${given.join(', ')}`)
  }
  for (const line of [...outrankedSettings(properties), ...overriddenSettings(properties, config)]) {
    host.logger.warn(line)
  }
}
