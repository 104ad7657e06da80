// The TLS options of a client command: the ssl.* properties of a Kafka client, overridden by the settings' PEM files.

import { loadClientOptions } from '../../broker/security/tls/load-options.ts'
import { TlsConfigError } from '../../broker/security/tls/settings.ts'
import type { Host } from '../../host/host.ts'
import type { TlsClientOptions } from '../../host/tls.ts'
import { UsageError } from '../arguments.ts'
import { readSmallFile } from '../text-file.ts'
import type { Settings } from './settings.ts'

/** Throws UsageError. */
export async function tlsOptions(
  host: Host,
  { ca, cert, key }: Settings,
  clientProperties: ReadonlyMap<string, string>,
): Promise<TlsClientOptions> {
  const properties = new Map(clientProperties)
  const shownNames = new Map<string, string>()
  const setFromFile = (property: string, path: string): void => {
    properties.set(property, readSmallFile(path).toString())
    shownNames.set(property, path)
  }
  if (ca !== undefined) {
    properties.delete('ssl.truststore.location')
    setFromFile('ssl.truststore.certificates', ca)
  }
  if (key !== undefined && cert === undefined) throw new UsageError('the setting key needs the setting cert too')
  if (cert !== undefined) {
    properties.delete('ssl.keystore.location')
    properties.delete('ssl.keystore.key')
    setFromFile('ssl.keystore.certificate.chain', cert)
    if (key !== undefined && key !== cert) setFromFile('ssl.keystore.key', key)
  }
  try {
    return await loadClientOptions(host, {
      get: (name) => properties.get(name),
      keyOf: (name) => shownNames.get(name) ?? name,
    })
  } catch (error) {
    throw error instanceof TlsConfigError ? new UsageError(error.message) : error
  }
}
