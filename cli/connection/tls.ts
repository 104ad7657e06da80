// The TLS options of a client command: the ssl.* properties of a Kafka client, overridden by the settings' PEM files.

import { clientTls, type PemFiles } from '../../broker/security/client-login/tls.ts'
import type { Host } from '../../host/host.ts'
import type { TlsClientOptions } from '../../host/tls.ts'
import { UsageError } from '../arguments.ts'
import { readPemFile } from '../text-file.ts'
import { type ClientFile, rethrowAsUsage } from './client-file.ts'
import type { Settings } from './settings.ts'

/** Throws UsageError. */
export async function tlsOptions(host: Host, { ca, cert, key }: Settings, file: ClientFile): Promise<TlsClientOptions> {
  if (key !== undefined && cert === undefined) throw new UsageError('the setting key needs the setting cert too')
  const pemFiles: PemFiles = new Map()
  const setFromFile = (property: string, path: string, content: 'certificate' | 'private key') =>
    pemFiles.set(property, { path, text: readPemFile(path, content) })
  if (ca !== undefined) setFromFile('ssl.truststore.certificates', ca, 'certificate')
  if (cert !== undefined) setFromFile('ssl.keystore.certificate.chain', cert, 'certificate')
  if (key !== undefined && key !== cert) setFromFile('ssl.keystore.key', key, 'private key')
  else if (cert !== undefined && !pemFiles.get('ssl.keystore.certificate.chain')?.text.includes('PRIVATE KEY-----')) {
    throw new UsageError(`${cert} has no private key; name the key's file in the setting key`)
  }
  return await clientTls(host, file, pemFiles).catch(rethrowAsUsage)
}
