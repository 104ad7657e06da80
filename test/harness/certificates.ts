// Keys and X.509 certificates, made when a test runs.
//
//   const authority = new Authority()
//   Broker.start({ properties: { listeners: 'SSL://127.0.0.1:0', ...pemProperties(authority.issue('CN=broker')) } })
//   tls.connect({ ca: authority.certificate, key: alice.key, cert: alice.chain })

import { generateKeyPairSync, type KeyObject, randomBytes, sign, X509Certificate } from 'node:crypto'
import { isIPv4 } from 'node:net'
// A simulation does not wait for a module to load, so the one that a broker imports on demand is loaded here.
import '../../broker/security/tls/node-tls.ts'
import type { TlsClientOptions } from '../../host/tls.ts'

/** All in PEM. */
export interface Credentials {
  readonly key: string
  /** The certificate, then any intermediate authorities. */
  readonly chain: string
  /** The root authority. */
  readonly authority: string
}

export interface CertificateOptions {
  /** Host names and IPv4 addresses; localhost and 127.0.0.1 by default. */
  readonly hosts?: readonly string[]
  /** By default from 2000 to 2099, which also covers simulated clocks. */
  readonly validity?: readonly [from: Date, to: Date]
  /** `ec` by default: an RSA key takes a hundred times as long to make. */
  readonly keyType?: 'ec' | 'rsa'
  /** The only extended key usage. */
  readonly onlyFor?: 'server' | 'client'
  /** The first byte of the key usage's bits; 0x80 is digitalSignature. */
  readonly keyUsage?: number
}

export const EXPIRED = [new Date('2000-01-01'), new Date('2001-01-01')] as const
const ALWAYS = [new Date('2000-01-01'), new Date('2099-01-01')] as const

export function der(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const contents = Buffer.concat(parts)
  const { length } = contents
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff]
  return Buffer.concat([Buffer.from([tag, ...size]), contents])
}

const sequence = (...parts: Uint8Array[]) => der(0x30, ...parts)
const oid = (hex: string) => der(0x06, Buffer.from(hex, 'hex'))
const TRUE = der(0x01, Buffer.of(0xff))
const ECDSA_WITH_SHA256 = sequence(oid('2a8648ce3d040302'))
const ATTRIBUTES: Readonly<Record<string, string>> = {
  CN: '550403',
  SERIALNUMBER: '550405',
  C: '550406',
  L: '550407',
  ST: '550408',
  STREET: '550409',
  O: '55040a',
  OU: '55040b',
  EMAIL: '2a864886f70d010901',
  UID: '0992268993f22c640101',
  DC: '0992268993f22c640119',
}

/** One attribute of a name; a UTF8String unless `tag` says otherwise. */
export const attribute = (keyword: string, value: string | Buffer, tag = 0x0c) =>
  sequence(oid(ATTRIBUTES[keyword]!), der(tag, Buffer.from(value)))

/** A name from its RDNs, in the order in which RFC 2253 writes them. */
export const nameOf = (...names: Buffer[][]) => sequence(...names.map((one) => der(0x31, ...one)).reverse())

function parseName(text: string): Buffer {
  return nameOf(...text.split(',').map((part) => [attribute(part.split('=')[0]!, part.split('=')[1]!)]))
}

function timeOf(date: Date): Buffer {
  const text = date.toISOString().replace(/[-:T]|\.\d+/g, '')
  return date.getUTCFullYear() < 2050 ? der(0x17, Buffer.from(text.slice(2))) : der(0x18, Buffer.from(text))
}

const hostOf = (host: string) =>
  isIPv4(host) ? der(0x87, Buffer.from(host.split('.').map(Number))) : der(0x82, Buffer.from(host))

const newKeys = (type: 'ec' | 'rsa' = 'ec') =>
  type === 'ec'
    ? generateKeyPairSync('ec', { namedCurve: 'P-256' })
    : generateKeyPairSync('rsa', { modulusLength: 2048 })

