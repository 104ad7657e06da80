// The key store and the trust store that ssl.* properties name or contain. A file's format is recognised by its first
// bytes: Java, too, reads a PKCS12 file where the type says JKS, and the reverse.

import { type ConfigFileHost, readConfigFile } from '../../../../host/config-file.ts'
import { DiskError } from '../../../../host/disk.ts'
import type { TlsIdentity } from '../../../../host/tls.ts'
import { subjectOf } from '../distinguished-name.ts'
import { choiceOf, TlsConfigError, type TlsSettings } from '../settings.ts'
import { type KeyEntry, StoreError, type StoreFormat } from './format.ts'
import { jks } from './jks.ts'
import { pem } from './pem.ts'
import { pkcs12 } from './pkcs12.ts'

/** Java's own trust store, with some 150 authorities, has about 200 KB. */
const MAX_STORE_SIZE = 4 * 1024 * 1024
const JKS_MAGIC = 'feedfeed'
/** An ASN.1 SEQUENCE of more than 127 bytes. */
const PKCS12_START = /^308[0-4]/

/** The properties that hold a store's contents instead of a file. */
const INLINE = {
  keystore: ['ssl.keystore.key', 'ssl.keystore.certificate.chain'],
  truststore: ['ssl.truststore.certificates'],
} as const

export interface Store {
  /** For messages. */
  readonly name: string
  readonly bytes: Buffer
}

/** null if none is configured. Throws TlsConfigError. */
export function readStore(host: ConfigFileHost, settings: TlsSettings, kind: keyof typeof INLINE): Store | null {
  choiceOf(settings, `ssl.${kind}.type`, ['JKS', 'PKCS12', 'PEM'])
  const location = settings.keyOf(`ssl.${kind}.location`)
  const path = settings.get(`ssl.${kind}.location`) || undefined
  const inline = INLINE[kind].filter((name) => settings.get(name))
  if (inline.length > 0) {
    const name = inline.map(settings.keyOf).join(' and ')
    if (path !== undefined) throw new TlsConfigError(`${location} and ${name} are both set; remove one`)
    return { name, bytes: Buffer.from(inline.map(settings.get).join('\n')) }
  }
  if (path === undefined) return null
  if (path.includes('-----BEGIN'))
    throw new TlsConfigError(`${location} takes a path; put PEM text in ${INLINE[kind][0]}`)
  try {
    return { name: `${location}=${path}`, bytes: readConfigFile(host, path, MAX_STORE_SIZE) }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    throw new TlsConfigError(`${location} cannot be read: ${error.message}`)
  }
}

/** The first key of each type: OpenSSL chooses a certificate by the key type alone. Throws TlsConfigError. */
export function identitiesOf(store: Store, settings: TlsSettings): TlsIdentity[] {
  return decode(store, (format) => {
    const entries = format.keys(store.bytes, settings.get('ssl.keystore.password'), settings.get('ssl.key.password'))
    if (entries.length === 0) throw new StoreError('it has no private key')
    const firstOfType = ({ key }: KeyEntry) =>
      entries.find((one) => one.key.asymmetricKeyType === key.asymmetricKeyType)
    return entries.filter((entry) => entry === firstOfType(entry)).map(identityOf)
  })
}

function identityOf({ key, chain }: KeyEntry): TlsIdentity {
  if (chain[0] === undefined) throw new StoreError('it has no certificate for its private key')
  if (!chain[0].checkPrivateKey(key)) throw new StoreError('its first certificate does not belong to its private key')
  // OpenSSL accepts certificates whose subject or dates the checks of a renewal could not read.
  const { raw, validFromDate, validToDate } = chain[0]
  subjectOf(raw)
  if (Number.isNaN(validToDate.getTime() - validFromDate.getTime())) throw new StoreError('its certificate is damaged')
  return { key: String(key.export({ format: 'pem', type: 'pkcs8' })), chain: chain.map(String) }
}

/** Throws TlsConfigError. */
export function trustedOf(store: Store, settings: TlsSettings): string[] {
  return decode(store, (format) => {
    const certificates = format.trusted(store.bytes, settings.get('ssl.truststore.password'))
    if (certificates.length === 0) throw new StoreError('it has no certificate')
    return certificates.map(String)
  })
}

function decode<T>({ name, bytes }: Store, read: (format: StoreFormat) => T): T {
  const start = bytes.toString('hex', 0, 4)
  const format = start === JKS_MAGIC ? jks : PKCS12_START.test(start) ? pkcs12 : pem
  try {
    return read(format)
  } catch (error) {
    if (Object(error).code === 'MODULE_NOT_FOUND') throw error
    // The message of a parser is not shown, because it could quote a key.
    const reason = error instanceof StoreError ? error.message : 'it is damaged, or uses an unsupported algorithm'
    throw new TlsConfigError(`${name}, read as ${format.name}: ${reason}`)
  }
}
