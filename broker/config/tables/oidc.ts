// The keys of the console's login through OpenID Connect (docs/guides/security.md).

import { list, long, password, splitList, string } from '../config-row.ts'

const MAPPING = /^(.+):(?:(admin)|(read-only|user|full)(?:@(\w[\w.@-]*))?)$/

/** `project` is a name, or null for a role on the domain. */
export function parseRoleMapping(text: string): { group: string; role: string; project: string | null } | null {
  const [, group, admin, role = admin, project = null] = MAPPING.exec(text) ?? []
  return group === undefined || role === undefined ? null : { group, role, project }
}

export const oidcConfigs = {
  'milena.service.oidc.client.id': string(null, {
    nonEmpty: true,
    doc: "The console's client id at the provider that OAUTHBEARER trusts; it turns single sign-on on.",
  }),
  'milena.service.oidc.client.secret': password(null, {
    doc: "The secret of the console's client; not set for a public client.",
  }),
  'milena.service.oidc.roles': list('', {
    check: (text) =>
      splitList(text).every((one) => one === '' || parseRoleMapping(one))
        ? null
        : 'Must be GROUP:ROLE or GROUP:ROLE@PROJECT, with the role read-only, user or full, or GROUP:admin',
    doc: "The roles of the provider's groups, as GROUP:ROLE on the domain or GROUP:ROLE@PROJECT.",
  }),
  'milena.service.oidc.groups.claim.name': string('groups', {
    nonEmpty: true,
    doc: "The claim of the ID token that lists the user's groups; a nested one is written as realm_access.roles.",
  }),
  'milena.service.oidc.scopes': list('openid,profile,email', {
    doc: 'The scopes that the console asks the provider for; openid is always among them.',
  }),
  'milena.service.oidc.listener': string(null, {
    nonEmpty: true,
    doc: 'The listener whose OAUTHBEARER settings name the provider, if the listeners trust different ones.',
  }),
  'milena.service.oidc.session.lifetime.ms': long(3_600_000, {
    min: 60_000,
    max: 86_400_000,
    doc: 'How long a login through the provider is valid, at most milena.service.token.lifetime.ms.',
  }),
}

export function* oidcErrors(properties: Readonly<Record<string, string>>): Iterable<string> {
  if (properties['milena.service.oidc.client.id'] === undefined) return
  if (properties['milena.service.url'] === undefined) {
    yield "milena.service.oidc.client.id needs milena.service.url, the console's address to which the provider returns"
  }
  if (!properties['milena.service.oidc.roles']?.trim()) {
    yield 'milena.service.oidc.client.id needs milena.service.oidc.roles; without a role nobody can log in'
  }
}
