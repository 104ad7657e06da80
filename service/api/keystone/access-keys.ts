// Access keys, at the paths of the vendor's IAM API. Users manage their own; an administrator manages everybody's.

import * as Type from 'typebox'
import { ABSENT, type Entry, put, remove } from '../../../broker/coordinator/catalog/entries.ts'
import { type ActiveCaller, type Caller, checkMayCreateCredentials } from '../../caller.ts'
import { invalid } from '../../errors.ts'
import { ApiFailure, DMS_ERROR } from '../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../http/json-response.ts'
import { matching, type Route, route } from '../../http/route.ts'
import { newAccessKey } from '../../identity/access-keys.ts'
import type { Identity } from '../../identity/identity.ts'
import { ACCESS_KEYS, type AccessKey, USERS } from '../../identity/user-store.ts'
import {
  ById,
  changeAs,
  checkIsLocal,
  checkLimit,
  checkSelfOrAdmin,
  conflict,
  existingUser,
  type IdentityContext,
  notFound,
  Text,
  userName,
} from './common.ts'
import { keystoneTime } from './tokens.ts'
import { checkNoEscalation } from './users.ts'

export const MAX_KEYS_PER_USER = 10
export const KEYS = '/v3.0/OS-CREDENTIAL/credentials'

/** What an administrator may give instead of a random id and secret. */
export const ChosenKey = {
  access: Type.String({ ...matching('^[A-Za-z0-9]+$', 'can have only letters and digits'), maxLength: 64 }),
  secret: Type.String({ minLength: 1, maxLength: 256 }),
}
const KeyRequest = Type.Object({
  user_id: Type.Optional(Text),
  description: Type.Optional(Text),
  access: Type.Optional(ChosenKey.access),
  secret: Type.Optional(ChosenKey.secret),
})

const Status = Type.Enum(['active', 'inactive'])
const KeyView = Type.Object({
  access: Type.String(),
  user_id: Type.String(),
  status: Status,
  create_time: Type.String(),
  description: Type.String(),
})
export type KeyView = Type.Static<typeof KeyView>
const NewKey = Type.Object({ ...KeyView.properties, secret: Type.String() })
export type NewKey = Type.Static<typeof NewKey>
const OneKey = Type.Object({ credential: KeyView })

const viewOf = ({ key, value }: Entry<AccessKey>) => ({
  access: key,
  user_id: value.userId,
  description: value.description,
  status: value.isActive ? 'active' : 'inactive',
  create_time: keystoneTime(value.createdAtMs),
})

function visibleKey({ services }: Identity, caller: ActiveCaller, id: string): Entry<AccessKey> {
  const key = services.catalog.get(ACCESS_KEYS, id)
  if (key === undefined) throw notFound('access key')
  checkSelfOrAdmin(caller, key.value.userId)
  return key
}

/** A chosen secret may be weak, and the refusal of a chosen id tells that it exists, so both need an administrator. */
function chosenKey(caller: ActiveCaller, { access, secret }: Type.Static<typeof KeyRequest>) {
  if (access === undefined && secret === undefined) return undefined
  const condition = ({ role }: Caller): void => {
    if (role !== 'admin') throw new ApiFailure(403, DMS_ERROR.role, 'Choosing an access key needs the role admin.')
  }
  condition(caller)
  caller.addCondition(condition)
  if (access === undefined || secret === undefined) throw invalid('Give access and secret together, or neither.')
  return { id: access, secret }
}

export const accessKeyRoutes = ({ identity }: IdentityContext): Route[] => [
  route({
    method: 'POST',
    paths: [KEYS],
    summary: 'Creates an access key; only this response has its secret',
    access: 'authenticated',
    body: Type.Object({ credential: KeyRequest }),
    responses: { 201: Type.Object({ credential: NewKey }) },
    audit: {
      name: 'createAccessKey',
      resources: ({
        caller,
        body: {
          credential: { user_id: id = caller.user.id, access },
        },
      }) => [{ type: 'access-key', user: userName(identity, id) ?? id, ...(access !== undefined && { id: access }) }],
    },
    handle: async ({ caller, body }) => {
      const { user_id: userId = caller.user.id, description = '' } = body.credential
      checkSelfOrAdmin(caller, userId)
      checkMayCreateCredentials(caller)
      const chosen = chosenKey(caller, body.credential)
      const { id, secret, key } = await newAccessKey(identity.services, userId, description, chosen)
      await changeAs(identity, caller, () => {
        if (identity.services.catalog.get(ACCESS_KEYS, id) !== undefined) throw conflict(`The access key ${id} exists.`)
        const user = existingUser(identity, userId)
        checkIsLocal(user.value, 'cannot have access keys')
        checkNoEscalation(identity, caller, user.value)
        checkLimit(identity.userStore.accessKeysOf(userId).length, MAX_KEYS_PER_USER, 'access keys per user')
        // Rewriting the user makes this conflict with a concurrent creation, and with the user's deletion.
        return [put(ACCESS_KEYS, id, key, ABSENT), put(USERS, userId, user.value, user.revision)]
      })
      return jsonResponse(201, { credential: { ...viewOf(visibleKey(identity, caller, id)), secret } })
    },
  }),
  route({
    method: 'GET',
    paths: [KEYS],
    summary: "Lists a user's access keys",
    access: 'authenticated',
    query: Type.Object({ user_id: Type.Optional(Text) }),
    responses: { 200: Type.Object({ credentials: Type.Array(KeyView) }) },
    audit: null,
    handle: async ({ caller, query: { user_id: userId = caller.user.id } }) => {
      checkSelfOrAdmin(caller, userId)
      await identity.sync()
      return jsonResponse(200, { credentials: identity.userStore.accessKeysOf(userId).map(viewOf) })
    },
  }),
  route({
    method: 'GET',
    paths: [`${KEYS}/{id}`],
    summary: 'Describes an access key',
    access: 'authenticated',
    params: ById,
    responses: { 200: OneKey },
    audit: null,
    handle: async ({ caller, params }) => {
      await identity.sync()
      return jsonResponse(200, { credential: viewOf(visibleKey(identity, caller, params.id)) })
    },
  }),
  route({
    method: 'PUT',
    paths: [`${KEYS}/{id}`],
    summary: 'Changes the description of an access key, or disables or enables it',
    access: 'authenticated',
    params: ById,
    body: Type.Object({ credential: Type.Object({ status: Type.Optional(Status), description: Type.Optional(Text) }) }),
    responses: { 200: OneKey },
    audit: {
      name: 'updateAccessKey',
      resources: ({ params, body }) => [{ type: 'access-key', id: params.id, status: body.credential.status ?? null }],
    },
    handle: async ({ caller, params: { id }, body }) => {
      await changeAs(identity, caller, () => {
        const { value, revision } = visibleKey(identity, caller, id)
        const { status, description = value.description } = body.credential
        const isActive = status === undefined ? value.isActive : status === 'active'
        return [put(ACCESS_KEYS, id, { ...value, description, isActive }, revision)]
      })
      return jsonResponse(200, { credential: viewOf(visibleKey(identity, caller, id)) })
    },
  }),
  route({
    method: 'DELETE',
    paths: [`${KEYS}/{id}`],
    summary: 'Deletes an access key',
    access: 'authenticated',
    params: ById,
    responses: { 204: null },
    audit: { name: 'deleteAccessKey', resources: ({ params }) => [{ type: 'access-key', id: params.id }] },
    handle: async ({ caller, params: { id } }) => {
      await changeAs(identity, caller, () => [remove(ACCESS_KEYS, id, visibleKey(identity, caller, id).revision)])
      return NO_CONTENT
    },
  }),
]
