// Whether a certificate chain leads to a trusted certificate, by names and signatures alone. This predicts the outcome
// of a handshake; real connections are verified by OpenSSL, which also checks dates and constraints.

import type { X509Certificate } from 'node:crypto'

export function endsInAnchor(chain: readonly X509Certificate[], anchors: readonly X509Certificate[]): boolean {
  const [first, ...issuers] = chain
  if (first === undefined) return false
  const hasIssued = (issuer: X509Certificate) => first.checkIssued(issuer) && first.verify(issuer.publicKey)
  if (anchors.some((anchor) => anchor.raw.equals(first.raw) || hasIssued(anchor))) return true
  return issuers[0] !== undefined && hasIssued(issuers[0]) && endsInAnchor(issuers, anchors)
}
