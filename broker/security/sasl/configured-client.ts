// From Kafka's sasl.* properties to a SASL client: a node's login at other nodes, or that of the command.

import { AccessTokens } from '../../../client/connection/sasl/access-tokens.ts'
import { plainClient, scramClient } from '../../../client/connection/sasl/client.ts'
import { SCRAM_HASHES } from '../../../client/connection/sasl/scram-keys.ts'
import type { SaslClient } from '../../../client/connection/sasl-login.ts'
import type { Host } from '../../../host/host.ts'
import { configuredEndpoint } from './configured-endpoint.ts'
import type { SaslSettings } from './settings.ts'
import { type TokenHost, tokenRequest } from './token-request.ts'

const EXTENSION_OPTION = 'extension_'

/** The client that the settings and the JAAS entry of a mechanism describe. @throws {ListenerError} */
export function configuredClient(host: TokenHost & Pick<Host, 'offload'>, settings: SaslSettings): SaslClient {
  const entries = settings.jaasEntries(host)
  if (settings.mechanism === 'OAUTHBEARER') {
    const options = entries[0]?.options ?? new Map<string, string>()
    return configuredTokens(host, settings, options).saslClient(extensionsOf(options))
  }
  const options = entries.find((entry) => entry.options.has('username'))?.options
  const [user, password] = [options?.get('username'), options?.get('password')]
  if (!user || !password) {
    const key = settings.fullKeyOf('sasl.jaas.config')
    throw settings.error(`to log in to other nodes by ${settings.mechanism}, ${key} needs a username and a password`)
  }
  const hash = SCRAM_HASHES.find(({ name }) => name === settings.mechanism)
  if (hash === undefined) return plainClient({ user, password })
  return scramClient(host, hash, { user, password, isToken: options?.get('tokenauth')?.toLowerCase() === 'true' })
}

/** `options` are those of the JAAS entry. @throws {ListenerError} */
export function configuredTokens(host: TokenHost, settings: SaslSettings, options: ReadonlyMap<string, string>) {
  const endpoint = configuredEndpoint(host, settings, 'sasl.oauthbearer.token.endpoint.url', options)
  return new AccessTokens(host, endpoint, endpoint.isFile ? null : tokenRequest(host, settings, options), {
    refreshFactor: Math.min(1, Math.max(0.5, settings.get('sasl.login.refresh.window.factor'))),
    firstRetryMs: Math.max(1, settings.get('sasl.login.retry.backoff.ms')),
    retryForMs: settings.get('sasl.login.retry.backoff.max.ms'),
  })
}

/** The OAUTHBEARER extensions among the options of a JAAS entry, as `name=value`. */
export function extensionsOf(options: ReadonlyMap<string, string>): string[] {
  const extensions = [...options].filter(([name]) => name.startsWith(EXTENSION_OPTION))
  return extensions.map(([name, value]) => `${name.slice(EXTENSION_OPTION.length)}=${value}`)
}
