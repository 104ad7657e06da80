// What the readers of the three store formats have in common.

import { createPrivateKey, type KeyObject, type PrivateKeyInput, type X509Certificate } from 'node:crypto'

/** Says what is wrong with a store, without its name and without any of its contents. */
export class StoreError extends Error {}

export interface KeyEntry {
  readonly key: KeyObject
  /** The key's certificate first. */
  readonly chain: readonly X509Certificate[]
}

export interface StoreFormat {
  readonly name: string
  keys(bytes: Buffer, password: string | undefined, keyPassword: string | undefined): KeyEntry[]
  /** As in Java, a key entry counts with its own certificate, not with its issuers. */
  trusted(bytes: Buffer, password: string | undefined): X509Certificate[]
}

export const WRONG_PASSWORD = 'the password is wrong, or the file is damaged'
export const WRONG_KEY_PASSWORD = 'the private key cannot be read: ssl.key.password is wrong, or the key is damaged'

export function privateKeyOf(input: PrivateKeyInput): KeyObject {
  try {
    return createPrivateKey(input)
  } catch {
    throw new StoreError(`${WRONG_KEY_PASSWORD} or encrypted with an obsolete cipher`)
  }
}