export class Authority {
  /** PEM. */
  readonly certificate: string
  readonly #name: Buffer
  readonly #key: KeyObject
  readonly #parent: Authority | null

  /** With a parent it is an intermediate authority. */
  constructor(name = 'CN=Test authority', parent: Authority | null = null, validity: readonly Date[] = ALWAYS) {
    const { privateKey, publicKey } = newKeys()
    this.#name = parseName(name)
    this.#key = privateKey
    this.#parent = parent
    const basicConstraints = sequence(oid('551d13'), TRUE, der(0x04, sequence(TRUE)))
    const keyUsage = sequence(oid('551d0f'), TRUE, der(0x04, der(0x03, Buffer.of(1, 0x06))))
    this.certificate = (parent ?? this).#sign(this.#name, publicKey, validity, [basicConstraints, keyUsage])
  }

  /** `subject` is like `CN=alice,O=Example`, without escapes, or comes from `nameOf`. For servers and clients alike. */
  issue(subject: string | Buffer, options: CertificateOptions = {}): Credentials {
    const { hosts = ['localhost', '127.0.0.1'], validity = ALWAYS, keyType, onlyFor, keyUsage } = options
    const { privateKey, publicKey } = newKeys(keyType)
    const extension = (type: string, value: Buffer) => [sequence(oid(type), der(0x04, value))]
    const extensions = [
      ...(hosts.length === 0 ? [] : extension('551d11', sequence(...hosts.map(hostOf)))),
      ...(onlyFor ? extension('551d25', sequence(oid(`2b0601050507030${onlyFor === 'server' ? 1 : 2}`))) : []),
      ...(keyUsage ? extension('551d0f', der(0x03, Buffer.of(0, keyUsage))) : []),
    ]
    const name = typeof subject === 'string' ? parseName(subject) : subject
    let chain = this.#sign(name, publicKey, validity, extensions)
    let root: Authority = this
    for (; root.#parent !== null; root = root.#parent) chain += root.certificate
    return { key: String(privateKey.export({ format: 'pem', type: 'pkcs8' })), chain, authority: root.certificate }
  }

  #sign(subject: Buffer, key: KeyObject, validity: readonly Date[], extensions: Buffer[]): string {
    const signed = sequence(
      der(0xa0, der(0x02, Buffer.of(2))),
      der(0x02, Buffer.of(1), randomBytes(8)),
      ECDSA_WITH_SHA256,
      this.#name,
      sequence(...validity.map(timeOf)),
      subject,
      key.export({ format: 'der', type: 'spki' }),
      ...(extensions.length === 0 ? [] : [der(0xa3, sequence(...extensions))]),
    )
    const signature = der(0x03, Buffer.of(0), sign('sha256', signed, this.#key))
    return String(new X509Certificate(sequence(signed, ECDSA_WITH_SHA256, signature)))
  }
}

/** Kafka's properties for a key store and a trust store with inline PEM, for brokers and Java clients. */
export function pemProperties({ key, chain, authority }: Credentials, prefix = ''): Record<string, string> {
  return {
    [`${prefix}ssl.keystore.type`]: 'PEM',
    [`${prefix}ssl.keystore.key`]: key,
    [`${prefix}ssl.keystore.certificate.chain`]: chain,
    [`${prefix}ssl.truststore.type`]: 'PEM',
    [`${prefix}ssl.truststore.certificates`]: authority,
  }
}

/** For `network.connect`: trusts `authority`, and presents `own` if the server asks for a certificate. */
export function clientOptions(authority: Authority, own?: Credentials): TlsClientOptions {
  return {
    identities: own === undefined ? [] : [{ key: own.key, chain: own.chain.split(/(?=-----BEGIN)/) }],
    trusted: [authority.certificate],
    minVersion: 'TLSv1.2',
    maxVersion: 'TLSv1.3',
    ciphers: null,
    verifiesHostName: true,
  }
}
