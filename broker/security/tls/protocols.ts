// ssl.enabled.protocols and ssl.cipher.suites, from Java's names to OpenSSL's.

import type { TlsOptions, TlsVersion } from '../../../host/tls.ts'
import { splitList } from '../../config/config-row.ts'
import { TlsConfigError, type TlsSettings } from './settings.ts'

const PROTOCOLS = 'ssl.enabled.protocols'
const SUITES = 'ssl.cipher.suites'

const VERSIONS: readonly TlsVersion[] = ['TLSv1.2', 'TLSv1.3']
/** May be listed, and are never used. Current JVMs treat them in the same way. */
const OBSOLETE_VERSIONS = ['SSLv2Hello', 'SSLv3', 'TLSv1', 'TLSv1.1']

const TLS13_SUITES = ['TLS_AES_128_GCM_SHA256', 'TLS_AES_256_GCM_SHA384', 'TLS_CHACHA20_POLY1305_SHA256']
const TLS12_AES_SUITE = /^TLS_(ECDHE_ECDSA|ECDHE_RSA|DHE_RSA|RSA)_WITH_AES_(128|256)_(GCM|CBC)_(SHA|SHA256|SHA384)$/
const TLS12_CHACHA_SUITE = /^TLS_(ECDHE_ECDSA|ECDHE_RSA|DHE_RSA)_WITH_CHACHA20_POLY1305_SHA256$/
/** Such as those with 3DES, RC4 or DSS. They may be listed, and are never used. */
const OTHER_SUITE = /^(TLS|SSL)_\w+_WITH_\w+$|^TLS_EMPTY_RENEGOTIATION_INFO_SCSV$/

function openSslName(suite: string): string | null {
  if (TLS13_SUITES.includes(suite)) return suite
  const [, exchange, bits, mode, hash] = TLS12_AES_SUITE.exec(suite) ?? TLS12_CHACHA_SUITE.exec(suite) ?? []
  if (exchange === undefined) return null
  const cipher = bits === undefined ? 'CHACHA20-POLY1305' : `AES${bits}${mode === 'GCM' ? '-GCM' : ''}-${hash}`
  return exchange === 'RSA' ? cipher : `${exchange.replace('_', '-')}-${cipher}`
}

const listOf = (settings: TlsSettings, name: string) => splitList(settings.get(name) ?? '').filter((one) => one !== '')

/** A version is enabled only if one of the cipher suites belongs to it. Throws TlsConfigError. */
export function readProtocols(settings: TlsSettings): Pick<TlsOptions, 'minVersion' | 'maxVersion' | 'ciphers'> {
  const enabled = readVersions(settings)
  const ciphers = readCiphers(settings)
  const hasSuite = (version: TlsVersion) =>
    ciphers?.some((cipher) => TLS13_SUITES.includes(cipher) === (version === 'TLSv1.3')) ?? true
  const versions = enabled.filter(hasSuite)
  if (versions.length === 0) {
    throw new TlsConfigError(`${settings.keyOf(SUITES)} has no supported cipher suite for ${enabled.join(' or ')}`)
  }
  return { minVersion: versions[0]!, maxVersion: versions.at(-1)!, ciphers }
}

function readVersions(settings: TlsSettings): readonly TlsVersion[] {
  const listed = listOf(settings, PROTOCOLS)
  if (listed.length === 0) return VERSIONS
  const unknown = listed.find((name) => ![...VERSIONS, ...OBSOLETE_VERSIONS].includes(name))
  const versions = VERSIONS.filter((version) => listed.includes(version))
  if (unknown === undefined && versions.length > 0) return versions
  const problem = unknown === undefined ? 'has only obsolete versions' : `has the unknown version ${unknown}`
  throw new TlsConfigError(`${settings.keyOf(PROTOCOLS)} ${problem}; use TLSv1.2, TLSv1.3 or both`)
}

function readCiphers(settings: TlsSettings): string[] | null {
  const listed = listOf(settings, SUITES)
  if (listed.length === 0) return null
  const unknown = listed.find((suite) => !TLS13_SUITES.includes(suite) && !OTHER_SUITE.test(suite))
  if (unknown === undefined) return listed.flatMap((suite) => openSslName(suite) ?? [])
  throw new TlsConfigError(`${settings.keyOf(SUITES)}: ${unknown} is no standard name, such as ${TLS13_SUITES[0]}`)
}
