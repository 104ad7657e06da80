// A real OpenID Connect provider (the package oidc-provider) on 127.0.0.1. Its login page asks only for an account.

import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import Provider from 'oidc-provider'

export const CLIENT_SECRET = 'secret of the console: 100%'
const CLIENT_ID = 'milena-console'
/** A simulated node's clock is not the machine's, and must not see the tokens as expired. */
const TOKEN_SECONDS = 50 * 365 * 86_400

const PAGE = `<!doctype html><html lang="en"><title>Provider</title><link rel="icon" href="data:,">
<form><label>Account <input name="account"></label><button>Sign in</button></form>`

/**
 * `authMethod` is the only way in which a client can authenticate at the provider. Each of `applications` gets access
 * tokens for Kafka with the secret `NAME-secret`; they have the claims of its account, and last for its `seconds`.
 */
export async function startOpenIdProvider(
  consoleUrl: string,
  authMethod = 'client_secret_basic',
  applications: readonly string[] = [],
) {
  /** The claims of each account, by its id. An unknown id cancels the login. */
  const accounts = new Map<string, object>()
  const { privateKey } = await generateKeyPair('ES256', { extractable: true })
  const server = createServer().unref()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const provider = new Provider(issuer, {
    clients: [
      {
        client_id: CLIENT_ID,
        ...(authMethod !== 'none' && { client_secret: CLIENT_SECRET }),
        token_endpoint_auth_method: authMethod,
        redirect_uris: [`${consoleUrl}/`],
        id_token_signed_response_alg: 'ES256',
      },
      ...applications.map((name) => ({
        client_id: name,
        client_secret: `${name}-secret`,
        grant_types: ['client_credentials'],
        response_types: [],
        id_token_signed_response_alg: 'ES256',
      })),
    ],
    clientAuthMethods: [authMethod],
    jwks: { keys: [await exportJWK(privateKey)] },
    cookies: { keys: ['key of the cookies'] },
    pkce: { required: () => true },
    claims: { profile: ['preferred_username', 'groups'], email: ['email', 'email_verified'] },
    conformIdTokenClaims: false,
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: {
        defaultResource: (_context, { clientId }) => (clientId === CLIENT_ID ? undefined : 'urn:kafka'),
        getResourceServerInfo: () => ({
          scope: '',
          audience: 'kafka',
          accessTokenFormat: 'jwt',
          jwt: { sign: { alg: 'ES256' } },
        }),
      },
    },
    extraTokenClaims: (_context, { clientId }) => accounts.get(clientId),
    ttl: {
      ClientCredentials: (_context, { clientId }) => accounts.get(clientId)?.seconds ?? 600,
      IdToken: TOKEN_SECONDS,
      AuthorizationCode: 600,
      AccessToken: 600,
      Grant: 600,
      Interaction: 600,
      Session: 600,
    },
    findAccount: (_context, id) => ({ accountId: id, claims: () => ({ sub: id, ...accounts.get(id) }) }),
  })

  async function interact(request: IncomingMessage, response: ServerResponse) {
    const accountId = new URL(request.url!, issuer).searchParams.get('account')
    if (accountId === null) return response.writeHead(200, { 'Content-Type': 'text/html' }).end(PAGE)
    if (!accounts.has(accountId)) return provider.interactionFinished(request, response, { error: 'access_denied' })
    const grant = new provider.Grant({ accountId, clientId: CLIENT_ID })
    grant.addOIDCScope('openid profile email')
    const result = { login: { accountId }, consent: { grantId: await grant.save() } }
    return provider.interactionFinished(request, response, result)
  }
  const serve = provider.callback()
  server.on('request', (request, response) => {
    // Otherwise a request could meet a connection that the server is just closing.
    response.setHeader('Connection', 'close')
    void (request.url!.startsWith('/interaction/') ? interact : serve)(request, response)
  })

  return {
    issuer,
    accounts,
    /** What a node needs besides a listener with SASL, and milena.service.oidc.roles. */
    properties: {
      'sasl.enabled.mechanisms': 'OAUTHBEARER',
      'sasl.oauthbearer.jwks.endpoint.url': `${issuer}/jwks`,
      'sasl.oauthbearer.expected.issuer': issuer,
      'sasl.oauthbearer.expected.audience': 'kafka',
      'sasl.oauthbearer.sub.claim.name': 'preferred_username',
      'milena.service.url': consoleUrl,
      'milena.service.oidc.client.id': CLIENT_ID,
      'milena.service.oidc.client.secret': CLIENT_SECRET,
    },

    async accessToken(application: string): Promise<string> {
      const headers = { authorization: `Basic ${btoa(`${application}:${application}-secret`)}` }
      const body = new URLSearchParams({ grant_type: 'client_credentials' })
      const response = await fetch(`${issuer}/token`, { method: 'POST', headers, body })
      if (!response.ok) throw new Error(`no token for ${application}: ${await response.text()}`)
      return (await response.json()).access_token
    },

    sign: (claims: object, key = privateKey) =>
      new SignJWT({ ...claims }).setProtectedHeader({ alg: 'ES256' }).sign(key),

    /** Does what a new browser does, and resolves to the query with which the provider sends it back. */
    async authorize(authorizationUrl: string, accountId: string): Promise<string> {
      const cookies: string[] = []
      let url = new URL(authorizationUrl)
      for (let count = 0; count < 5 && url.origin === issuer; count++) {
        if (url.pathname.startsWith('/interaction/')) url.searchParams.set('account', accountId)
        const response = await fetch(url, { redirect: 'manual', headers: { cookie: cookies.join('; ') } })
        const text = await response.text()
        if (!response.headers.has('location')) throw new Error(`${url.pathname}: ${response.status} ${text}`)
        cookies.push(...response.headers.getSetCookie().map((cookie) => cookie.split(';')[0]!))
        url = new URL(response.headers.get('location')!, url)
      }
      return url.search
    },

    close(): void {
      server.close()
      server.closeAllConnections()
    },
  }
}
