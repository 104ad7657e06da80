// From Kafka's ssl.* properties to the TLS options of the host:
//
//   await loadClientOptions(host, underPrefix(properties, 'milena.etcd.'))

import type { ConfigFileHost } from '../../../host/config-file.ts'
import type { Host } from '../../../host/host.ts'
import type { TlsClientOptions, TlsOptions, TlsServerOptions } from '../../../host/tls.ts'
import { readProtocols } from './protocols.ts'
import { choiceOf, refusePlugIn, TlsConfigError, type TlsSettings } from './settings.ts'
import { identitiesOf, readStore, trustedOf } from './stores/read-stores.ts'

export type TlsHost = ConfigFileHost & Pick<Host, 'network'>

/** Serves both sides of a connection. */
export type EndpointOptions = TlsClientOptions & TlsServerOptions

/** Properties that select Java code, and their values that mean Java's built-in behaviour. */
const JAVA_PLUG_INS: Readonly<Record<string, readonly string[]>> = {
  'ssl.engine.factory.class': ['org.apache.kafka.common.security.ssl.DefaultSslEngineFactory'],
  'ssl.provider': ['SunJSSE'],
  'ssl.keymanager.algorithm': ['SunX509', 'NewSunX509', 'PKIX'],
  'ssl.trustmanager.algorithm': ['PKIX', 'SunPKIX', 'SunX509', 'X509', 'X.509'],
  'security.providers': [],
}

/** Reads and decodes the stores. Throws TlsConfigError. */
export function readOptions(host: ConfigFileHost, settings: TlsSettings, side: 'client' | 'server'): EndpointOptions {
  for (const [name, builtIn] of Object.entries(JAVA_PLUG_INS)) refusePlugIn(settings, name, builtIn)
  const keyStore = readStore(host, settings, 'keystore')
  const trustStore = readStore(host, settings, 'truststore')
  if (keyStore === null && side === 'server') {
    const [file, key] = ['ssl.keystore.location', 'ssl.keystore.key'].map(settings.keyOf)
    throw new TlsConfigError(`TLS needs a key and a certificate: set ${file}, or ${key} and its certificate chain`)
  }
  return {
    ...readProtocols(settings),
    clientAuth: choiceOf(settings, 'ssl.client.auth', ['none', 'requested', 'required']),
    verifiesHostName: choiceOf(settings, 'ssl.endpoint.identification.algorithm', ['https', '']) === 'https',
    identities: keyStore === null ? [] : identitiesOf(keyStore, settings),
    trusted: trustStore === null ? null : trustedOf(trustStore, settings),
  }
}

/** Resolves to `options` if the host can make connections with them. Rejects with TlsConfigError. */
export async function checked<Options extends TlsOptions>(host: TlsHost, options: Options): Promise<Options> {
  const problem = await host.network.checkTls(options)
  if (problem !== null) throw new TlsConfigError(`the TLS settings cannot be used: ${problem}`)
  return options
}

/** Rejects with TlsConfigError. */
export async function loadClientOptions(host: TlsHost, settings: TlsSettings): Promise<TlsClientOptions> {
  return checked(host, readOptions(host, settings, 'client'))
}

/** Rejects with TlsConfigError. */
export async function loadServerOptions(host: TlsHost, settings: TlsSettings): Promise<TlsServerOptions> {
  return checked(host, readOptions(host, settings, 'server'))
}
