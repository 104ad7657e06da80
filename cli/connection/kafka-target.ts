// From settings to the addresses and the security of Kafka connections. TLS and SASL are loaded only if they are used.

import type { SaslClient } from '../../broker/peers/sasl-login.ts'
import type { Host } from '../../host/host.ts'
import type { Address } from '../../host/network.ts'
import type { TlsClientOptions } from '../../host/tls.ts'
import { UsageError } from '../arguments.ts'
import { checkSetting, DEFAULT_BOOTSTRAP, parseBootstrap, type Settings } from './settings.ts'

export interface KafkaTarget {
  readonly bootstrap: readonly Address[]
  readonly security: { readonly tls: TlsClientOptions | undefined; readonly sasl: SaslClient | undefined }
}

const PROTOCOLS = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']

/** Settings override the properties of the file `command-config`. Throws UsageError. */
export async function kafkaTarget(host: Host, settings: Settings): Promise<KafkaTarget> {
  const file = settings['command-config']
  const properties = file === undefined ? new Map<string, string>() : await readClientProperties(file)
  const protocol = properties.get('security.protocol')?.toUpperCase() ?? 'PLAINTEXT'
  if (!PROTOCOLS.includes(protocol)) {
    throw new UsageError(`${file}: security.protocol must be one of ${PROTOCOLS.join(', ')}`)
  }
  const servers = settings.bootstrap ?? properties.get('bootstrap.servers') ?? defaultBootstrap(settings)
  const bootstrap = parseBootstrap(checkSetting('bootstrap', servers, `${file}: bootstrap.servers`))!
  const impliesTls = protocol.endsWith('SSL') || (settings.ca ?? settings.cert ?? settings.key) !== undefined
  const usesTls = settings.tls === undefined ? impliesTls : settings.tls === 'true'
  const usesSasl = settings.mechanism !== undefined || protocol.startsWith('SASL')
  const tls = usesTls ? await (await import('./tls.ts')).tlsOptions(host, settings, properties) : undefined
  const sasl = usesSasl ? (await import('./sasl.ts')).saslClient(host, settings, properties) : undefined
  return { bootstrap, security: { tls, sasl } }
}

/** Throws UsageError if only the REST API of another machine is given: the local broker is not its cluster. */
function defaultBootstrap({ service }: Settings): string {
  if (service === undefined || /^(127\.[\d.]+|localhost|\[::1\])$/.test(new URL(service).hostname))
    return DEFAULT_BOOTSTRAP
  throw new UsageError(`this command uses the Kafka protocol; give a broker of ${service} with --bootstrap HOST:PORT`)
}

async function readClientProperties(path: string): Promise<Map<string, string>> {
  const { decodeProperties, readSmallFile } = await import('../text-file.ts')
  // Kafka's tools read the file as ISO-8859-1.
  const entries = decodeProperties(path, readSmallFile(path), 'latin1')
  return new Map(entries.map(({ key, value }) => [key, value.trim()]))
}
