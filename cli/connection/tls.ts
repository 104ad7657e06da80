// The TLS options of a client command: the ssl.* properties of a Kafka client, overridden by the settings' PEM files.

import { loadClientOptions } from '../../broker/security/tls/load-options.ts'
import { TlsConfigError } from '../../broker/security/tls/settings.ts'
import type { Host } from '../../host/host.ts'
import type { TlsClientOptions } from '../../host/tls.ts'
import { UsageError } from '../arguments.ts'
import { readPemFile } from '../text-file.ts'
import type { ClientFile } from './client-file.ts'
import { unsupportedTls } from './librdkafka.ts'
import type { Settings } from './settings.ts'

const HOST_NAME_CHECK = 'ssl.endpoint.identification.algorithm'

/** The properties that give each store: first the file, then its contents. */
const STORES = {
  truststore: ['ssl.truststore.location', 'ssl.truststore.certificates'],
  keystore: ['ssl.keystore.location', 'ssl.keystore.certificate.chain', 'ssl.keystore.key'],
} as const

/** Throws UsageError. */
export async function tlsOptions(host: Host, { ca, cert, key }: Settings, file: ClientFile): Promise<TlsClientOptions> {
  if (key !== undefined && cert === undefined) throw new UsageError('the setting key needs the setting cert too')
  /** What replaces the file's value; undefined for a property that does not count. */
  const overrides = new Map<string, string | undefined>()
  const shownNames = new Map<string, string>()
  const setFromFile = (property: string, path: string, content: 'certificate' | 'private key'): void => {
    overrides.set(property, readPemFile(path, content))
    shownNames.set(property, path)
  }
  for (const [kind, setting] of [['truststore', ca] as const, ['keystore', cert] as const]) {
    for (const name of unusedProperties(file, kind, setting !== undefined)) overrides.set(name, undefined)
  }
  if (ca !== undefined) setFromFile('ssl.truststore.certificates', ca, 'certificate')
  if (cert !== undefined) setFromFile('ssl.keystore.certificate.chain', cert, 'certificate')
  if (key !== undefined && key !== cert) setFromFile('ssl.keystore.key', key, 'private key')
  else if (cert !== undefined && !overrides.get('ssl.keystore.certificate.chain')?.includes('PRIVATE KEY-----')) {
    throw new UsageError(`${cert} has no private key; name the key's file in the setting key`)
  }
  // librdkafka's word for Java's empty value.
  if (file.get(HOST_NAME_CHECK)?.toLowerCase() === 'none') overrides.set(HOST_NAME_CHECK, '')
  // Only a broker reads this property.
  overrides.set('ssl.client.auth', undefined)
  for (const warning of unsupportedTls((name) => file.get(name))) file.warn(warning)
  try {
    return await loadClientOptions(host, {
      get: (name) => (overrides.has(name) ? overrides.get(name) : file.get(name)),
      keyOf: (name) => shownNames.get(name) ?? file.keyOf(name),
    })
  } catch (error) {
    throw error instanceof TlsConfigError ? new UsageError(error.message) : error
  }
}

/** As in Java, the type of a store that is not given does not count. Nor do librdkafka's names beside Java's store. */
function unusedProperties(file: ClientFile, kind: keyof typeof STORES, isReplaced: boolean): string[] {
  const [location, ...contents] = STORES[kind]
  const type = `ssl.${kind}.type`
  if (isReplaced) return [type, location, ...contents]
  return file.get(location) ? contents.filter((name) => file.keyOf(name) !== name) : [type]
}
