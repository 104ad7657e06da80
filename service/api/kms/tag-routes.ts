// The tags of keys.

import * as Type from 'typebox'
import { DMS_ERROR } from '../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../http/json-response.ts'
import { type Route, route } from '../../http/route.ts'
import { changedTags, tagsSchema } from '../../http/tags.ts'
import type { Identity } from '../../identity/identity.ts'
import type { Keys } from '../../keys/keys.ts'
import { KeyId, pathOf } from './schemas.ts'

const Tags = tagsSchema(DMS_ERROR.invalidField)
const KeyParams = Type.Object({ key_id: KeyId })

export const keyTagRoutes = (identity: Identity, keys: Keys): Route[] => [
  route({
    method: 'POST',
    paths: pathOf('{key_id}/tags/action'),
    summary: 'Sets or deletes tags of a key',
    access: 'full',
    params: KeyParams,
    body: Type.Object({ action: Type.Enum(['create', 'delete'], { type: 'string' }), tags: Tags }),
    responses: { 204: null },
    audit: { name: 'changeKeyTags', resources: ({ params }) => [{ type: 'cmk', id: params.key_id }] },
    handle: async ({ caller, params, body }) => {
      await keys.update(caller, params.key_id, (key) => ({
        ...key,
        tags: changedTags(key.tags ?? [], body, DMS_ERROR.invalidField),
      }))
      return NO_CONTENT
    },
  }),
  route({
    method: 'GET',
    paths: pathOf('{key_id}/tags'),
    summary: 'Lists the tags of a key',
    access: 'read-only',
    params: KeyParams,
    responses: { 200: Type.Object({ tags: Tags }) },
    audit: null,
    handle: async ({ caller, params }) => {
      await identity.sync()
      return jsonResponse(200, { tags: keys.get(caller.project.id, params.key_id).tags ?? [] })
    },
  }),
]
