// Users, as in Keystone v3. An administrator cannot disable or delete the own user, so that one always remains.

import * as Type from 'typebox'
import { Access } from '../../../broker/api/service-port.ts'
import { ABSENT, ANY_REVISION, type Entry, put, remove } from '../../../broker/coordinator/catalog/entries.ts'
import { REST_USER_PREFIX } from '../../../protocol/acl.ts'
import { type Caller, checkMayCreateCredentials } from '../../caller.ts'
import { invalid } from '../../errors.ts'
import { ApiFailure, DMS_ERROR } from '../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../http/json-response.ts'
import { type Route, route } from '../../http/route.ts'
import type { Identity } from '../../identity/identity.ts'
import { hasLink, isSuperUser, principalOf } from '../../identity/principals.ts'
import {
  ACCESS_KEYS,
  DOMAIN,
  MAX_USERS,
  NEW_USER,
  newId,
  USER_NAMES,
  USERS,
  type User,
} from '../../identity/user-store.ts'
import {
  ById,
  changeAs,
  checkIsLocal,
  checkLimit,
  checkSelfOrAdmin,
  conflict,
  describable,
  existingProject,
  existingUser,
  type IdentityContext,
  Name,
  NameFilter,
  NewPassword,
  ONE_PAGE,
  ProviderName,
  Text,
  userName,
  withName,
} from './common.ts'

const settable = { ...describable, password: Type.Optional(NewPassword), default_project_id: Type.Optional(Text) }
const UserChange = Type.Object({ name: Type.Optional(Name), ...settable })
type UserChange = Type.Static<typeof UserChange>
const UserView = Type.Object({
  id: Type.String(),
  name: Type.String(),
  ...describable,
  default_project_id: Type.Optional(Type.String()),
  identity_provider: ProviderName,
  kafka_link: Type.Boolean({ description: 'Whether the Kafka login of this name is the same user' }),
  principal: Type.String({ description: 'The name that ACLs use' }),
})
export type UserView = Type.Static<typeof UserView>
const OneUser = Type.Object({ user: UserView })

const viewOf = ({ services }: Identity, { key: id, value }: Entry<User>) => ({
  id,
  name: value.name,
  description: value.description,
  enabled: value.isEnabled,
  domain_id: DOMAIN.id,
  default_project_id: value.defaultProjectId ?? undefined,
  identity_provider: value.provider?.issuer,
  kafka_link: hasLink(services, value),
  principal: principalOf(services, value),
  password_expires_at: null,
})

export const userRoutes = ({ identity, passwordChecks }: IdentityContext): Route[] => [
  route({
    method: 'GET',
    paths: ['/v3/users'],
    summary: 'Lists the users',
    access: 'admin',
    query: NameFilter,
    responses: { 200: Type.Object({ users: Type.Array(UserView) }) },
    audit: null,
    handle: async ({ query }) => {
      await identity.sync()
      const users = withName(
        identity.services.catalog.list(USERS).map((user) => viewOf(identity, user)),
        query.name,
      )
      return jsonResponse(200, { users, ...ONE_PAGE })
    },
  }),
  route({
    method: 'GET',
    paths: ['/v3/users/{id}'],
    summary: 'Describes a user',
    access: 'authenticated',
    params: ById,
    responses: { 200: OneUser },
    audit: null,
    handle: async ({ caller, params: { id } }) => {
      checkSelfOrAdmin(caller, id)
      await identity.sync()
      return jsonResponse(200, { user: viewOf(identity, existingUser(identity, id)) })
    },
  }),
  route({
    method: 'POST',
    paths: ['/v3/users'],
    summary: 'Creates a user',
    access: 'admin',
    body: Type.Object({ user: Type.Object({ name: Name, ...settable }) }),
    responses: { 201: OneUser },
    audit: { name: 'createUser', resources: ({ body }) => [{ type: 'user', name: body.user.name }] },
    handle: async ({ caller, body: { user } }) => {
      const { catalog, host } = identity.services
      const { name } = user
      if (name === 'ANONYMOUS') throw invalid('ANONYMOUS is the name of Kafka clients that have not logged in.')
      checkNoEscalation(identity, caller, { name })
      const id = newId(host.random)
      const hash = await hashOf(identity, caller, user)
      await changeAs(identity, caller, () => {
        if (identity.userStore.userNamed(name) !== undefined) throw conflict(`The user ${name} exists.`)
        checkLimit(catalog.list(USERS).length, MAX_USERS, 'users')
        const created = changed(identity, { ...NEW_USER, name }, user, hash)
        return [put(USERS, id, created, ABSENT), put(USER_NAMES, name, id, ABSENT)]
      })
      return jsonResponse(201, { user: viewOf(identity, existingUser(identity, id)) })
    },
  }),
  route({
    method: 'PATCH',
    paths: ['/v3/users/{id}'],
    summary: "Changes a user; a new password, or disabling, ends the user's tokens",
    access: 'admin',
    params: ById,
    body: Type.Object({ user: UserChange }),
    responses: { 200: OneUser },
    audit: {
      name: 'updateUser',
      resources: ({ params: { id }, body: { user } }) => [
        {
          type: 'user',
          name: userName(identity, id),
          id,
          enabled: user.enabled ?? null,
          setsPassword: user.password !== undefined,
        },
      ],
    },
    handle: async ({ caller, params: { id }, body: { user } }) => {
      if (id === caller.user.id && user.enabled === false) throw conflict('The caller cannot disable the own user.')
      const hash = await hashOf(identity, caller, user)
      await changeAs(identity, caller, () => {
        const { value, revision } = existingUser(identity, id)
        checkNoEscalation(identity, caller, value)
        return [put(USERS, id, changed(identity, value, user, hash), revision)]
      })
      return jsonResponse(200, { user: viewOf(identity, existingUser(identity, id)) })
    },
  }),
  route({
    method: 'POST',
    paths: ['/v3/users/{id}/password'],
    summary: 'Changes a password, given the old one',
    access: 'authenticated',
    params: ById,
    body: Type.Object({ user: Type.Object({ password: NewPassword, original_password: Text }) }),
    responses: { 204: null },
    audit: {
      name: 'changePassword',
      resources: ({ params: { id } }) => [{ type: 'user', name: userName(identity, id), id }],
    },
    handle: async ({ caller, params: { id }, body: { user }, request }) => {
      checkSelfOrAdmin(caller, id)
      await identity.sync()
      const { name, passwordHash: oldHash } = existingUser(identity, id).value
      const refusal = 'The current password is wrong.'
      await passwordChecks.check(request, { userName: name, password: user.original_password, hash: oldHash, refusal })
      const hash = await hashOf(identity, caller, user)
      await changeAs(identity, caller, () => {
        const { value, revision } = existingUser(identity, id)
        if (value.passwordHash !== oldHash) throw conflict('The password was changed by another call.')
        return [put(USERS, id, changed(identity, value, {}, hash), revision)]
      })
      return NO_CONTENT
    },
  }),
  route({
    method: 'DELETE',
    paths: ['/v3/users/{id}'],
    summary: 'Deletes a user with its roles and access keys',
    access: 'admin',
    params: ById,
    responses: { 204: null },
    audit: {
      name: 'deleteUser',
      resources: ({ params: { id } }) => [{ type: 'user', name: userName(identity, id), id }],
    },
    handle: async ({ caller, params: { id } }) => {
      if (id === caller.user.id) throw conflict('The caller cannot delete the own user.')
      await changeAs(identity, caller, () => {
        const { value, revision } = existingUser(identity, id)
        const keys = identity.userStore.accessKeysOf(id)
        const removals = keys.map(({ key }) => remove(ACCESS_KEYS, key, ANY_REVISION))
        return [remove(USERS, id, revision), remove(USER_NAMES, value.name, ANY_REVISION), ...removals]
      })
      return NO_CONTENT
    },
  }),
  linkRoute(identity, true),
  linkRoute(identity, false),
]

