// The life cycle of keys, at the paths of the vendor's KMS API.

import * as Type from 'typebox'
import type { ProjectCaller } from '../../caller.ts'
import { badRequest } from '../../http/failure.ts'
import { jsonResponse } from '../../http/json-response.ts'
import { failsWith, matching, type Route, route } from '../../http/route.ts'
import type { Identity } from '../../identity/identity.ts'
import { DOMAIN } from '../../identity/user-store.ts'
import { checkNotPendingDeletion, DEFAULT_ALIAS, type Key, type Keys, MAX_KEYS_PER_PROJECT } from '../../keys/keys.ts'
import { KMS_ERROR } from './errors.ts'
import { auditOfKey, Digits, KeyId, numberWithin, pathOf } from './schemas.ts'
import { keyTagRoutes } from './tag-routes.ts'
import { unsupportedKeyRoutes } from './unsupported.ts'

const DAY_MS = 86_400_000
const MAX_PAGE_SIZE = 1000

const Alias = Type.String({
  ...matching(
    '^(?!.*/default$)[\\w:/-]{1,255}$',
    'must be 1 to 255 letters, digits, :, /, _ and -, and cannot end with /default',
  ),
  ...failsWith(KMS_ERROR.alias),
})
const Description = Type.String({ maxLength: 255, ...failsWith(KMS_ERROR.description) })
const Realm = Type.String({ maxLength: 255, description: 'Stored and returned; it has no effect' })
const ByKeyId = Type.Object({ key_id: KeyId })
const KeyState = Type.Object({ key_id: Type.String(), key_state: Type.String() })
const KeyView = Type.Object({
  ...KeyState.properties,
  key_alias: Type.String(),
  key_description: Type.String(),
  domain_id: Type.String(),
  realm: Type.String(),
  creation_date: Type.String({ description: 'Milliseconds since 1970' }),
  scheduled_deletion_date: Type.String({ description: 'Milliseconds since 1970, or empty' }),
  default_key_flag: Type.String({ description: '1 for the default key; otherwise 0' }),
  key_type: Type.String(),
  origin: Type.String(),
})
export type KeyView = Type.Static<typeof KeyView>
const KeyList = Type.Object({
  keys: Type.Array(Type.String()),
  key_details: Type.Array(KeyView),
  total: Type.Integer(),
  truncated: Type.String({ description: 'true or false' }),
  next_marker: Type.String(),
})
const Quota = Type.Object({ type: Type.String(), used: Type.Integer(), quota: Type.Integer() })
const OneKey = Type.Object({ key_info: KeyView })

/** 2 is enabled, 3 disabled, and 4 scheduled for deletion. */
function stateOf({ isEnabled, deleteAtMs }: Key): string {
  if (deleteAtMs !== null) return '4'
  return isEnabled ? '2' : '3'
}

