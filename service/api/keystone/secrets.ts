// Rotating the key that signs tokens, and proving knowledge of a secret to a client on this machine.

import * as Type from 'typebox'
import { PROOF_PATH, proofOf } from '../../../host/connection-proof.ts'
import { jsonResponse } from '../../http/json-response.ts'
import { type Route, route } from '../../http/route.ts'
import { MAX_PREVIOUS_KEYS, newSigningKey } from '../../identity/signing-keys.ts'
import { checkLimit, type IdentityContext } from './common.ts'

const MAX_CHALLENGE_SIZE = 2048

export const secretRoutes = ({ identity, authenticator }: IdentityContext): Route[] => [
  route({
    method: 'POST',
    paths: ['/milena/v1/token-key/rotate'],
    summary: 'Rotates the key that signs tokens',
    access: 'admin',
    // A misspelt member must not leave a leaked key in use.
    body: Type.Object(
      { end_previous: Type.Optional(Type.Boolean({ description: "Ends every token at once, the caller's too" })) },
      { additionalProperties: false },
    ),
    responses: {
      200: Type.Object({
        previous_valid_until: Type.Union([Type.String(), Type.Null()], { description: 'null: it has ended' }),
      }),
    },
    audit: {
      name: 'rotateTokenKey',
      resources: ({ body }) => [{ type: 'token-key', endsPrevious: body.end_previous === true }],
    },
    handle: async ({ body, confirm }) => {
      const secret = await newSigningKey(identity.services)
      let untilMs: number | undefined
      await identity.change(() => {
        confirm()
        const kept = body.end_previous ? [] : identity.keys.kept()
        checkLimit(kept.length - 1, MAX_PREVIOUS_KEYS, 'previous keys that are still valid')
        untilMs = kept[0]?.untilMs
        return identity.keys.rotation(secret, kept)
      })
      return jsonResponse(200, { previous_valid_until: untilMs === undefined ? null : new Date(untilMs).toISOString() })
    },
  }),
  route({
    method: 'POST',
    paths: [PROOF_PATH],
    summary: 'Proves to a client on the same machine that this node knows its generated password, or a token',
    access: 'public',
    body: Type.Object({
      nonce: Type.String({ minLength: 32, maxLength: 64 }),
      token_claims: Type.Optional(Type.String({ description: 'The part of a token before its dot' })),
    }),
    maxBodySize: MAX_CHALLENGE_SIZE,
    responses: { 200: Type.Object({ proofs: Type.Array(Type.String()) }) },
    audit: null,
    handle: async ({ body: { nonce, token_claims: claims }, request: { local, peer } }) => {
      if (!/^(127\.|::1$)/.test(peer.host)) return jsonResponse(200, { proofs: [] })
      await identity.ready()
      const secrets =
        claims === undefined ? [identity.generatedPassword() ?? []].flat() : authenticator.tokens.withClaims(claims)
      return jsonResponse(200, { proofs: secrets.map((secret) => proofOf(secret, nonce, local, peer)) })
    },
  }),
]
