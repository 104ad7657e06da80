// From settings to the addresses and the security of Kafka connections. TLS and SASL are loaded only if they are used.

import { parseBootstrap } from '../../client/connection/bootstrap.ts'
import type { SaslClient } from '../../client/connection/sasl-login.ts'
import type { Host } from '../../host/host.ts'
import type { Address } from '../../host/network.ts'
import type { TlsClientOptions } from '../../host/tls.ts'
import { UsageError } from '../arguments.ts'
import { DEFAULT_BOOTSTRAP } from '../option-table.ts'
import { ClientFile, rethrowAsUsage, type Surroundings } from './client-file.ts'
import { checkSetting, type Settings, serviceUrls } from './settings.ts'

export interface KafkaTarget {
  readonly bootstrap: readonly Address[]
  readonly security: { readonly tls: TlsClientOptions | undefined; readonly sasl: SaslClient | undefined }
}

/** Settings override the properties of the file `command-config`. Throws UsageError. */
export async function kafkaTarget(host: Host, settings: Settings, surroundings: Surroundings): Promise<KafkaTarget> {
  return await targetOf(host, settings, new ClientFile(settings['command-config'], surroundings)).catch(rethrowAsUsage)
}

async function targetOf(host: Host, settings: Settings, file: ClientFile): Promise<KafkaTarget> {
  const protocol = protocolOf(file, settings)
  const listed =
    settings.bootstrap ??
    file
      .get('bootstrap.servers')
      ?.match(/[^\s,]+/g)
      ?.join()
  const source = `${file.path}: ${file.keyOf('bootstrap.servers')}`
  const servers = listed ?? file.get('bootstrap.servers') ?? defaultBootstrap(settings)
  const bootstrap = parseBootstrap(checkSetting('bootstrap', servers, source))!
  const impliesTls = protocol.endsWith('SSL') || (settings.ca ?? settings.cert ?? settings.key) !== undefined
  const usesTls = settings.tls === undefined ? impliesTls : settings.tls === 'true'
  const usesSasl = settings.mechanism !== undefined || protocol.startsWith('SASL')
  const tls = usesTls ? await (await import('./tls.ts')).tlsOptions(host, settings, file) : undefined
  const sasl = usesSasl ? await (await import('./sasl.ts')).saslClient(host, bootstrap, settings, file) : undefined
  return { bootstrap, security: { tls, sasl } }
}

/** Warns if the file was evidently meant to secure the connection, and does not. */
function protocolOf(file: ClientFile, { tls, ca, cert, mechanism }: Settings): string {
  if (file.path !== undefined && file.keys.length === 0) file.warn('the file sets no properties')
  const unused = file.unusedSecurity()
  if (unused !== undefined && (tls ?? ca ?? cert ?? mechanism) === undefined) {
    file.warn(`${unused}; connecting without TLS and SASL`)
  }
  return file.protocol() ?? 'PLAINTEXT'
}

/** Throws UsageError if only the REST API of another machine is given: the local broker is not its cluster. */
function defaultBootstrap({ service }: Settings): string {
  const isLocal = (url: string) => /^(127\.[\d.]+|localhost|\[::1\])$/.test(new URL(url).hostname)
  if (service === undefined || serviceUrls(service).every(isLocal)) return DEFAULT_BOOTSTRAP
  throw new UsageError(`this command uses the Kafka protocol; give a broker of ${service} with --bootstrap HOST:PORT`)
}
