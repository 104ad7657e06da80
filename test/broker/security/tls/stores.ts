// PKCS12 and JKS stores, written without Java. test/clients/tls.ts checks the stores that keytool writes.

import { createHash, createHmac, createPrivateKey, X509Certificate } from 'node:crypto'
import forge from 'node-forge'
import { type Credentials, der } from '../../../harness/certificates.ts'

const sha1 = (...parts: Uint8Array[]) => createHash('sha1').update(Buffer.concat(parts)).digest()
const utf16 = (text: string) => Buffer.from(text, 'utf16le').swap16()
const int32 = (value: number) => Buffer.from(value.toString(16).padStart(8, '0'), 'hex')
const text = (value: string) => Buffer.concat([Buffer.of(0, value.length), Buffer.from(value)])
const sized = (bytes: Buffer) => Buffer.concat([int32(bytes.length), bytes])
const certificate = (pem: string) => Buffer.concat([text('X.509'), sized(new X509Certificate(pem).raw)])

/** Sun's key protection: the key is combined with a stream of SHA-1 digests. */
function protect(key: string, password: string): Buffer {
  const plain = createPrivateKey(key).export({ format: 'der', type: 'pkcs8' })
  const salt = Buffer.alloc(20, 1)
  let digest = salt
  const hidden = plain.map((byte, index) => {
    if (index % 20 === 0) digest = sha1(utf16(password), digest)
    return byte ^ digest[index % 20]!
  })
  const algorithm = der(0x30, der(0x06, Buffer.from('2b060104012a02110101', 'hex')), der(0x05))
  return der(0x30, algorithm, der(0x04, salt, hidden, sha1(utf16(password), plain)))
}

/** Has the key with its certificate, and the authority as a trusted entry. */
export const jksOf = (own: Credentials, password: string, keyPassword = password): Buffer =>
  jksWith([own], [own.authority], password, keyPassword)

export function jksWith(keys: Credentials[], trusted: string[], password: string, keyPassword = password): Buffer {
  const date = Buffer.alloc(8)
  const body = Buffer.concat([
    ...[int32(0xfeedfeed), int32(2), int32(keys.length + trusted.length)],
    ...keys.flatMap(({ key, chain }, index) => [
      ...[int32(1), text(`key${index}`), date],
      ...[sized(protect(key, keyPassword)), int32(1), certificate(chain)],
    ]),
    ...trusted.flatMap((pem, index) => [int32(2), text(`authority${index}`), date, certificate(pem)]),
  ])
  return Buffer.concat([body, sha1(utf16(password), Buffer.from('Mighty Aphrodite'), body)])
}

const sequence = (...parts: Uint8Array[]) => der(0x30, ...parts)
/** An identifier below 1.2.840.113549.1. */
const pkcs = (hex: string) => der(0x06, Buffer.from(`2a864886f70d01${hex}`, 'hex'))
const typed = (type: Buffer, value: Buffer, ...more: Buffer[]) => sequence(type, der(0xa0, value), ...more)
const plainContent = (bytes: Buffer) => typed(pkcs('0701'), der(0x04, bytes))
const certificateBag = (pem: string, ...attributes: Buffer[]) =>
  typed(pkcs('0c0a0103'), typed(pkcs('091601'), der(0x04, new X509Certificate(pem).raw)), der(0x31, ...attributes))

function encryptedContent(bytes: Buffer, password: string): Buffer {
  const { asn1, pki } = forge
  const options = { algorithm: 'aes256', count: 1 } as const
  const { value } = pki.encryptPrivateKeyInfo(asn1.fromDer(bytes.toString('latin1')), password, options)
  const [algorithm, data] = value as forge.asn1.Asn1[]
  const parameters = Buffer.from(asn1.toDer(algorithm!).getBytes(), 'latin1')
  const content = sequence(pkcs('0701'), parameters, der(0x80, Buffer.from(String(data!.value), 'latin1')))
  return typed(pkcs('0706'), sequence(der(0x02, Buffer.of(0)), content))
}

/** Has the key with its chain, the issuer first. One iteration keeps fuzzing quick. */
export function pkcs12Of({ key, chain, authority }: Credentials, password: string, keyPassword = password): Buffer {
  const encoding = { format: 'der', type: 'pkcs8', cipher: 'aes-256-cbc', passphrase: keyPassword } as const
  const keyBag = typed(pkcs('0c0a0102'), createPrivateKey(key).export(encoding))
  const localKeyId = sequence(pkcs('0915'), der(0x31, der(0x04, Buffer.of(1))))
  const certificates = sequence(certificateBag(authority), certificateBag(chain, localKeyId))
  const contents = sequence(plainContent(sequence(keyBag)), encryptedContent(certificates, password))
  const macKey = forge.pkcs12.generateKey(password, forge.util.createBuffer('salt'), 3, 1, 20, forge.md.sha1.create())
  const digest = createHmac('sha1', Buffer.from(macKey.getBytes(), 'latin1')).update(contents).digest()
  const sha1Algorithm = sequence(der(0x06, Buffer.from('2b0e03021a', 'hex')))
  const mac = sequence(sequence(sha1Algorithm, der(0x04, digest)), der(0x04, Buffer.from('salt')))
  return sequence(der(0x02, Buffer.of(3)), plainContent(contents), mac)
}
