// Private keys, plain or encrypted. A password is blamed only where the cipher is known and the decryption has failed.

import { createPrivateKey, type KeyObject, type PrivateKeyInput } from 'node:crypto'
import { at, bytesOf, parse } from './asn1.ts'
import { StoreError, WRONG_KEY_PASSWORD } from './format.ts'
import { decrypt } from './password-ciphers.ts'

const PKCS8 = { format: 'der', type: 'pkcs8' } as const

/** OpenSSL's error code instead of the key. Its message is left out, because it could quote the key. */
function attempt(input: PrivateKeyInput): KeyObject | string {
  try {
    return createPrivateKey(input)
  } catch (error) {
    return String(Object(error).code)
  }
}

/** Throws StoreError. */
export function privateKeyOf(input: PrivateKeyInput): KeyObject {
  // With a passphrase OpenSSL never asks for one at the terminal.
  const key = attempt({ passphrase: '', ...input })
  if (typeof key !== 'string') return key
  throw new StoreError(input.passphrase ? WRONG_KEY_PASSWORD : 'the private key is damaged, or of an unknown type')
}

/** Takes an EncryptedPrivateKeyInfo (RFC 5958) in DER. Throws StoreError. */
export function decryptedKeyOf(der: Buffer, password: string): KeyObject {
  const key = attempt({ ...PKCS8, key: der, passphrase: password })
  if (typeof key !== 'string') return key
  if (key === 'ERR_OSSL_BAD_DECRYPT') throw new StoreError(WRONG_KEY_PASSWORD)
  const info = parse(der)
  const plain = decrypt(at(info, 0), bytesOf(at(info, 1)), password)
  const decrypted = plain === null ? null : attempt({ ...PKCS8, key: plain, passphrase: '' })
  if (decrypted === null || typeof decrypted === 'string') throw new StoreError(WRONG_KEY_PASSWORD)
  return decrypted
}
