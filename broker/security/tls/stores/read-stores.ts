// The key store and the trust store that ssl.* properties name or contain. A file's format is recognised by its first
// bytes: Java, too, reads a PKCS12 file where the type says JKS, and the reverse.

import type { KeyObject, X509Certificate } from 'node:crypto'
import { type ConfigFileHost, readConfigFile } from '../../../../host/config-file.ts'
import { DiskError } from '../../../../host/disk.ts'
import { maySign } from '../certificate-usage.ts'
import { subjectOf } from '../distinguished-name.ts'
import { choiceOf, TlsConfigError, type TlsSettings } from '../settings.ts'
import { KEYTOOL_CONVERSION, type KeyEntry, StoreError, type StoreFormat, UnsupportedAlgorithm } from './format.ts'
import { jks } from './jks.ts'
import { pem } from './pem.ts'
import { pkcs12 } from './pkcs12.ts'

/** Java's own trust store, with some 150 authorities, has about 200 KB. */
const MAX_STORE_SIZE = 4 * 1024 * 1024
const JKS_MAGIC = 'feedfeed'
const JCEKS_MAGIC = 'cececece'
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

const jceksError = (name: string) =>
  new TlsConfigError(`${name}: the format JCEKS is not supported; convert the store with ${KEYTOOL_CONVERSION}`)

/** null if none is configured. Throws TlsConfigError. */
export function readStore(host: ConfigFileHost, settings: TlsSettings, kind: keyof typeof INLINE): Store | null {
  if (settings.get(`ssl.${kind}.type`)?.toUpperCase() === 'JCEKS') throw jceksError(settings.keyOf(`ssl.${kind}.type`))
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

/** As in Java, a client's JKS or PKCS12 store may have no key. Throws TlsConfigError. */
export function keysOf(store: Store, settings: TlsSettings, side: 'client' | 'server'): KeyEntry[] {
  return decode(store, (format) => {
    const entries = format.keys(store.bytes, settings.get('ssl.keystore.password'), settings.get('ssl.key.password'))
    if (entries.length === 0 && (side === 'server' || format === pem)) throw new StoreError('it has no private key')
    const certified = entries.filter(({ chain }) => chain.length > 0)
    if (certified.length === 0 && entries.length > 0) throw new StoreError('it has no certificate for its private key')
    for (const { key, chain } of certified) checkCertificate(chain[0]!, key)
    return certified
  })
}

function checkCertificate(certificate: X509Certificate, key: KeyObject): void {
  if (!certificate.checkPrivateKey(key)) throw new StoreError('its certificate does not belong to its private key')
  // OpenSSL accepts certificates whose subject, extensions or dates the checks of a renewal could not read.
  const { raw, validFromDate, validToDate } = certificate
  subjectOf(raw)
  maySign(certificate)
  if (Number.isNaN(validToDate.getTime() - validFromDate.getTime())) throw new StoreError('its certificate is damaged')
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
  if (start === JCEKS_MAGIC) throw jceksError(name)
  const format = start === JKS_MAGIC ? jks : PKCS12_START.test(start) ? pkcs12 : pem
  try {
    return read(format)
  } catch (error) {
    if (Object(error).code === 'MODULE_NOT_FOUND') throw error
    throw new TlsConfigError(`${name}, read as ${format.name}: ${reasonOf(error, format)}`)
  }
}

/** Why a store cannot be decoded, without any of its contents. */
export function reasonOf(error: unknown, { conversion }: StoreFormat): string {
  if (error instanceof UnsupportedAlgorithm) {
    return `it uses ${error.message}, which is not supported in this format; convert it with ${conversion}`
  }
  // The message of a parser is not shown, because it could quote a key.
  return error instanceof StoreError ? error.message : 'it is damaged or incomplete'
}