export function keyRoutes(identity: Identity, keys: Keys): Route[] {
  const { config, host } = identity.services
  const viewOf = (key: Key) => ({
    key_id: key.id,
    key_state: stateOf(key),
    key_alias: key.alias,
    key_description: key.description,
    domain_id: DOMAIN.id,
    realm: key.realm ?? config.get('milena.service.region'),
    creation_date: String(key.createdAtMs),
    scheduled_deletion_date: String(key.deleteAtMs ?? ''),
    default_key_flag: key.alias === DEFAULT_ALIAS ? '1' : '0',
    key_type: '1',
    origin: 'kms',
  })
  const change = async (caller: ProjectCaller, id: string, changes: Partial<Key>) => {
    const changed = await keys.update(caller, id, (key) => {
      checkNotPendingDeletion(key)
      return { ...key, ...changes }
    })
    return jsonResponse(200, { key_info: viewOf(changed) })
  }
  return [
    route({
      method: 'POST',
      paths: pathOf('create-key'),
      summary: 'Creates a key',
      access: 'full',
      body: Type.Object({ key_alias: Alias, key_description: Type.Optional(Description), realm: Type.Optional(Realm) }),
      responses: { 200: OneKey },
      audit: { name: 'createKey', resources: ({ body }) => [{ type: 'cmk', name: body.key_alias }] },
      handle: async ({ caller, body }) => {
        const key = await keys.create(caller, body.key_alias, body.key_description ?? '', body.realm)
        return jsonResponse(200, { key_info: viewOf(key) })
      },
    }),
    route({
      method: 'POST',
      paths: pathOf('list-keys'),
      summary: "Lists the project's keys",
      access: 'read-only',
      body: Type.Object({
        limit: Type.Optional(Digits(KMS_ERROR.paging)),
        marker: Type.Optional(Type.Union([Type.Literal(''), Digits(KMS_ERROR.paging)])),
        key_state: Type.Optional(Type.Union([Type.Literal(''), Digits(KMS_ERROR.paging)])),
      }),
      responses: { 200: KeyList },
      audit: null,
      handle: async ({ caller, body: { limit = MAX_PAGE_SIZE, marker = 0, key_state: state = '' } }) => {
        await identity.sync()
        caller.confirm()
        const all = keys.list(caller.project.id).filter((key) => state === '' || stateOf(key) === String(state))
        const end = Number(marker) + numberWithin(limit, 'limit', 1, MAX_PAGE_SIZE, KMS_ERROR.paging)
        const page = all.slice(Number(marker), end)
        return jsonResponse(200, {
          keys: page.map(({ id }) => id),
          key_details: page.map(viewOf),
          total: all.length,
          truncated: String(end < all.length),
          next_marker: end < all.length ? String(end) : '',
        })
      },
    }),
    route({
      method: 'POST',
      paths: pathOf('describe-key'),
      summary: 'Describes a key',
      access: 'read-only',
      body: ByKeyId,
      responses: { 200: OneKey },
      audit: null,
      handle: async ({ caller, body }) => {
        await identity.sync()
        caller.confirm()
        return jsonResponse(200, { key_info: viewOf(keys.get(caller.project.id, body.key_id)) })
      },
    }),
    route({
      method: 'POST',
      paths: pathOf('enable-key'),
      summary: 'Enables a key',
      access: 'full',
      body: ByKeyId,
      responses: { 200: OneKey },
      audit: auditOfKey('enableKey'),
      handle: ({ caller, body }) => change(caller, body.key_id, { isEnabled: true }),
    }),
    route({
      method: 'POST',
      paths: pathOf('disable-key'),
      summary: 'Disables a key; an instance that it encrypts cannot start until it is enabled again',
      access: 'full',
      body: ByKeyId,
      responses: { 200: OneKey },
      audit: auditOfKey('disableKey'),
      handle: ({ caller, body }) => change(caller, body.key_id, { isEnabled: false }),
    }),
    route({
      method: 'POST',
      paths: pathOf('update-key-alias'),
      summary: 'Changes the alias of a key',
      access: 'full',
      body: Type.Object({ key_id: KeyId, key_alias: Alias }),
      responses: { 200: OneKey },
      audit: auditOfKey('updateKeyAlias'),
      handle: ({ caller, body }) => change(caller, body.key_id, { alias: body.key_alias }),
    }),
    route({
      method: 'POST',
      paths: pathOf('update-key-description'),
      summary: 'Changes the description of a key',
      access: 'full',
      body: Type.Object({ key_id: KeyId, key_description: Description }),
      responses: { 200: OneKey },
      audit: auditOfKey('updateKeyDescription'),
      handle: ({ caller, body }) => change(caller, body.key_id, { description: body.key_description }),
    }),
    route({
      method: 'POST',
      paths: pathOf('schedule-key-deletion'),
      summary: 'Disables a key that no instance uses, and deletes it after 7 to 1,096 days',
      access: 'full',
      body: Type.Object({ key_id: KeyId, pending_days: Digits(KMS_ERROR.pendingDays) }),
      responses: { 200: KeyState },
      audit: auditOfKey('scheduleKeyDeletion'),
      handle: async ({ caller, body }) => {
        const days = numberWithin(body.pending_days, 'pending_days', 7, 1096, KMS_ERROR.pendingDays)
        const changed = await keys.update(caller, body.key_id, (key) => {
          checkNotPendingDeletion(key)
          const user = keys.userOf(caller.project.id, key.id)
          if (user !== undefined) throw badRequest(KMS_ERROR.keyInUse, `The key is in use by ${user}.`)
          return { ...key, isEnabled: false, deleteAtMs: host.clock.now() + days * DAY_MS }
        })
        return jsonResponse(200, viewOf(changed))
      },
    }),
    route({
      method: 'POST',
      paths: pathOf('cancel-key-deletion'),
      summary: 'Cancels the deletion of a key, which stays disabled',
      access: 'full',
      body: ByKeyId,
      responses: { 200: KeyState },
      audit: auditOfKey('cancelKeyDeletion'),
      handle: async ({ caller, body }) => {
        const changed = await keys.update(caller, body.key_id, (key) => {
          if (key.deleteAtMs !== null) return { ...key, deleteAtMs: null }
          throw badRequest(KMS_ERROR.notPendingDeletion, 'The key is not scheduled for deletion.')
        })
        return jsonResponse(200, viewOf(changed))
      },
    }),
    route({
      method: 'GET',
      paths: pathOf('user-quotas'),
      summary: 'Gives the number of keys that the project has, and may have',
      access: 'read-only',
      responses: { 200: Type.Object({ quotas: Type.Object({ resources: Type.Array(Quota) }) }) },
      audit: null,
      handle: async ({ caller }) => {
        await identity.sync()
        caller.confirm()
        const used = keys.list(caller.project.id).filter(({ alias }) => alias !== DEFAULT_ALIAS).length
        return jsonResponse(200, { quotas: { resources: [{ type: 'CMK', used, quota: MAX_KEYS_PER_PROJECT }] } })
      },
    }),
    ...keyTagRoutes(identity, keys),
    ...unsupportedKeyRoutes(identity, keys),
  ]
}
