// The SASL login of a client command: from the settings' credentials, or else from a Kafka client's sasl.* properties.

import { ListenerError } from '../../broker/network/listeners.ts'
import type { SaslClient } from '../../broker/peers/sasl-login.ts'
import { configuredClient, oauthBearerClient, plainClient, scramClient } from '../../broker/security/sasl/client.ts'
import { SaslSettings } from '../../broker/security/sasl/settings.ts'
import { SCRAM_HASHES } from '../../broker/security/scram-keys.ts'
import type { Host } from '../../host/host.ts'
import { UsageError } from '../arguments.ts'
import { checkSetting, type Settings } from './settings.ts'

/** Throws UsageError. */
export function saslClient(host: Host, settings: Settings, properties: ReadonlyMap<string, string>): SaslClient {
  const { user, password, 'oauth-token': token, 'command-config': file } = settings
  const named = settings.mechanism ?? properties.get('sasl.mechanism') ?? 'GSSAPI'
  const mechanism = checkSetting('mechanism', named, `${file}: sasl.mechanism`)
  const isOauth = mechanism === 'OAUTHBEARER'
  if (isOauth && token !== undefined) return oauthBearerClient(async () => token)
  if (!isOauth && user !== undefined && password !== undefined) {
    const hash = SCRAM_HASHES.find(({ name }) => name === mechanism)
    return hash === undefined ? plainClient({ user, password }) : scramClient(host, hash, { user, password })
  }
  if (!properties.has(isOauth ? 'sasl.oauthbearer.token.endpoint.url' : 'sasl.jaas.config')) {
    const needed = isOauth
      ? 'a token: set MILENA_OAUTH_TOKEN'
      : 'a user and a password: set MILENA_USER and MILENA_PASSWORD'
    throw new UsageError(`a login by ${mechanism} needs ${needed}, or use a profile`)
  }
  try {
    return configuredClient(host, new ClientSaslSettings(properties, 'client', mechanism))
  } catch (error) {
    throw error instanceof ListenerError ? new UsageError(`${file}: ${error.message}`) : error
  }
}

/** A client's properties have no listener, so messages name none. */
class ClientSaslSettings extends SaslSettings {
  override fullKeyOf(name: string): string {
    return name
  }

  override error(problem: string): ListenerError {
    return new ListenerError(problem.replace(' to other nodes', ''))
  }
}
