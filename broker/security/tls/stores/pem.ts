// PEM text, from a file or from a property. A properties file joins the lines of a value, so white space is ignored.

import { getCiphers, type KeyObject, X509Certificate } from 'node:crypto'
import { chainOf, StoreError, type StoreFormat, UnsupportedAlgorithm } from './format.ts'
import { decryptedKeyOf, privateKeyOf } from './private-key.ts'

const BLOCK = /-----BEGIN ([A-Z0-9 ]{1,40})-----((?:[^-]|-(?!-))*)-----END \1-----/g

/** Throws if a block is cut off, as in a file that is still being written. */
function blocksOf(bytes: Buffer): { label: string; body: string }[] {
  const text = bytes.toString('latin1')
  const blocks = Array.from(text.matchAll(BLOCK), ([, label = '', body = '']) => ({ label, body }))
  if (blocks.length !== text.split('-----BEGIN ').length - 1) throw new StoreError('a PEM block is incomplete')
  return blocks
}

function certificatesOf(bytes: Buffer): X509Certificate[] {
  const blocks = blocksOf(bytes).filter(({ label }) => /^(X509 |TRUSTED )?CERTIFICATE$/.test(label))
  return blocks.map(({ body }) => new X509Certificate(Buffer.from(body, 'base64')))
}

function keyOf(label: string, body: string, password: string | undefined): KeyObject {
  const armored = (lines: string) => `-----BEGIN ${label}-----${lines}-----END ${label}-----\n`
  // OpenSSL's traditional encrypted keys have header lines, which must stay as they are.
  const cipher = /DEK-Info: *([\w-]{1,32}),/.exec(body)?.[1]
  if (cipher === undefined && !label.startsWith('ENCRYPTED')) {
    return privateKeyOf({ key: armored(`\n${body.replace(/\s/g, '').replace(/.{1,64}/g, '$&\n')}`) })
  }
  if (password === undefined) throw new StoreError('the private key is encrypted; set ssl.key.password')
  if (cipher === undefined) return decryptedKeyOf(Buffer.from(body, 'base64'), password)
  if (!getCiphers().includes(cipher.toLowerCase())) throw new UnsupportedAlgorithm(cipher)
  return privateKeyOf({ key: armored(body), passphrase: password })
}

export const pem: StoreFormat = {
  name: 'PEM',
  conversion: 'openssl pkcs8 -topk8 -v2 aes256 -provider legacy -provider default -in OLD.key -out NEW.key',
  keys(bytes, _password, keyPassword) {
    const blocks = blocksOf(bytes).filter(({ label }) => label.endsWith('PRIVATE KEY'))
    if (blocks.length > 1) throw new StoreError(`it has ${blocks.length} private keys instead of one`)
    return blocks.map(({ label, body }) => {
      const key = keyOf(label, body, keyPassword)
      const certificates = certificatesOf(bytes)
      const own = certificates.find((certificate) => certificate.checkPrivateKey(key))
      // A chain in the right order stays whole: it may have cross-signed certificates for other clients.
      return { key, chain: own === undefined || own === certificates[0] ? certificates : chainOf(own, certificates) }
    })
  },
  trusted: certificatesOf,
}
