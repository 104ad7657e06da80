// The wildcard names that Java accepts in a certificate of a private authority. Node.js and OpenSSL want two labels
// behind the wildcard, and only one wildcard; so they refuse `*.mq-headless`, which Kubernetes users often have.
// Source: HostnameChecker of JDK 17. Later versions refuse wildcards outside the first label, which clusters may use.

import type { X509Certificate } from 'node:crypto'

/** Letters, digits and hyphens. Java neither sends nor accepts another server name in a handshake (SNI). */
const DNS_NAME = /^(?!-)[a-z\d-]{1,63}(?<!-)(\.(?!-)[a-z\d-]{1,63}(?<!-))*$/i

const isIpAddress = (host: string): boolean => /^[\d.]+$|:/.test(host)

/** The name that a client tells the server; null if `host` is an address or no valid DNS name. */
export function serverNameOf(host: string): string | null {
  const name = host.replace(/\.$/, '')
  return DNS_NAME.test(name) && !isIpAddress(name) ? name : null
}

/** Whether a certificate of a private authority is for this host name or IP address. */
export function namesHost(certificate: X509Certificate, host: string): boolean {
  // A zone, as in fe80::1%eth0, is no part of an address in a certificate.
  if (isIpAddress(host)) return hasAddress(certificate, host.replace(/%.*/, ''))
  const labels = host.toLowerCase().replace(/\.$/, '').split('.')
  return dnsNamesOf(certificate).some((name) => {
    if (!name.includes('*')) return name === labels.join('.')
    if (serverNameOf(host) === null) return false
    const patterns = name.split('.')
    if (patterns.at(-1)!.includes('*') || !DNS_NAME.test(name.replaceAll('*', 'z'))) return false
    return patterns.length === labels.length && patterns.every((pattern, index) => matches(pattern, labels[index]!))
  })
}

function hasAddress(certificate: X509Certificate, address: string): boolean {
  const isWellFormed = address.includes(':')
    ? URL.canParse(`http://[${address}]`)
    : URL.parse(`http://${address}`)?.hostname === address
  return isWellFormed && certificate.checkIP(address) !== undefined
}

/** The common name counts only if there is no alternative DNS name. In lower case. */
function dnsNamesOf({ subjectAltName = '', subject = '' }: X509Certificate): string[] {
  // Node.js escapes the commas within a name.
  const names = subjectAltName.split(', ').flatMap((entry) => (entry.startsWith('DNS:') ? entry.slice(4) : []))
  const commonNames = subject.split('\n').flatMap((line) => (line.startsWith('CN=') ? line.slice(3) : []))
  return (names.length > 0 ? names : commonNames.slice(-1)).map((name) => name.toLowerCase())
}

/** No regular expression is used, because a pattern with many wildcards could make one backtrack for minutes. */
function matches(pattern: string, label: string): boolean {
  const [first = '', ...others] = pattern.split('*')
  const last = others.pop()
  if (last === undefined) return label === first
  // Java compares an international label in Unicode, so a pattern must not match a part of its encoding.
  if (label.startsWith('xn--')) return pattern === '*'
  if (!label.startsWith(first)) return false
  let position = first.length
  for (const part of others) {
    const found = label.indexOf(part, position)
    if (found < 0) return false
    position = found + part.length
  }
  return label.slice(position).endsWith(last)
}
