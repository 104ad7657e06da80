// PKCS12 stores (RFC 7292). node:tls reads neither trust stores nor the RC2 encryption of older keytools, so the
// package node-forge, loaded on first use, parses the ASN.1 and decrypts the certificates. Its own PKCS12 reader is not
// used: that has one password for the store and its keys, and re-encodes certificates.
//
//   PFX ─┬─ MAC
//        └─ contents, plain or encrypted ── bags ─┬─ certificate
//                                                 └─ key, plain or encrypted

import { createHmac, timingSafeEqual, X509Certificate } from 'node:crypto'
import { createRequire } from 'node:module'
import type Forge from 'node-forge'
import { privateKeyOf, StoreError, type StoreFormat, WRONG_PASSWORD } from './format.ts'

type Node = Forge.asn1.Asn1

/** node-forge's types lack its password-based ciphers. */
interface PasswordCiphers {
  readonly pbe: { getCipher(oid: string, parameters: Node, password: string): Forge.cipher.BlockCipher }
}

const library = (): typeof Forge & PasswordCiphers => createRequire(import.meta.url)('node-forge')

const PLAIN_CONTENT = '1.2.840.113549.1.7.1'
const PBES2 = '1.2.840.113549.1.5.13'
const KEY_BAGS = ['1.2.840.113549.1.12.10.1.1', '1.2.840.113549.1.12.10.1.2']
const CERTIFICATE_BAG = '1.2.840.113549.1.12.10.1.3'
/** On the certificate of a key. */
const LOCAL_KEY_ID = '1.2.840.113549.1.9.21'
/** On a certificate that `keytool -importcert` has added. */
const JAVA_TRUSTED = '2.16.840.1.113894.746875.1.1'
const MAC_HASHES: Readonly<Record<string, 'sha1' | 'sha256' | 'sha384' | 'sha512'>> = {
  '1.3.14.3.2.26': 'sha1',
  '2.16.840.1.101.3.4.2.1': 'sha256',
  '2.16.840.1.101.3.4.2.2': 'sha384',
  '2.16.840.1.101.3.4.2.3': 'sha512',
}
const MAC_KEY_ID = 3
/** Ten times the count of any keytool. Key derivation blocks the broker while it runs. */
const MAX_MAC_ITERATIONS = 1_000_000

interface Bag {
  readonly type: string
  readonly value: Node
  readonly attributes: readonly string[]
}

const childrenOf = (node: Node): Node[] => (Array.isArray(node.value) ? node.value : [])

function at(node: Node, ...path: number[]): Node {
  const found = path.reduce<Node | undefined>((parent, index) => parent && childrenOf(parent)[index], node)
  if (found === undefined) throw new StoreError('it is damaged, or is no PKCS12 store')
  return found
}

/** One byte per character. BER may split an OCTET STRING into several. */
const octetsOf = (node: Node): string => (Array.isArray(node.value) ? node.value.map(octetsOf).join('') : node.value)
const bufferOf = (octets: string) => Buffer.from(octets, 'latin1')
const parse = (octets: string) => library().asn1.fromDer(octets)

function oidOf(node: Node): string {
  const { asn1, util } = library()
  return asn1.derToOid(util.createBuffer(octetsOf(node)))
}

function verifyMac(mac: Node, contents: string, password: string): void {
  const { md, pkcs12, util } = library()
  const hash = MAC_HASHES[oidOf(at(mac, 0, 0, 0))]
  if (hash === undefined) throw new StoreError('its MAC algorithm is not supported; use SHA-1 or SHA-2')
  const count = childrenOf(mac)[2]
  const iterations = count === undefined ? 1 : Number.parseInt(bufferOf(octetsOf(count)).toString('hex'), 16)
  if (!(iterations <= MAX_MAC_ITERATIONS)) throw new StoreError(`its MAC has over ${MAX_MAC_ITERATIONS} iterations`)
  const digest = md[hash].create()
  const salt = util.createBuffer(octetsOf(at(mac, 1)))
  const key = pkcs12.generateKey(password, salt, MAC_KEY_ID, iterations, digest.digestLength, digest)
  const actual = createHmac(hash, bufferOf(key.getBytes())).update(bufferOf(contents)).digest()
  const expected = bufferOf(octetsOf(at(mac, 0, 1)))
  if (actual.length !== expected.length || !timingSafeEqual(actual, expected)) throw new StoreError(WRONG_PASSWORD)
}

