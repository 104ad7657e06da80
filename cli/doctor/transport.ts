// Explains what a probe has found below the Kafka protocol: names, ports, TLS and certificates.

import { X509Certificate } from 'node:crypto'
import { usageProblem } from '../../broker/security/tls/certificate-usage.ts'
import type { Address } from '../../host/network.ts'
import { formatAddress } from '../../host/network.ts'
import type { TlsClientOptions } from '../../host/tls.ts'
import type { Diagnosis } from './finding.ts'
import type { Probe, TlsFacts } from './probe.ts'

const nameOf = (distinguishedName: string | undefined): string =>
  distinguishedName?.split('\n').reverse().join(',') ?? '(no name)'

const dayOf = (date: Date): string => date.toISOString().slice(0, 10)

export function ownCertificate(own: TlsClientOptions | undefined): X509Certificate | undefined {
  const pem = own?.identities[0]?.chain[0]
  return pem === undefined ? undefined : new X509Certificate(pem)
}

export const subjectOf = ({ subject }: X509Certificate): string => nameOf(subject)

/** null if a TCP connection could be made, and nothing shows that it loses packets. */
export function diagnoseConnection(address: Address, { connectError, protocol }: Probe): Diagnosis | null {
  if (protocol === 'stalled') {
    return {
      cause: 'packets-lost',
      message: `${formatAddress(address)} reacts to small packets, while the large ones of TLS seem to be lost`,
      remedy:
        'Compare the MTU of both machines with that of each tunnel or overlay network between them, and let ' +
        'firewalls pass the ICMP messages "fragmentation needed" and "packet too big".',
    }
  }
  if (connectError === null) return null
  if (connectError === 'ENOTFOUND' || connectError.startsWith('EAI_')) {
    return {
      cause: 'unknown-host',
      message: `the name ${address.host} does not resolve on this machine (${connectError})`,
      remedy: "Check its spelling, and this machine's DNS. A container's name resolves only inside its network.",
    }
  }
  if (connectError === 'ECONNREFUSED') {
    return {
      cause: 'nothing-listening',
      message: `nothing listens at ${formatAddress(address)}`,
      remedy:
        'Start the broker (npm start, or milena serve), or correct the address. A broker in a container needs a ' +
        'published port, and one on another machine a listener that is not bound to 127.0.0.1.',
    }
  }
  return {
    cause: 'no-route',
    message: `${formatAddress(address)} does not respond to a TCP connection (${connectError})`,
    remedy: 'Check that the host is up, and that no firewall, security group or missing VPN blocks the port.',
  }
}

/** For a client and a listener that both use TLS. null if nothing is wrong with it. */
export function diagnoseTls(
  address: Address,
  tls: TlsFacts,
  isClosedAtOnce: boolean,
  own: TlsClientOptions | undefined,
): Diagnosis | null {
  if (tls.verifyError !== null && tls.certificate !== undefined) {
    return diagnoseCertificate(address, tls.certificate, tls.verifyError)
  }
  if (!isClosedAtOnce) return null
  const certificate = ownCertificate(own)
  const evidence = tls.alert === null ? 'it closes the connection after the handshake' : `TLS alert: ${tls.alert}`
  if (tls.alert !== null && !/certificate|unknown ca/.test(tls.alert)) {
    return {
      cause: 'tls-handshake',
      message: `the TLS handshake fails (${evidence})`,
      remedy:
        'Both sides need a common version and cipher suite (ssl.enabled.protocols, ssl.cipher.suites). With TLS 1.2 ' +
        'this can also mean that the listener requires a client certificate: -X cert=FILE -X key=FILE.',
    }
  }
  if (certificate === undefined) {
    return {
      cause: 'client-certificate-missing',
      message: `the listener requires a client certificate, and none is set (${evidence})`,
      remedy: 'Add -X cert=FILE -X key=FILE, with a certificate from an authority in the trust store of the broker.',
    }
  }
  const misuse = usageProblem(certificate, 'client')
  if (misuse !== null) {
    return {
      cause: 'client-certificate-refused',
      message: `the listener refuses the client certificate ${subjectOf(certificate)}: ${misuse} (${evidence})`,
      remedy: 'Use a certificate with the key usage digitalSignature and the extended key usage clientAuth.',
    }
  }
  const hasExpired = certificate.validToDate.getTime() < Date.now()
  return {
    cause: 'client-certificate-refused',
    message: `the listener refuses the client certificate ${subjectOf(certificate)} (${evidence})`,
    remedy: hasExpired
      ? `Renew the client certificate, which expired on ${dayOf(certificate.validToDate)}.`
      : `Add its authority, ${nameOf(certificate.issuer)}, to the trust store of the broker, or use another one.`,
  }
}

function diagnoseCertificate({ host }: Address, certificate: X509Certificate, verifyError: string): Diagnosis {
  const { validFromDate, validToDate, subjectAltName, issuer } = certificate
  if (verifyError === 'CERT_HAS_EXPIRED' || verifyError === 'CERT_NOT_YET_VALID') {
    const isOwnFault = validToDate.getTime() < Date.now() || validFromDate.getTime() > Date.now()
    const state = verifyError === 'CERT_HAS_EXPIRED' ? 'has expired' : 'is not valid yet'
    const dates = `it is valid from ${dayOf(validFromDate)} to ${dayOf(validToDate)}`
    return {
      cause: 'certificate-expired',
      message: isOwnFault ? `the server's certificate ${state}: ${dates}` : `an issuer of the certificate ${state}`,
      remedy: `Renew the certificate, or correct this machine's clock, which says ${dayOf(new Date())}.`,
    }
  }
  if (verifyError === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    const names = subjectAltName ?? subjectOf(certificate)
    const wanted = names.includes('*')
      ? 'a name that fits (a * stands for one part of a name, without dots)'
      : 'one of those names'
    return {
      cause: 'certificate-name',
      message: `the server's certificate is for ${names}, and not for ${host}`,
      remedy: `Connect by ${wanted}, or issue a certificate that has ${host} as a subject alternative name.`,
    }
  }
  if (verifyError === 'INVALID_PURPOSE') {
    return {
      cause: 'certificate-untrusted',
      message: "the key usage of the server's certificate, or of an issuer, does not allow it to be a server's",
      remedy: 'Issue the certificate again, with the extended key usage serverAuth.',
    }
  }
  return {
    cause: 'certificate-untrusted',
    message: `the server's certificate is issued by ${nameOf(issuer)}, which is not trusted (${verifyError})`,
    remedy:
      "Add -X ca=FILE, with that authority's certificate in PEM. If it is an intermediate authority, the key store " +
      'of the broker must hold the whole chain.',
  }
}
