// From Kafka's sasl.* properties to a SASL client: a node's login at other nodes, or that of the command.

import { oauthBearerClient, plainClient, scramClient } from '../../../client/connection/sasl/client.ts'
import { SCRAM_HASHES } from '../../../client/connection/sasl/scram-keys.ts'
import { type SaslClient, SaslClientError } from '../../../client/connection/sasl-login.ts'
import type { Host } from '../../../host/host.ts'
import { AccessTokens } from './access-tokens.ts'
import { EndpointError } from './endpoint.ts'
import type { SaslSettings } from './settings.ts'
import type { TokenHost } from './token-request.ts'

const EXTENSION_OPTION = 'extension_'

/** The client that the settings and the JAAS entry of a mechanism describe. @throws {ListenerError} */
export function configuredClient(host: TokenHost & Pick<Host, 'offload'>, settings: SaslSettings): SaslClient {
  const entries = settings.jaasEntries(host)
  if (settings.mechanism === 'OAUTHBEARER') {
    const options = entries[0]?.options ?? new Map<string, string>()
    const tokens = new AccessTokens(host, settings, options)
    const extensions = [...options].filter(([name]) => name.startsWith(EXTENSION_OPTION))
    const pairs = extensions.map(([name, value]) => `${name.slice(EXTENSION_OPTION.length)}=${value}`)
    const accessToken = () =>
      tokens.get().catch((error: unknown) => {
        throw error instanceof EndpointError ? new SaslClientError(error.message) : error
      })
    return oauthBearerClient(accessToken, pairs)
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
