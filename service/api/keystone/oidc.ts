// The console's login through an OpenID Connect provider (docs/guides/security.md).

import * as Type from 'typebox'
import { invalid, unavailable } from '../../errors.ts'
import { jsonResponse } from '../../http/json-response.ts'
import { type Route, route } from '../../http/route.ts'
import type { ProviderLogins } from '../../identity/oidc/logins.ts'
import { DOMAIN, newId } from '../../identity/user-store.ts'
import { type IdentityContext, Text } from './common.ts'
import { MAX_LOGIN_SIZE, TokenView, tokenResponse } from './tokens.ts'

const PATH = '/v3/auth/oidc'

const Offer = Type.Object({
  enabled: Type.Boolean(),
  console_url: Type.Optional(Type.String({ description: 'Where the provider sends the browser back to' })),
})
export type Offer = Type.Static<typeof Offer>

const BegunLogin = Type.Object({
  authorization_url: Type.String(),
  ticket: Type.String({ description: 'A secret that the client keeps until the browser has returned' }),
})
export type BegunLogin = Type.Static<typeof BegunLogin>

export function oidcRoutes(context: IdentityContext): Route[] {
  const { identity, authenticator } = context
  const { config, host } = identity.services
  const isEnabled = config.get('milena.service.oidc.client.id') !== null
  // The provider sends the code to this address, so it never comes from a request's Host header.
  const consoleUrl = isEnabled ? config.get('milena.service.url')!.replace(/\/?$/, '/') : undefined
  let logins: ProviderLogins | undefined

  async function loadLogins(): Promise<ProviderLogins> {
    if (consoleUrl === undefined) throw invalid('Single sign-on is not configured.')
    const { provider } = identity
    if (provider === null) throw unavailable("Single sign-on has no identity provider; see the broker's log.")
    const { ProviderLogins } = await import('../../identity/oidc/logins.ts')
    logins ??= new ProviderLogins(identity, provider, consoleUrl)
    return logins
  }

  return [
    route({
      method: 'GET',
      paths: [PATH],
      summary: 'Tells whether users can log in through an OpenID Connect provider',
      access: 'public',
      responses: { 200: Offer },
      audit: null,
      handle: () => jsonResponse(200, { enabled: isEnabled, console_url: consoleUrl }),
    }),
    route({
      method: 'POST',
      paths: [`${PATH}/logins`],
      summary: 'Begins a login through the provider',
      access: 'public',
      pool: 'provider_logins',
      responses: { 200: BegunLogin },
      audit: null,
      handle: async () => {
        const { ticket, url } = await (await loadLogins()).begin()
        return jsonResponse(200, { authorization_url: url, ticket })
      },
    }),
    route({
      method: 'POST',
      paths: [`${PATH}/tokens`],
      summary: 'Finishes a login through the provider; the token is in the header X-Subject-Token',
      access: 'public',
      pool: 'provider_logins',
      body: Type.Object({
        ticket: Text,
        callback: Type.String({ description: 'The query with which the browser has returned' }),
      }),
      maxBodySize: MAX_LOGIN_SIZE,
      responses: { 201: TokenView },
      audit: null,
      isAuditedByHandler: true,
      handle: async ({ body, request }) => {
        const callback = new URLSearchParams(body.callback)
        const { user, expiresAtMs } = await (await loadLogins()).finish(request, body.ticket, callback)
        const claims = {
          id: newId(host.random),
          userId: user.key,
          epoch: user.value.tokenEpoch,
          scope: DOMAIN.id,
          method: 'openid',
          issuedAtMs: host.clock.now(),
          expiresAtMs,
        } as const
        const session = authenticator.sessionOf(claims)
        if (session === null) throw unavailable('The user was changed during the login; try again.')
        return tokenResponse(context, 201, claims, session, request)
      },
    }),
  ]
}
