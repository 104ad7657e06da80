// The TLS options that a Kafka client's properties describe.

import { LoginError } from '../../../client/connection/login-error.ts'
import type { TlsClientOptions } from '../../../host/tls.ts'
import { loadClientOptions, type TlsHost } from '../tls/load-options.ts'
import { TlsConfigError, type TlsSettings } from '../tls/settings.ts'
import { unsupportedTls } from './librdkafka.ts'
import { type ClientProperties, fileRefusal } from './properties.ts'

const HOST_NAME_CHECK = 'ssl.endpoint.identification.algorithm'

/** The properties that give each store: first the file, then its contents. */
const STORES = {
  truststore: ['ssl.truststore.location', 'ssl.truststore.certificates'],
  keystore: ['ssl.keystore.location', 'ssl.keystore.certificate.chain', 'ssl.keystore.key'],
} as const

/** PEM text that replaces a store of the properties, by the name of the property that takes such text. */
export type PemFiles = Map<string, { readonly path: string; readonly text: string }>

/** Rejects with LoginError. */
export async function clientTls(host: TlsHost, file: ClientProperties, pemFiles: PemFiles = new Map()) {
  /** What replaces the file's value; undefined for a property that does not count. */
  const overrides = new Map<string, string | undefined>()
  for (const kind of ['truststore', 'keystore'] as const) {
    const isReplaced = STORES[kind].some((name) => pemFiles.has(name))
    for (const name of unusedProperties(file, kind, isReplaced)) overrides.set(name, undefined)
  }
  for (const [name, { text }] of pemFiles) overrides.set(name, text)
  // librdkafka's word for Java's empty value.
  if (file.get(HOST_NAME_CHECK)?.toLowerCase() === 'none') overrides.set(HOST_NAME_CHECK, '')
  // Only a broker reads this property.
  overrides.set('ssl.client.auth', undefined)
  for (const warning of unsupportedTls((name) => file.get(name))) file.warn(warning)
  return await loadStores(host, file, {
    get: (name) => (overrides.has(name) ? overrides.get(name) : file.get(name)),
    keyOf: (name) => pemFiles.get(name)?.path ?? file.keyOf(name),
  })
}

/** `settings` are a part of `file`. Rejects with LoginError. */
export async function loadStores(
  host: TlsHost,
  file: ClientProperties,
  settings: TlsSettings,
): Promise<TlsClientOptions> {
  for (const [location, ...contents] of Object.values(STORES)) {
    if (!file.mayNameFiles && settings.get(location))
      throw fileRefusal(location, `PEM text in ${contents.join(' and ')}`)
  }
  try {
    return await loadClientOptions(host, settings)
  } catch (error) {
    throw error instanceof TlsConfigError ? new LoginError(error.message) : error
  }
}

/** As in Java, the type of a store that is not given does not count. Nor do librdkafka's names beside Java's store. */
function unusedProperties(file: ClientProperties, kind: keyof typeof STORES, isReplaced: boolean): string[] {
  const [location, ...contents] = STORES[kind]
  const type = `ssl.${kind}.type`
  if (isReplaced) return [type, location, ...contents]
  return file.get(location) ? contents.filter((name) => file.keyOf(name) !== name) : [type]
}
