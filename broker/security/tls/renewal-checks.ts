// Whether new stores may replace those of a running listener. Source: SslFactory.

import { X509Certificate } from 'node:crypto'
import { endsInAnchor } from '../../../host/certificate-chain.ts'
import type { TlsOptions } from '../../../host/tls.ts'
import { subjectOf } from './distinguished-name.ts'

export interface RenewalPolicy {
  readonly allowsSubjectChange: boolean
  readonly allowsAlternativeNameChange: boolean
  /** Brokers connect to each other with these stores. */
  readonly isInterBroker: boolean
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

/** Why `next` must not replace `current`; null if it may. */
export function renewalProblem(current: TlsOptions, next: TlsOptions, policy: RenewalPolicy): string | null {
  if (current.trusted !== null && next.trusted === null) return 'the trust store cannot be removed from a listener'
  const [before, after] = [current, next].map(subjectsOf)
  if (!policy.allowsSubjectChange && before!.toLowerCase() !== after!.toLowerCase()) {
    return `the subject ${before} would become ${after}; ssl.allow.dn.changes=true permits that`
  }
  const kept = alternativeNamesOf(next)
  const lost = alternativeNamesOf(current).filter((name) => !kept.includes(name))
  if (!policy.allowsAlternativeNameChange && lost.length > 0) {
    return `the new certificate lacks ${lost.join(', ')}; ssl.allow.san.changes=true permits that`
  }
  if (policy.isInterBroker && trustsItself(current) && !trustsItself(next)) {
    return 'the trust store would not accept the certificate, so brokers could not connect to each other'
  }
  return null
}

const subjectsOf = (options: TlsOptions): string =>
  [...new Set(certificatesOf(options).map(({ raw }) => subjectOf(raw)))].sort().join('; ')

const alternativeNamesOf = (options: TlsOptions): string[] =>
  certificatesOf(options).flatMap(({ subjectAltName }) => subjectAltName?.split(', ') ?? [])

function trustsItself({ identities, trusted }: TlsOptions): boolean {
  const anchors = trusted?.map(parse) ?? []
  return identities.every(({ chain }) => endsInAnchor(chain.map(parse), anchors))
}
