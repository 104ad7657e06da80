// PKCS12 stores (RFC 7292). node:tls reads neither trust stores nor the RC2 encryption of older keytools. node-forge's
// reader is not used either: it has one password for the store and its keys, and re-encodes certificates.
//
//   PFX ─┬─ MAC
//        └─ contents, plain or encrypted ── bags ─┬─ certificate
//                                                 └─ key, plain or encrypted

import { X509Certificate } from 'node:crypto'
import { at, bytesOf, childrenOf, encode, type Node, oidOf, parse } from './asn1.ts'
import { chainOf, KEYTOOL_CONVERSION, StoreError, type StoreFormat, WRONG_PASSWORD } from './format.ts'
import { decrypt, hasValidMac } from './password-ciphers.ts'
import { decryptedKeyOf, privateKeyOf } from './private-key.ts'

const PLAIN_CONTENT = '1.2.840.113549.1.7.1'
const PLAIN_KEY_BAG = '1.2.840.113549.1.12.10.1.1'
const ENCRYPTED_KEY_BAG = '1.2.840.113549.1.12.10.1.2'
const CERTIFICATE_BAG = '1.2.840.113549.1.12.10.1.3'
/** On the certificate of a key. */
const LOCAL_KEY_ID = '1.2.840.113549.1.9.21'
/** On a certificate that `keytool -importcert` has added. */
const JAVA_TRUSTED = '2.16.840.1.113894.746875.1.1'

interface Bag {
  readonly type: string
  readonly value: Node
  readonly attributes: readonly string[]
}

/** A store that was exported without a password is encrypted with the empty one. */
function decryptContent(encrypted: Node, password: string | undefined): Node {
  const plain = decrypt(at(encrypted, 1), bytesOf(at(encrypted, 2)), password ?? '')
  const isSequence = plain?.[0] === 0x30
  if (isSequence) return parse(plain)
  throw new StoreError(password === undefined ? 'it is encrypted, and its password is not set' : WRONG_PASSWORD)
}

/** As in Java, the MAC is verified only if there is a password. */
function bagsOf(bytes: Buffer, password: string | undefined): Bag[] {
  const pfx = parse(bytes)
  if (at(pfx, 0).constructed) {
    throw new StoreError('it is a certificate in DER; convert it with openssl x509 -inform DER -in OLD -out NEW.pem')
  }
  const contents = bytesOf(at(pfx, 1, 1, 0))
  const mac = childrenOf(pfx)[2]
  if (mac !== undefined && password !== undefined && !hasValidMac(mac, contents, password)) {
    throw new StoreError(WRONG_PASSWORD)
  }
  return childrenOf(parse(contents)).flatMap((content) => {
    const isPlain = oidOf(at(content, 0)) === PLAIN_CONTENT
    const bags = isPlain ? parse(bytesOf(at(content, 1, 0))) : decryptContent(at(content, 1, 0, 1), password)
    return childrenOf(bags).map((bag) => {
      const attributes = childrenOf(bag).slice(2).flatMap(childrenOf)
      return { type: oidOf(at(bag, 0)), value: at(bag, 1, 0), attributes: attributes.map((one) => oidOf(at(one, 0))) }
    })
  })
}

const isKey = ({ type }: Bag) => type === PLAIN_KEY_BAG || type === ENCRYPTED_KEY_BAG
const isCertificate = ({ type }: Bag) => type === CERTIFICATE_BAG
const certificateOf = ({ value }: Bag) => new X509Certificate(bytesOf(at(value, 1, 0)))

export const pkcs12: StoreFormat = {
  name: 'PKCS12',
  conversion: KEYTOOL_CONVERSION,
  keys(bytes, password, keyPassword) {
    const bags = bagsOf(bytes, password)
    const certificates = bags.filter(isCertificate).map(certificateOf)
    // An older certificate of the same key may be in the store as a trusted entry.
    const ofKeys = bags.filter((bag) => isCertificate(bag) && bag.attributes.includes(LOCAL_KEY_ID)).map(certificateOf)
    return bags.filter(isKey).map(({ type, value }) => {
      const key =
        type === PLAIN_KEY_BAG
          ? privateKeyOf({ key: encode(value), format: 'der', type: 'pkcs8' })
          : decryptedKeyOf(encode(value), keyPassword ?? password ?? '')
      const own = [...ofKeys, ...certificates].find((certificate) => certificate.checkPrivateKey(key))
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
