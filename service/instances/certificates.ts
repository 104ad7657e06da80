// Makes certificate authorities and certificates, for instances, `milena init` and the Helm chart. The package
// node-forge encodes and signs them, which it can do only with RSA keys.

import { generateKeyPair, X509Certificate } from 'node:crypto'
import { createRequire } from 'node:module'
import type Forge from 'node-forge'
import type { Host } from '../../host/host.ts'
import { shortIpv6 } from '../../host/network.ts'

/** Both in PEM. */
export interface Issued {
  readonly key: string
  readonly certificate: string
}

type IssuingHost = Pick<Host, 'clock' | 'random'>

const DAY_MS = 86_400_000
const AUTHORITY_LIFETIME_MS = 30 * 365 * DAY_MS
/** A server gets a new certificate only when its node restarts or its authority changes. */
const SERVER_LIFETIME_MS = 10 * 365 * DAY_MS
const ALTERNATIVE_NAME = { dns: 2, ip: 7 }
const MAX_COMMON_NAME_LENGTH = 64

const PRINTABLE_STRING = 0x13
const UTF8_STRING: number = 0x0c

const library = (): typeof Forge => createRequire(import.meta.url)('node-forge')

export function newAuthority(host: IssuingHost, name: string, lifetimeMs = AUTHORITY_LIFETIME_MS): Promise<Issued> {
  return issue(host, name, lifetimeMs, null, [
    { name: 'basicConstraints', cA: true, pathLenConstraint: 0, critical: true },
    { name: 'keyUsage', keyCertSign: true, cRLSign: true, critical: true },
  ])
}

/** `names` are host names and IP addresses. */
export function newServerCertificate(
  host: IssuingHost,
  authority: Issued,
  names: readonly string[],
  commonName = 'Milena instance broker',
): Promise<Issued> {
  return issue(host, commonName, SERVER_LIFETIME_MS, authority, extensionsFor(names, false))
}

/** For a server that also shows its certificate when it connects to others. `name` is the common name. */
export function newPeerCertificate(
  host: IssuingHost,
  authority: Issued,
  peer: { readonly name: string; readonly hosts: readonly string[]; readonly lifetimeMs: number },
): Promise<Issued> {
  return issue(host, peer.name, peer.lifetimeMs, authority, extensionsFor(peer.hosts, true))
}

function extensionsFor(names: readonly string[], isAlsoClient: boolean): object[] {
  return [
    { name: 'basicConstraints', cA: false },
    { name: 'keyUsage', digitalSignature: true, keyEncipherment: true, critical: true },
    { name: 'extKeyUsage', serverAuth: true, clientAuth: isAlsoClient },
    { name: 'subjectAltName', altNames: [...new Set(names)].map(alternativeName) },
  ]
}

function alternativeName(name: string): object {
  if (/^\d+(\.\d+){3}$/.test(name)) return { type: ALTERNATIVE_NAME.ip, ip: name }
  if (!name.includes(':')) return { type: ALTERNATIVE_NAME.dns, value: name }
  // node-forge reads only the hexadecimal groups of an IPv6 address: no zone, and no dotted part.
  return { type: ALTERNATIVE_NAME.ip, ip: shortIpv6(name.replace(/%.*/, '')) ?? name }
}

/** node-forge encodes a name as a PrintableString without checking it, and Go's TLS refuses other characters. */
function toPrintableString(name: string): string {
  return name.replace(/[^A-Za-z0-9 '()+,./:=?-]/g, '-').slice(0, MAX_COMMON_NAME_LENGTH)
}

/** Whether the certificate's name is a PrintableString with an underscore, as early builds wrote it. */
export function hasMisencodedName(certificate: string): boolean {
  const { subject, raw } = new X509Certificate(certificate)
  const name = Buffer.from(subject.replace(/^CN=/, ''))
  return name.includes('_') && raw.includes(Buffer.from([PRINTABLE_STRING, name.length, ...name]))
}

/**
 * The authority's certificate with its name as a UTF8String. Names are compared as text and the key stays, so clients
 * that trust the earlier certificate accept what this one issues.
 */
export function reencodedAuthority({ certificate: pem, key }: Issued): string {
  const { pki, md } = library()
  const certificate = pki.certificateFromPem(pem)
  const { value } = certificate.subject.getField('CN')
  const name = [{ name: 'commonName', value, valueTagClass: UTF8_STRING }]
  certificate.setSubject(name)
  certificate.setIssuer(name)
  certificate.serialNumber = `02${certificate.serialNumber.slice(2)}`
  certificate.sign(pki.privateKeyFromPem(key), md.sha256.create())
  return pki.certificateToPem(certificate).replaceAll('\r', '')
}

/** Without an authority the certificate signs itself. */
async function issue(
  { clock, random }: IssuingHost,
  commonName: string,
  lifetimeMs: number,
  authority: Issued | null,
  extensions: readonly object[],
): Promise<Issued> {
  const keys = newKeys()
  const { pki, md } = library()
  const { publicKey, privateKey: key } = await keys
  const certificate = pki.createCertificate()
  certificate.publicKey = pki.publicKeyFromPem(publicKey)
  // The first byte keeps the number positive and its encoding minimal.
  certificate.serialNumber = `01${Buffer.from(random.fill(new Uint8Array(15))).toString('hex')}`
  // Clients' clocks may be behind.
  certificate.validity.notBefore = new Date(clock.now() - DAY_MS)
  certificate.validity.notAfter = new Date(clock.now() + lifetimeMs)
  certificate.setSubject([{ name: 'commonName', value: toPrintableString(commonName) }])
  const issuer = authority === null ? certificate : pki.certificateFromPem(authority.certificate)
  certificate.setIssuer(issuer.subject.attributes)
  certificate.setExtensions([
    ...extensions,
    { name: 'subjectKeyIdentifier' },
    { name: 'authorityKeyIdentifier', keyIdentifier: keyIdentifierOf(issuer) },
  ])
  certificate.sign(pki.privateKeyFromPem(authority?.key ?? key), md.sha256.create())
  return { key, certificate: pki.certificateToPem(certificate).replaceAll('\r', '') }
}

/** Programs derive a key's identifier in different ways, and OpenSSL finds an issuer only by the one that it states. */
function keyIdentifierOf(issuer: Forge.pki.Certificate): string {
  const stated: string | undefined = issuer.extensions.find(
    ({ name }) => name === 'subjectKeyIdentifier',
  )?.subjectKeyIdentifier
  return stated === undefined ? issuer.generateSubjectKeyIdentifier().getBytes() : library().util.hexToBytes(stated)
}

function newKeys(): Promise<{ publicKey: string; privateKey: string }> {
  return new Promise((resolve, reject) => {
    generateKeyPair(
      'rsa',
      {
        modulusLength: 2048,
        publicKeyEncoding: { type: 'spki', format: 'pem' },
        privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
      },
      (error, publicKey, privateKey) => (error === null ? resolve({ publicKey, privateKey }) : reject(error)),
    )
  })
}
