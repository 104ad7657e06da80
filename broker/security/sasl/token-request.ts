// The request for an access token: the client credentials grant (RFC 6749, 4.4) with a secret or with an assertion, or
// the jwt-bearer grant (RFC 7523). Source: ClientCredentialsRequestFormatterFactory, JwtBearerJwtRetriever.

import { type ClientCredentials, clientCredentialsForm } from '../../../client/connection/sasl/access-tokens.ts'
import type { Form } from '../../../client/connection/sasl/endpoint.ts'
import type { Host } from '../../../host/host.ts'
import type { ProviderHost } from './configured-endpoint.ts'
import { JWT_BEARER_RETRIEVER, type SaslSettings } from './settings.ts'

const ASSERTION = 'sasl.oauthbearer.assertion'
const CREDENTIALS = 'sasl.oauthbearer.client.credentials.client'

export type TokenHost = ProviderHost & Pick<Host, 'random' | 'timers'>

/** `options` are those of the JAAS entry. The result rejects with EndpointError. @throws {ListenerError} */
export function tokenRequest(
  host: TokenHost,
  settings: SaslSettings,
  options: ReadonlyMap<string, string>,
): () => Promise<Form> {
  const credentials = clientCredentialsOf(settings, options)
  if (credentials !== null) return async () => clientCredentialsForm(credentials)
  const { id, scope, isJwtBearer, hasAssertionFile } = grantOf(settings, options)
  if (!hasAssertionFile && !settings.get(`${ASSERTION}.private.key.file`)) {
    throw settings.error(`an assertion needs ${ASSERTION}.private.key.file, or ${ASSERTION}.file`)
  }
  return async () => {
    const assertion = await (await import('./assertions.ts')).assertionOf(host, settings)
    const grant: Record<string, string> = isJwtBearer
      ? { grant_type: 'urn:ietf:params:oauth:grant-type:jwt-bearer', assertion }
      : {
          grant_type: 'client_credentials',
          client_assertion_type: 'urn:ietf:params:oauth:client-assertion-type:jwt-bearer',
          client_assertion: assertion,
          ...(id && { client_id: id }),
        }
    return { fields: new URLSearchParams({ ...grant, ...(scope && { scope }) }) }
  }
}

/** null if an assertion takes the place of the secret. @throws {ListenerError} */
export function clientCredentialsOf(
  settings: SaslSettings,
  options: ReadonlyMap<string, string>,
): ClientCredentials | null {
  const { id, secret, scope, isJwtBearer, hasAssertionFile } = grantOf(settings, options)
  if (isJwtBearer || hasAssertionFile || settings.get(`${ASSERTION}.claim.iss`)) return null
  if (!id || !secret) throw settings.error(`OAUTHBEARER needs ${CREDENTIALS}.id and .secret, or an assertion`)
  return {
    clientId: id,
    clientSecret: secret,
    ...(scope && { scope }),
    encodesCredentials: settings.encodesCredentials,
  }
}

const grantOf = (settings: SaslSettings, options: ReadonlyMap<string, string>) => ({
  id: settings.get(`${CREDENTIALS}.id`) || options.get('clientId')?.trim(),
  secret: settings.get(`${CREDENTIALS}.secret`) || options.get('clientSecret')?.trim(),
  scope: settings.get('sasl.oauthbearer.scope') || options.get('scope')?.trim(),
  isJwtBearer: settings.get('sasl.oauthbearer.jwt.retriever.class') === JWT_BEARER_RETRIEVER,
  hasAssertionFile: Boolean(settings.get(`${ASSERTION}.file`)),
})
