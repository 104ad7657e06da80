// Showing and rotating the certificate authority of all instances.

import { X509Certificate } from 'node:crypto'
import { type Static, Type } from 'typebox'
import { jsonResponse } from '../../../http/json-response.ts'
import { type Route, route } from '../../../http/route.ts'
import { bundleOf } from '../../../instances/authority.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import { conflict } from '../../keystone/common.ts'
import { nullable } from '../../milena/values.ts'

const PATH = '/milena/v1/instance-authority'
const DAY_SECONDS = 86_400
const DEFAULT_OVERLAP_SECONDS = 30 * DAY_SECONDS
const MAX_OVERLAP_SECONDS = 365 * DAY_SECONDS

const AuthorityView = Type.Object({
  fingerprint: Type.String({ description: 'SHA-256, of the authority that issues the certificates of brokers' }),
  next_fingerprint: nullable(Type.String()),
  overlap_ends_at: nullable(Type.String({ description: 'From then on, clients have to trust the next authority' })),
  bundle: Type.String({ description: 'The authorities to trust, in PEM' }),
})
export type AuthorityView = Static<typeof AuthorityView>

export function authorityRoutes({ authority, services }: InstanceContext): Route[] {
  const respond = async () => {
    const stored = await authority.current()
    const fingerprintOf = (pem: string) => new X509Certificate(pem).fingerprint256
    return jsonResponse(200, {
      fingerprint: fingerprintOf(stored.certificate),
      next_fingerprint: stored.next ? fingerprintOf(stored.next.certificate) : null,
      overlap_ends_at: stored.next ? new Date(stored.next.fromMs).toISOString() : null,
      bundle: bundleOf(stored),
    })
  }
  return [
    route({
      method: 'GET',
      paths: [PATH],
      summary: 'Describes the certificate authority of instances, and its rotation',
      access: 'admin',
      responses: { 200: AuthorityView },
      audit: null,
      handle: () => services.catalog.sync().then(respond),
    }),
    route({
      method: 'POST',
      paths: [`${PATH}/rotate`],
      summary: 'Makes a new certificate authority for instances, which takes over after an overlap',
      access: 'admin',
      // A misspelt member must not leave a leaked key in use.
      body: Type.Object(
        {
          overlap_seconds: Type.Optional(
            Type.Integer({
              minimum: 0,
              maximum: MAX_OVERLAP_SECONDS,
              description: 'By default 30 days. 0 ends all earlier authorities at once',
            }),
          ),
        },
        { additionalProperties: false },
      ),
      responses: { 200: AuthorityView },
      audit: {
        name: 'rotateInstanceAuthority',
        resources: ({ body }) => [
          { type: 'instance-authority', overlapSeconds: body.overlap_seconds ?? DEFAULT_OVERLAP_SECONDS },
        ],
      },
      handle: async ({ caller, body: { overlap_seconds: seconds = DEFAULT_OVERLAP_SECONDS } }) => {
        if (await authority.rotate(caller, seconds * 1000)) return await respond()
        throw conflict('A rotation is under way. Finish it first, or rotate without an overlap.')
      },
    }),
    route({
      method: 'POST',
      paths: [`${PATH}/finish-rotation`],
      summary: 'Ends the overlap of a rotation early: brokers get certificates of the new authority',
      access: 'admin',
      responses: { 200: AuthorityView },
      audit: { name: 'finishInstanceAuthorityRotation', resources: () => [{ type: 'instance-authority' }] },
      handle: async ({ caller }) => {
        if (await authority.finishRotation(caller)) return await respond()
        throw conflict('No rotation is under way.')
      },
    }),
  ]
}
