// TLS towards the separate etcd that a cluster leaves, from the properties milena.etcd.ssl.* of a node's old file.

import type { Host } from '../../../host/host.ts'
import type { TlsClientOptions } from '../../../host/tls.ts'
import type { Properties } from '../../config/properties.ts'
import { ListenerTls } from './listener-tls.ts'
import { underPrefix } from './settings.ts'

/** Rejects with TlsConfigError. */
export async function openEtcdTls(host: Host, properties: Properties): Promise<() => TlsClientOptions> {
  const tls = await ListenerTls.load({
    host,
    name: 'etcd',
    side: 'client',
    settings: underPrefix(properties, 'milena.etcd.'),
    rolesOf: () => ['client'],
    isBetweenNodes: false,
    hasOtherNodes: () => false,
    peers: () => [],
    advertisedHost: () => undefined,
    allowsSubjectChange: true,
    allowsAlternativeNameChange: true,
  })
  return tls.clientOptions
}
