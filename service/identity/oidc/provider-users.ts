// The users who log in through the identity provider. Each has an ordinary entry, so that roles, policies, ACLs and the
// revocation of tokens work as for any user. The first login creates it, and every login replaces its roles
// and groups.

import {
  claimAt,
  groupsIn,
  type IdentityProvider,
  parseRoleMapping,
  scramKey,
  type TokenClaims,
} from '../../../broker/api/service-port.ts'
import { ABSENT, type Entry, put } from '../../../broker/coordinator/catalog/entries.ts'
import { SCRAM_HASHES } from '../../../client/connection/sasl/scram-keys.ts'
import { GROUPS_CLAIM, GROUPS_CLAIM_OPTIONAL, type Groups } from '../../../protocol/acl.ts'
import { ROLES } from '../../caller.ts'
import { CommonError } from '../../errors.ts'
import type { Identity } from '../identity.ts'
import { isSuperUser, linksEverybody, principalOf } from '../principals.ts'
import { DOMAIN, MAX_USERS, NEW_USER, newId, USER_NAMES, USERS, type User } from '../user-store.ts'
import type { ProvenLogin } from './relying-party.ts'

/** A name becomes part of a Kafka principal, so it has no `*`, `:` or space. */
const NAME = /^[\w.@+|-]{1,128}$/
/** The setup takes over the first, and the second stands for Kafka clients that have not logged in. */
const RESERVED_NAMES = ['admin', 'ANONYMOUS']

/** Somebody whom the provider has vouched for. */
export interface ProviderAccount {
  readonly name: string
  readonly issuer: string
  readonly subject: string
  /** The names that are mapped to roles. */
  readonly groups: readonly unknown[]
  /** The groups that ACLs name, which may come from another claim. */
  readonly aclGroups: Groups
}

const denial = (message: string) => new CommonError('denied', message)

/** Throws CommonError. */
export function accountOf({ services }: Identity, provider: IdentityProvider, claims: TokenClaims): ProviderAccount {
  const { issuer, nameClaim } = provider
  const name = claims[nameClaim]
  if (typeof name !== 'string' || !NAME.test(name)) {
    throw denial(`The ID token's claim ${nameClaim} must be a name of 1 to 128 letters, digits or _ . @ + | -.`)
  }
  if (nameClaim === 'email' && String(claims['email_verified']) === 'false') {
    throw denial(`The identity provider has not verified the address ${name}.`)
  }
  const groups = claimAt(claims, services.config.get('milena.service.oidc.groups.claim.name'))
  const aclGroups = groupsIn(claims, services.config.get(GROUPS_CLAIM), services.config.get(GROUPS_CLAIM_OPTIONAL))
  return { name, issuer, subject: String(claims['sub']), groups: [groups].flat(), aclGroups }
}

/**
 * Rejects with CommonError if the name belongs to somebody else. While every user counts as linked, a super user's or a
 * SCRAM user's name needs an access token with which SASL would grant it too.
 */
export async function checkName(
  { services }: Identity,
  provider: IdentityProvider,
  { name }: ProviderAccount,
  { accessToken }: ProvenLogin,
): Promise<void> {
  if (RESERVED_NAMES.includes(name)) throw denial(`The name ${name} is reserved.`)
  if (!linksEverybody(services)) return
  const principal = principalOf(services, { name })
  const isSuper = isSuperUser(services, principal)
  const { keyedRecords } = services.metadata.image
  const isScramUser = SCRAM_HASHES.some(({ id }) => keyedRecords.get(scramKey(id, name)) !== undefined)
  if (!(isSuper || isScramUser) || (await provider.principalOf(accessToken)) === principal) return
  const kind = isSuper ? 'a super user' : 'a SCRAM user'
  throw denial(`${name} is ${kind}, and SASL would not accept the access token of this login for that name.`)
}

/** What the account's groups are mapped to. A project that does not exist gives no role. */
export function grantsOf({ services, userStore }: Identity, { groups }: ProviderAccount): User['grants'] {
  const grants = services.config.get('milena.service.oidc.roles').flatMap((text) => {
    const mapping = parseRoleMapping(text)
    // Keycloak writes a group as its path.
    if (mapping === null || !(groups.includes(mapping.group) || groups.includes(`/${mapping.group}`))) return []
    const target = mapping.project === null ? DOMAIN.id : userStore.projectNamed(mapping.project)?.key
    return target === undefined ? [] : { target, role: ROLES.find((role) => role === mapping.role)! }
  })
  return [...new Map(grants.map((grant) => [`${grant.target} ${grant.role}`, grant])).values()]
}

/**
 * Gives the account's user these roles until `untilMs`. Without a role the login is refused, and the user's earlier
 * sessions end. Rejects with CommonError or CatalogUnavailable.
 */
export async function admit(
  identity: Identity,
  account: ProviderAccount,
  grants: User['grants'],
  untilMs: number,
): Promise<Entry<User>> {
  const { catalog, host } = identity.services
  const { name, issuer, subject, aclGroups: groups } = account
  const id = newId(host.random)
  await identity.change(() => {
    const known = userOf(identity, account)
    if (grants.length === 0) return known?.value.grants.length ? [withoutRoles(known)] : []
    const provider = { issuer, subject, groups, untilMs: Math.max(untilMs, known?.value.provider?.untilMs ?? 0) }
    if (known !== undefined) return [put(USERS, known.key, { ...known.value, grants, provider }, known.revision)]
    if (catalog.list(USERS).length >= MAX_USERS) throw denial(`The limit of ${MAX_USERS} users is reached.`)
    return [put(USERS, id, { ...NEW_USER, name, grants, provider }, ABSENT), put(USER_NAMES, name, id, ABSENT)]
  })
  const user = userOf(identity, account)
  if (grants.length > 0 && user !== undefined) return user
  throw denial(`${name} is in no group that has a role here. An administrator can map a group to a role.`)
}

/** Undefined before the first login. Throws CommonError if the account may not log in as the user of its name. */
function userOf({ userStore }: Identity, { name, issuer, subject }: ProviderAccount): Entry<User> | undefined {
  const user = userStore.userNamed(name)
  if (user === undefined) return undefined
  const { provider, isEnabled } = user.value
  if (provider === undefined) throw denial(`${name} is a local user, who logs in with a password.`)
  if (provider.issuer !== issuer || provider.subject !== subject) {
    throw denial(`The name ${name} belongs to another account of the identity provider.`)
  }
  if (!isEnabled) throw denial(`The user ${name} is disabled.`)
  return user
}

const withoutRoles = ({ key, value, revision }: Entry<User>) =>
  put(USERS, key, { ...value, grants: [], tokenEpoch: value.tokenEpoch + 1, revokedTokens: {} }, revision)
