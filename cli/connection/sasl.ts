// The SASL login of a client command: from the settings' credentials, or else from a Kafka client's configuration.

import { clientSasl, EndpointSettings, TOKEN_URL } from '../../broker/security/client-login/sasl.ts'
import { configuredClient } from '../../broker/security/sasl/configured-client.ts'
import type { SaslClient } from '../../client/connection/sasl-login.ts'
import { saslClientOf } from '../../client/connection/stored-login.ts'
import type { Host } from '../../host/host.ts'
import type { Address } from '../../host/network.ts'
import type { ClientFile } from './client-file.ts'
import { jaasOfEnvironment } from './jaas.ts'
import type { Settings } from './settings.ts'

const ADVICE = {
  password: 'set MILENA_USER and MILENA_PASSWORD, or use a profile',
  token: `set MILENA_OAUTH_TOKEN, use a profile, or set ${TOKEN_URL} in the file of --command-config`,
}

/** Rejects with LoginError or UsageError. */
export async function saslClient(
  host: Host,
  bootstrap: readonly Address[],
  { mechanism, user, password, 'oauth-token': token }: Settings,
  file: ClientFile,
): Promise<SaslClient> {
  const jaas = () => jaasOfEnvironment(file.environment)
  const sasl = clientSasl(file, { mechanism, user, password, token, jaas, advice: ADVICE })
  // Unlike a stored login, a command can read a token or an assertion from a file for each login.
  return sasl instanceof EndpointSettings ? configuredClient(host, sasl) : saslClientOf(host, bootstrap, sasl, 'all')
}
