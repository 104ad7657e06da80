// How a node shows a client on the same machine that it already knows a secret, before the client sends that secret.
// Any user can listen on a free port, so an address proves nothing.
//
//   client ── nonce ──▶ node ── HMAC-SHA-256(secret; nonce, both ends of this TCP connection) ──▶ client
//
// An impostor that passes the challenge on gets a proof for its own connection to the node, which the client refuses.
// The secrets are a generated password and tokens. Both are random, so a proof does not help to guess them.

import { createHmac } from 'node:crypto'
import type { Address } from './network.ts'

export const PROOF_PATH = '/v3/auth/proof'

export function proofOf(secret: string, nonce: string, server: Address, client: Address): string {
  const statement = ['milena-proof-1', nonce, server.host, server.port, client.host, client.port]
  return createHmac('sha256', secret).update(JSON.stringify(statement)).digest('hex')
}
