// What the certificates alone tell about whether new stores may replace those in use. Source: SslFactory.

import { X509Certificate } from 'node:crypto'
import { endsInAnchor } from '../../../host/certificate-chain.ts'
import { namesHost } from '../../../host/server-names.ts'
import type { TlsOptions } from '../../../host/tls.ts'
import { type Role, usageProblem } from './certificate-usage.ts'
import { subjectOf } from './distinguished-name.ts'

export interface RenewalPolicy {
  readonly allowsSubjectChange: boolean
  readonly allowsAlternativeNameChange: boolean
}

const parse = (pem: string) => new X509Certificate(pem)

export const certificatesOf = ({ identities }: TlsOptions) => identities.map(({ chain }) => parse(chain[0]!))

/** Why a certificate of the key store is not valid at this time; null if all are. */
export function validityProblem(options: TlsOptions, nowMs: number): string | null {
  for (const { raw, validFromDate: from, validToDate: to } of certificatesOf(options)) {
    if (nowMs < from.getTime()) return `the certificate of ${subjectOf(raw)} is not valid before ${from.toISOString()}`
    if (nowMs > to.getTime()) return `the certificate of ${subjectOf(raw)} expired at ${to.toISOString()}`
  }
  return null
}

/** Why a certificate of the key store is not made for this role; null if all are. */
export function roleProblem(options: TlsOptions, role: Role): string | null {
  const [problem] = certificatesOf(options).flatMap((certificate) => usageProblem(certificate, role) ?? [])
  return problem === undefined ? null : `the certificate cannot be used as a ${role}'s: ${problem}`
}

/** Why `next` must not replace `current`; null if it may. */
export function renewalProblem(
  current: TlsOptions,
  next: TlsOptions,
  policy: RenewalPolicy,
  nowMs: number,
): string | null {
  if (current.trusted !== null && next.trusted === null) return 'the trust store cannot be removed from a listener'
  if (current.identities.length > 0 && next.identities.length === 0) return 'the new key store has no private key'
  const [before, after] = [current, next].map(subjectsOf)
  if (!policy.allowsSubjectChange && before !== '' && before!.toLowerCase() !== after!.toLowerCase()) {
    return `the subject ${before} would become ${after}; ssl.allow.dn.changes=true permits that`
  }
  const kept = alternativeNamesOf(next).map((name) => name.toLowerCase())
  const lost = alternativeNamesOf(current).filter((name) => !kept.includes(name.toLowerCase()))
  if (!policy.allowsAlternativeNameChange && lost.length > 0) {
    return `the new certificate lacks ${lost.join(', ')}; ssl.allow.san.changes=true permits that`
  }
  // A missing issuer is only a guess, which must not keep an expired certificate in use.
  return validityProblem(current, nowMs) === null ? missingIssuer(current, next) : null
}

/** Also finds a host that only the common name gave: that name stops counting once there is an alternative name. */
export function lostHostProblem(current: TlsOptions, next: TlsOptions, host: string): string | null {
  const isNamedBy = (options: TlsOptions) => certificatesOf(options).every((one) => namesHost(one, host))
  return isNamedBy(current) && !isNamedBy(next) ? `the new certificate is not for ${host}, this node's address` : null
}

const subjectsOf = (options: TlsOptions): string =>
  [...new Set(certificatesOf(options).map(({ raw }) => subjectOf(raw)))].sort().join('; ')

const alternativeNamesOf = (options: TlsOptions): string[] =>
  certificatesOf(options).flatMap(({ subjectAltName }) => subjectAltName?.split(', ') ?? [])

/** What peers trust is not known here. A chain that has lost the intermediate authorities is taken to be incomplete. */
function missingIssuer(current: TlsOptions, next: TlsOptions): string | null {
  const isRoot = ({ subject, issuer }: X509Certificate) => subject === issuer
  const intermediates = current.identities
    .flatMap(({ chain }) => chain.slice(1).map(parse))
    .filter((one) => !isRoot(one))
  if (intermediates.length === 0) return null
  const roots = current.identities.map(({ chain }) => parse(chain.at(-1)!).issuer)
  for (const { chain } of next.identities) {
    const own = parse(chain[0]!)
    // A longer chain may have dropped a cross-signed root on purpose.
    if (chain.length > 1 || isRoot(own) || roots.includes(own.issuer)) continue
    if (endsInAnchor([own], next.trusted?.map(parse) ?? [])) continue
    const issuer = own.issuer.split('\n').reverse().join(',')
    return `the new chain lacks the certificate of its issuer ${issuer}; append it`
  }
  return null
}
