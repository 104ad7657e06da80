// From Kafka's ssl.* properties to the TLS options of the host:
//
//   await loadClientOptions(host, underPrefix(properties, 'milena.etcd.'))

import type { ConfigFileHost } from '../../../host/config-file.ts'
import type { Host } from '../../../host/host.ts'
import type { TlsClientOptions, TlsServerOptions } from '../../../host/tls.ts'
import { chooseKeys } from './choose-keys.ts'
import { readProtocols } from './protocols.ts'
import { choiceOf, refusePlugIn, TlsConfigError, type TlsSettings } from './settings.ts'
import { keysOf, readStore, trustedOf } from './stores/read-stores.ts'

type StoreHost = ConfigFileHost & Pick<Host, 'clock'>
export type TlsHost = StoreHost & Pick<Host, 'network'>

/** For the connections that an endpoint opens, and for those that it accepts. Their keys may differ. */
export interface EndpointOptions {
  readonly client: TlsClientOptions
  readonly server: TlsServerOptions
}

/** Properties that select Java code, and their values that mean Java's built-in behaviour. */
const JAVA_PLUG_INS: Readonly<Record<string, readonly string[]>> = {
  'ssl.engine.factory.class': ['org.apache.kafka.common.security.ssl.DefaultSslEngineFactory'],
  'ssl.provider': ['SunJSSE'],
  'ssl.keymanager.algorithm': ['SunX509', 'NewSunX509', 'PKIX'],
  'ssl.trustmanager.algorithm': ['PKIX', 'SunPKIX', 'SunX509', 'X509', 'X.509'],
  'security.providers': [],
}

/** Reads and decodes the stores. Throws TlsConfigError. */
export function readOptions(host: StoreHost, settings: TlsSettings, side: 'client' | 'server'): EndpointOptions {
  for (const [name, builtIn] of Object.entries(JAVA_PLUG_INS)) refusePlugIn(settings, name, builtIn)
  const keyStore = readStore(host, settings, 'keystore')
  const trustStore = readStore(host, settings, 'truststore')
  if (keyStore === null && side === 'server') {
    const [file, key] = ['ssl.keystore.location', 'ssl.keystore.key'].map(settings.keyOf)
    throw new TlsConfigError(`TLS needs a key and a certificate: set ${file}, or ${key} and its certificate chain`)
  }
  const protocols = readProtocols(settings)
  const clientAuth = choiceOf(settings, 'ssl.client.auth', ['none', 'requested', 'required'])
  if (clientAuth !== 'none' && trustStore === null && side === 'server') {
    const [auth, file, text] = ['ssl.client.auth', 'ssl.truststore.location', 'ssl.truststore.certificates'].map(
      settings.keyOf,
    )
    throw new TlsConfigError(
      `${auth}=${clientAuth} needs a trust store, or any public authority could issue a login: set ${file} or ${text}`,
    )
  }
  const verifiesHostName = choiceOf(settings, 'ssl.endpoint.identification.algorithm', ['https', '']) === 'https'
  const keys = keyStore === null ? [] : keysOf(keyStore, settings, side)
  const trusted = trustStore === null ? null : trustedOf(trustStore, settings)
  const nowMs = host.clock.now()
  return {
    client: { ...protocols, trusted, identities: chooseKeys(keys, 'client', trusted, nowMs), verifiesHostName },
    server: { ...protocols, trusted, identities: chooseKeys(keys, 'server', trusted, nowMs), clientAuth },
  }
}

/** Like `readOptions`, and checks that the host can make connections with the options. Rejects with TlsConfigError. */
export async function loadOptions(
  host: TlsHost,
  settings: TlsSettings,
  side: 'client' | 'server',
): Promise<EndpointOptions> {
  const options = readOptions(host, settings, side)
  const problem = (await host.network.checkTls(options.client)) ?? (await host.network.checkTls(options.server))
  if (problem !== null) throw new TlsConfigError(`the TLS settings cannot be used: ${problem}`)
  return options
}

/** Rejects with TlsConfigError. */
export async function loadClientOptions(host: TlsHost, settings: TlsSettings): Promise<TlsClientOptions> {
  return (await loadOptions(host, settings, 'client')).client
}
