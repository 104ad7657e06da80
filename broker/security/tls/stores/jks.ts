// Java's own store format, read by the package jks-js, which is loaded on first use.

import { X509Certificate } from 'node:crypto'
import { createRequire } from 'node:module'
import type * as Jks from 'jks-js'
import { privateKeyOf, StoreError, type StoreFormat, WRONG_KEY_PASSWORD, WRONG_PASSWORD } from './format.ts'

const library = (): typeof Jks => createRequire(import.meta.url)('jks-js')

/** As in Java, the checksum is verified only if there is a password. */
function entriesOf(bytes: Buffer, password = '') {
  const { parseJks } = library()
  try {
    return parseJks(bytes, password)
  } catch {
    throw new StoreError(WRONG_PASSWORD)
  }
}

function decrypt(protectedKey: Buffer, password: string): string {
  try {
    return library().decrypt(protectedKey, password)
  } catch {
    throw new StoreError(`${WRONG_KEY_PASSWORD} or neither RSA nor EC`)
  }
}

const certificateOf = ({ value }: Jks.Certificate) => new X509Certificate(value)

export const jks: StoreFormat = {
  name: 'JKS',
  keys: (bytes, password, keyPassword) =>
    entriesOf(bytes, password).flatMap((entry) => {
      if (!('chain' in entry)) return []
      const key = privateKeyOf({ key: decrypt(entry.protectedPrivateKey, keyPassword ?? password ?? '') })
      return [{ key, chain: entry.chain.map(certificateOf) }]
    }),
  trusted: (bytes, password) =>
    entriesOf(bytes, password)
      .flatMap((entry) => ('chain' in entry ? entry.chain.slice(0, 1) : [entry.cert]))
      .map(certificateOf),
}
