// Chooses the identity provider for single sign-on among those that the listeners trust.

import type { IdentityProvider, ServicePort } from '../../../broker/api/service-port.ts'

/**
 * null without single sign-on. A problem is logged and does not stop the start, because the listeners' settings may be
 * dynamic ones, which only a running node can correct.
 */
export function chosenProvider(
  { config, host }: Pick<ServicePort, 'config' | 'host'>,
  byListener: ReadonlyMap<string, IdentityProvider>,
): IdentityProvider | null {
  if (config.get('milena.service.oidc.client.id') === null) return null
  const chosen = choose(byListener, config.get('milena.service.oidc.listener')?.toUpperCase())
  if (typeof chosen !== 'string') return chosen
  host.logger.error('single sign-on cannot be used', { reason: chosen })
  return null
}

/** Returns the reason if there is no provider to choose. */
function choose(byListener: ReadonlyMap<string, IdentityProvider>, listener?: string): IdentityProvider | string {
  const [first, ...others] = [...byListener].flatMap(([name, one]) => ((listener ?? name) === name ? one : []))
  if (first === undefined) {
    return `no listener${listener ? ` named ${listener}` : ''} has OAUTHBEARER with sasl.oauthbearer.expected.issuer`
  }
  if (others.some(({ issuer, nameClaim }) => issuer !== first.issuer || nameClaim !== first.nameClaim)) {
    return 'the listeners differ in their issuers or name claims; choose one with milena.service.oidc.listener'
  }
  const isUrl = /^https?:\/\/[^\s@?#]+$/.test(first.issuer) && URL.canParse(first.issuer)
  return isUrl ? first : 'sasl.oauthbearer.expected.issuer is no http(s) URL'
}
