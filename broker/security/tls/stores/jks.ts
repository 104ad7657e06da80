// Java's own store format, read by the package jks-js, which is loaded on first use.

import { X509Certificate } from 'node:crypto'
import { createRequire } from 'node:module'
import type * as Jks from 'jks-js'
import {
  KEYTOOL_CONVERSION,
  StoreError,
  type StoreFormat,
  UnsupportedAlgorithm,
  WRONG_KEY_PASSWORD,
  WRONG_PASSWORD,
} from './format.ts'
import { privateKeyOf } from './private-key.ts'

const library = (): typeof Jks => createRequire(import.meta.url)('jks-js')

/** As in Java, the checksum is verified only if there is a password. */
function entriesOf(bytes: Buffer, password = '') {
  const { parseJks } = library()
  try {
    return parseJks(bytes, password)
  } catch (error) {
    const isChecksum = Object(error).message === 'Password verification failed'
    throw new StoreError(isChecksum ? WRONG_PASSWORD : 'it is damaged or incomplete')
  }
}

function decrypt(protectedKey: Buffer, password: string): string {
  try {
    return library().decrypt(protectedKey, password)
  } catch (error) {
    if (Object(error).message === 'Cannot recover key') throw new StoreError(WRONG_KEY_PASSWORD)
    throw new UnsupportedAlgorithm('a key that is neither RSA nor EC')
  }
}

const certificateOf = ({ value }: Jks.Certificate) => new X509Certificate(value)

export const jks: StoreFormat = {
  name: 'JKS',
  conversion: KEYTOOL_CONVERSION,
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