const linkRoute = (identity: Identity, isLinked: boolean): Route =>
  route({
    method: isLinked ? 'PUT' : 'DELETE',
    paths: ['/v3/users/{id}/kafka-link'],
    summary: isLinked
      ? 'Links a user to the Kafka login of the same name, so that each has the rights of the other'
      : 'Separates a user from the Kafka login of the same name',
    access: 'admin',
    params: ById,
    responses: { 200: OneUser },
    audit: {
      name: isLinked ? 'linkUser' : 'unlinkUser',
      resources: ({ params: { id } }) => [{ type: 'user', name: userName(identity, id), id }],
    },
    handle: async ({ caller, params: { id } }) => {
      await changeAs(identity, caller, () => {
        const { value, revision } = existingUser(identity, id)
        // A link passes ACLs on, so it needs the right that creating them needs.
        if (!new Access(identity.services, caller, 'REST').checkCluster('alter')) {
          throw new ApiFailure(
            403,
            DMS_ERROR.denied,
            `${caller.principal} needs Alter on the cluster to change a link.`,
          )
        }
        checkNoEscalation(identity, caller, { ...value, isLinked: true })
        return [put(USERS, id, { ...value, isLinked }, revision)]
      })
      return jsonResponse(200, { user: viewOf(identity, existingUser(identity, id)) })
    },
  })

/** Whoever sets a user's credentials can act as that principal, so only a super user may do it for a super user. */
export function checkNoEscalation({ services }: Identity, caller: Caller, user: Pick<User, 'name' | 'isLinked'>): void {
  const principal = [principalOf(services, user), REST_USER_PREFIX + user.name].find((one) =>
    isSuperUser(services, one),
  )
  if (principal === undefined || isSuperUser(services, caller.principal)) return
  throw new ApiFailure(403, DMS_ERROR.role, `${principal} is in super.users, and the caller is not.`)
}

async function hashOf({ passwords }: Identity, caller: Caller, { password }: UserChange): Promise<string | null> {
  if (password === undefined) return null
  checkMayCreateCredentials(caller)
  return passwords.hash(password)
}

function changed(identity: Identity, user: User, change: UserChange, newHash: string | null): User {
  const { name = user.name, description = user.description, enabled = user.isEnabled } = change
  if (name !== user.name) throw invalid('The name of a user cannot be changed, because ACLs refer to it.')
  if (newHash !== null) checkIsLocal(user, 'cannot have a password')
  const projectId = change.default_project_id
  return {
    ...user,
    description,
    isEnabled: enabled,
    defaultProjectId: projectId ? existingProject(identity, projectId).key : user.defaultProjectId,
    passwordHash: newHash ?? user.passwordHash,
    ...((newHash !== null || !enabled) && { tokenEpoch: user.tokenEpoch + 1, revokedTokens: {} }),
  }
}
