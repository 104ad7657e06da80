// The SASL login of a client command: from the settings' credentials, or else from a Kafka client's configuration.

import { ListenerError } from '../../broker/network/listeners.ts'
import { configuredClient } from '../../broker/security/sasl/configured-client.ts'
import type { JaasEntry } from '../../broker/security/sasl/jaas.ts'
import { SaslSettings } from '../../broker/security/sasl/settings.ts'
import { oauthBearerClient, plainClient, scramClient, type UserPassword } from '../../client/connection/sasl/client.ts'
import { SCRAM_HASHES } from '../../client/connection/sasl/scram-keys.ts'
import type { SaslClient } from '../../client/connection/sasl-login.ts'
import type { Host } from '../../host/host.ts'
import { UsageError } from '../arguments.ts'
import type { ClientFile } from './client-file.ts'
import { clientJaas } from './jaas.ts'
import { checkSetting, MECHANISMS, type Settings } from './settings.ts'

const TOKEN_URL = 'sasl.oauthbearer.token.endpoint.url'

/** Throws UsageError. */
export function saslClient(host: Host, settings: Settings, file: ClientFile): SaslClient {
  const mechanism = settings.mechanism ?? mechanismOf(file)
  if (mechanism === 'OAUTHBEARER') return oauthClient(host, settings, file)
  const credentials = credentialsOf(mechanism, settings, file)
  const hash = SCRAM_HASHES.find(({ name }) => name === mechanism)
  return hash === undefined ? plainClient(credentials) : scramClient(host, hash, credentials)
}

function mechanismOf(file: ClientFile): string {
  const named = file.get('sasl.mechanism')
  const source = `${file.path}: ${file.keyOf('sasl.mechanism')}`
  const choices = MECHANISMS.join(', ')
  if (!named)
    throw new UsageError(`${file.path} asks for SASL, but names no mechanism; set sasl.mechanism to one of ${choices}`)
  if (/^gssapi$/i.test(named)) throw new UsageError(`${source}: Kerberos is not supported; write one of ${choices}`)
  return checkSetting('mechanism', named, source)
}

/** Half a pair in the settings only completes the file's, because MILENA_PASSWORD alone may be for the REST API. */
function credentialsOf(mechanism: string, settings: Settings, file: ClientFile): UserPassword {
  if (settings.user !== undefined && settings.password !== undefined) {
    return { user: settings.user, password: settings.password }
  }
  const jaas = clientJaas(file)
  const { options } = jaas?.entries.find((entry) => entry.options.has('username')) ?? jaas?.entries[0] ?? {}
  const user = options?.get('username') || settings.user
  const password = options?.get('password') || settings.password
  if (user && password) return { user, password, isToken: options?.get('tokenauth')?.toLowerCase() === 'true' }
  const lack = jaas === null ? '' : `, but ${jaas.source} has no ${user ? 'password' : 'user name'}`
  const advice = 'set MILENA_USER and MILENA_PASSWORD, or use a profile'
  throw new UsageError(`a login by ${mechanism} needs a user and a password${lack}: ${advice}`)
}

function oauthClient(host: Host, { 'oauth-token': token }: Settings, file: ClientFile): SaslClient {
  if (token !== undefined) return oauthBearerClient(async () => token)
  if (!file.get(TOKEN_URL)) {
    const advice = `set MILENA_OAUTH_TOKEN, use a profile, or set ${TOKEN_URL} in the file of --command-config`
    throw new UsageError(`a login by OAUTHBEARER needs a token: ${advice}. Java's callback handlers cannot be run`)
  }
  try {
    return configuredClient(host, new ClientSaslSettings(file))
  } catch (error) {
    throw error instanceof ListenerError ? new UsageError(`${file.path}: ${error.message}`) : error
  }
}

/** A client's properties have no listener, so messages name none. */
class ClientSaslSettings extends SaslSettings {
  readonly #file: ClientFile

  constructor(file: ClientFile) {
    super(file.section('sasl.'), 'client', 'OAUTHBEARER')
    this.#file = file
  }

  override jaasEntries(): JaasEntry[] {
    return [...(clientJaas(this.#file)?.entries ?? [])]
  }

  override fullKeyOf(name: string): string {
    return name
  }

  override error(problem: string): ListenerError {
    return new ListenerError(problem)
  }
}
