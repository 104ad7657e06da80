// PEM text, from a file or from a property. A properties file joins the lines of a value, so white space is ignored.

import { X509Certificate } from 'node:crypto'
import { privateKeyOf, StoreError, type StoreFormat } from './format.ts'

const BLOCK = /-----BEGIN ([A-Z0-9 ]{1,40})-----((?:[^-]|-(?!-))*)-----END \1-----/g

/** Throws if a block is cut off, as in a file that is still being written. */
function blocksOf(bytes: Buffer): { label: string; body: string }[] {
  const text = bytes.toString('latin1')
  const blocks = Array.from(text.matchAll(BLOCK), ([, label = '', body = '']) => ({ label, body }))
  if (blocks.length !== text.split('-----BEGIN ').length - 1) throw new StoreError('a PEM block is incomplete')
  return blocks
}

function certificatesOf(bytes: Buffer): X509Certificate[] {
  const blocks = blocksOf(bytes).filter(({ label }) => label === 'CERTIFICATE')
  return blocks.map(({ body }) => new X509Certificate(Buffer.from(body, 'base64')))
}

export const pem: StoreFormat = {
  name: 'PEM',
  keys(bytes, _password, keyPassword) {
    const blocks = blocksOf(bytes).filter(({ label }) => label.endsWith('PRIVATE KEY'))
    if (blocks.length > 1) throw new StoreError(`it has ${blocks.length} private keys instead of one`)
    return blocks.map(({ label, body }) => {
      // OpenSSL's traditional encrypted keys have header lines, which must stay as they are.
      const hasHeaders = body.includes('Proc-Type:')
      if ((hasHeaders || label.startsWith('ENCRYPTED')) && keyPassword === undefined) {
        throw new StoreError('the private key is encrypted; set ssl.key.password')
      }
      const lines = hasHeaders ? body : `\n${body.replace(/\s/g, '').replace(/.{1,64}/g, '$&\n')}`
      const key = `-----BEGIN ${label}-----${lines}-----END ${label}-----\n`
      return { key: privateKeyOf({ key, passphrase: keyPassword ?? '' }), chain: certificatesOf(bytes) }
    })
  },
  trusted: certificatesOf,
}
