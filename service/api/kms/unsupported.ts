// The vendor's rotation and grants, which these keys lack. The routes say so, and change nothing.

import * as Type from 'typebox'
import { badRequest } from '../../http/failure.ts'
import { jsonResponse } from '../../http/json-response.ts'
import { type Route, route } from '../../http/route.ts'
import type { Identity } from '../../identity/identity.ts'
import type { Keys } from '../../keys/keys.ts'
import { KMS_ERROR } from './errors.ts'
import { KeyId, pathOf } from './schemas.ts'

const FEATURES = [
  {
    name: 'Rotation of a key',
    advice: 'leave it off, and create another key for new data',
    actions: ['enable-key-rotation', 'disable-key-rotation', 'update-key-rotation-interval'],
  },
  {
    name: 'A grant',
    advice: "give the user a role in the key's project",
    actions: ['create-grant', 'list-grants', 'revoke-grant', 'retire-grant', 'list-retirable-grants'],
  },
]

export const unsupportedKeyRoutes = (identity: Identity, keys: Keys): Route[] => [
  // Terraform's provider deletes a key only after it has read this.
  route({
    method: 'POST',
    paths: pathOf('get-key-rotation-status'),
    summary: 'Tells whether a key is rotated, which it never is',
    access: 'read-only',
    body: Type.Object({ key_id: KeyId }),
    responses: { 200: Type.Object({ key_rotation_enabled: Type.Boolean(), number_of_rotations: Type.Integer() }) },
    audit: null,
    handle: async ({ caller, body }) => {
      await identity.sync()
      keys.get(caller.project.id, body.key_id)
      return jsonResponse(200, { key_rotation_enabled: false, number_of_rotations: 0 })
    },
  }),
  ...FEATURES.map(({ name, advice, actions }) =>
    route({
      method: 'POST',
      paths: actions.flatMap(pathOf),
      summary: `${name} is not supported: always a 400`,
      access: 'read-only',
      responses: {},
      audit: null,
      handle: () => {
        throw badRequest(KMS_ERROR.notSupported, `${name} is not supported: ${advice}.`)
      },
    }),
  ),
]