function decrypt(encrypted: Node, password: string | undefined): string {
  if (password === undefined) throw new StoreError('it is encrypted, and its password is not set')
  const { pbe, util } = library()
  const algorithm = oidOf(at(encrypted, 1, 0))
  // PBES2 takes a password as UTF-8; the older schemes take UTF-16, which node-forge encodes itself.
  const cipher = pbe.getCipher(
    algorithm,
    at(encrypted, 1, 1),
    algorithm === PBES2 ? util.encodeUtf8(password) : password,
  )
  cipher.update(util.createBuffer(octetsOf(at(encrypted, 2))))
  if (!cipher.finish()) throw new StoreError(WRONG_PASSWORD)
  return cipher.output.getBytes()
}

/** As in Java, the MAC is verified only if there is a password. */
function bagsOf(bytes: Buffer, password: string | undefined): Bag[] {
  const pfx = parse(bytes.toString('latin1'))
  const contents = octetsOf(at(pfx, 1, 1, 0))
  const mac = childrenOf(pfx)[2]
  if (mac !== undefined && password !== undefined) verifyMac(mac, contents, password)
  return childrenOf(parse(contents)).flatMap((content) => {
    const isPlain = oidOf(at(content, 0)) === PLAIN_CONTENT
    const bags = parse(isPlain ? octetsOf(at(content, 1, 0)) : decrypt(at(content, 1, 0, 1), password))
    return childrenOf(bags).map((bag) => {
      const attributes = childrenOf(bag).slice(2).flatMap(childrenOf)
      return { type: oidOf(at(bag, 0)), value: at(bag, 1, 0), attributes: attributes.map((one) => oidOf(at(one, 0))) }
    })
  })
}

const isKey = ({ type }: Bag) => KEY_BAGS.includes(type)
const isCertificate = ({ type }: Bag) => type === CERTIFICATE_BAG
const certificateOf = ({ value }: Bag) => new X509Certificate(bufferOf(octetsOf(at(value, 1, 0))))

/** A store keeps its certificates in no order, so a chain is found by their issuers. */
function chainOf(first: X509Certificate | undefined, certificates: readonly X509Certificate[]): X509Certificate[] {
  if (first === undefined) return []
  const others = certificates.filter(({ raw }) => !raw.equals(first.raw))
  const issuer = others.find((one) => first.checkIssued(one) && first.verify(one.publicKey))
  return [first, ...chainOf(issuer, others)]
}

export const pkcs12: StoreFormat = {
  name: 'PKCS12',
  keys(bytes, password, keyPassword) {
    const bags = bagsOf(bytes, password)
    const certificates = bags.filter(isCertificate).map(certificateOf)
    return bags.filter(isKey).map(({ value }) => {
      const der = bufferOf(library().asn1.toDer(value).getBytes())
      const key = privateKeyOf({ key: der, format: 'der', type: 'pkcs8', passphrase: keyPassword ?? password ?? '' })
      const own = certificates.find((certificate) => certificate.checkPrivateKey(key))
      return { key, chain: chainOf(own, certificates) }
    })
  },
  trusted(bytes, password) {
    const bags = bagsOf(bytes, password)
    const isEntry = ({ attributes }: Bag) => attributes.includes(JAVA_TRUSTED) || attributes.includes(LOCAL_KEY_ID)
    // Without keys there are no chains, so every certificate is an entry, also one that OpenSSL has not marked.
    const entries = bags.some(isKey) ? bags.filter(isEntry) : bags
    return entries.filter(isCertificate).map(certificateOf)
  },
}
