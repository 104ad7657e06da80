// What the readers of the three store formats have in common.

import type { KeyObject, X509Certificate } from 'node:crypto'

/** Says what is wrong with a store, without its name and without any of its contents. */
export class StoreError extends Error {}

/** The message is the name of the algorithm. */
export class UnsupportedAlgorithm extends StoreError {}

export interface KeyEntry {
  readonly key: KeyObject
  /** The key's certificate first. */
  readonly chain: readonly X509Certificate[]
}

export interface StoreFormat {
  readonly name: string
  /** The command that rewrites a store with algorithms that are supported. */
  readonly conversion: string
  keys(bytes: Buffer, password: string | undefined, keyPassword: string | undefined): KeyEntry[]
  /** As in Java, a key entry counts with its own certificate, not with its issuers. */
  trusted(bytes: Buffer, password: string | undefined): X509Certificate[]
}

export const WRONG_PASSWORD = 'the password is wrong, or the file is damaged'
export const WRONG_KEY_PASSWORD = 'the private key cannot be read: ssl.key.password is wrong, or the key is damaged'

export const KEYTOOL_CONVERSION = 'keytool -importkeystore -srckeystore OLD -destkeystore NEW.p12 -deststoretype PKCS12'

/** `first` and then its issuers, as far as they are among `certificates`, which are in no order. */
export function chainOf(
  first: X509Certificate | undefined,
  certificates: readonly X509Certificate[],
): X509Certificate[] {
  if (first === undefined) return []
  const others = certificates.filter(({ raw }) => !raw.equals(first.raw))
  const issuers = others.filter((one) => first.checkIssued(one) && first.verify(one.publicKey))
  // An authority that was renewed may be in the store twice.
  const [issuer] = issuers.toSorted((a, b) => b.validToDate.getTime() - a.validToDate.getTime())
  return [
    first,
    ...chainOf(
      issuer,
      others.filter((one) => !issuers.includes(one)),
    ),
  ]
}
