// Proofs that a client has logged in as an administrator before, which OWASP calls device cookies. A proof is no
// credential. It only gives its client a limit on failed logins of its own, which others at its address cannot use up.
//
//   proof   ID "." base64url(HMAC-SHA-256 of ID "." the user's password hash)
//
// The hash has a random salt, so a proof holds for one user, and ends with a change of the password.

import { createHmac } from 'node:crypto'
import { isSameSecret } from '../../client/connection/sasl/scram-keys.ts'
import type { Identity } from './identity.ts'
import { newId } from './user-store.ts'

const PURPOSE = 'device-1'

const proofOf = (key: Uint8Array, id: string, hash: string): string =>
  `${id}.${createHmac('sha256', key).update(`${id}.${hash}`).digest('base64url')}`

export const newDeviceProof = ({ keys, services }: Identity, hash: string): string =>
  proofOf(keys.signing(PURPOSE), newId(services.host.random), hash)

/** The id in a valid proof, or null. */
export function deviceOf({ keys }: Identity, proof: string, hash: string): string | null {
  const [id = ''] = proof.split('.', 1)
  return keys.accepted(PURPOSE).some(({ key }) => isSameSecret(proof, proofOf(key, id, hash))) ? id : null
}
