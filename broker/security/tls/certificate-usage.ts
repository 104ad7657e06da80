// What the key usage extensions of a certificate permit (RFC 5280, 4.2.1.3 and 4.2.1.12).

import type { X509Certificate } from 'node:crypto'
import { extensionOf } from './distinguished-name.ts'

export type Role = 'client' | 'server'

const EXTENDED_USAGES = { server: '1.3.6.1.5.5.7.3.1', client: '1.3.6.1.5.5.7.3.2' } as const
const KEY_USAGE = '2.5.29.15'
/** In the BIT STRING of the key usage, after its tag, its length and the count of unused bits. */
const DIGITAL_SIGNATURE = { index: 3, mask: 0x80 }

/** Why peers refuse the certificate in this role; null if they do not. Throws MalformedCertificate. */
export function usageProblem(certificate: X509Certificate, role: Role): string | null {
  // Node.js gives the extended key usage under this name.
  if (certificate.keyUsage?.includes(EXTENDED_USAGES[role]) === false) return `its extended key usage lacks ${role}Auth`
  return maySign(certificate) ? null : 'its key usage lacks digitalSignature'
}

/** Throws MalformedCertificate. */
export function maySign({ raw }: X509Certificate): boolean {
  const usage = extensionOf(raw, KEY_USAGE)
  return usage === null || ((usage[DIGITAL_SIGNATURE.index] ?? 0) & DIGITAL_SIGNATURE.mask) !== 0
}
