// The request for an access token: the client credentials grant (RFC 6749, 4.4) with a secret or with an assertion, or
// the jwt-bearer grant (RFC 7523). Source: ClientCredentialsRequestFormatterFactory, JwtBearerJwtRetriever.

import type { Host } from '../../../host/host.ts'
import type { EndpointHost, Form } from './endpoint.ts'
import { JWT_BEARER_RETRIEVER, type SaslSettings } from './settings.ts'

const ASSERTION = 'sasl.oauthbearer.assertion'
const CREDENTIALS = 'sasl.oauthbearer.client.credentials.client'

export type TokenHost = EndpointHost & Pick<Host, 'random' | 'timers'>

const formEncoded = (text: string): string => new URLSearchParams({ '': text }).toString().slice(1)

/** `options` are those of the JAAS entry. The result rejects with EndpointError. @throws {ListenerError} */
export function tokenRequest(
  host: TokenHost,
  settings: SaslSettings,
  options: ReadonlyMap<string, string>,
): () => Promise<Form> {
  const id = settings.get(`${CREDENTIALS}.id`) || options.get('clientId')?.trim()
  const secret = settings.get(`${CREDENTIALS}.secret`) || options.get('clientSecret')?.trim()
  const scope = settings.get('sasl.oauthbearer.scope') || options.get('scope')?.trim()
  const isJwtBearer = settings.get('sasl.oauthbearer.jwt.retriever.class') === JWT_BEARER_RETRIEVER
  const hasAssertionFile = Boolean(settings.get(`${ASSERTION}.file`))
  if (!isJwtBearer && !hasAssertionFile && !settings.get(`${ASSERTION}.claim.iss`)) {
    if (!id || !secret) throw settings.error(`OAUTHBEARER needs ${CREDENTIALS}.id and .secret, or an assertion`)
    const encode = settings.encodesCredentials ? formEncoded : String
    // Kafka puts a scope that it does not encode into the form as it is, so users write it encoded, as in a%20b.
    const fields = new URLSearchParams(`grant_type=client_credentials${scope ? `&scope=${encode(scope)}` : ''}`)
    const authorization = `Basic ${Buffer.from(`${encode(id)}:${encode(secret)}`).toString('base64')}`
    return async () => ({ authorization, fields })
  }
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
