// TLS towards etcd, from the properties milena.etcd.ssl.*. Loaded only for https endpoints.

import { every } from '../../../host/scheduling/every.ts'
import type { TlsClientOptions } from '../../../host/tls.ts'
import { etcdEndpoints } from '../../config/etcd.ts'
import type { NodeContext } from '../../controller/backends/backend.ts'
import type { CertificateExpiries } from './expiries.ts'
import { ListenerTls } from './listener-tls.ts'
import { RENEWAL_CHECK_MS } from './node-tls.ts'
import { underPrefix } from './settings.ts'

/** The options follow changes of the stores' files. Rejects with TlsConfigError. */
export async function openEtcdTls(
  node: Pick<NodeContext, 'config' | 'properties' | 'hostOf' | 'shutdownHooks'> & Partial<Pick<NodeContext, 'startup'>>,
  certificates: CertificateExpiries,
): Promise<() => TlsClientOptions> {
  const { config, properties, hostOf, shutdownHooks, startup } = node
  const host = hostOf('network')
  const tls = await ListenerTls.load({
    host,
    name: 'etcd',
    side: 'client',
    settings: underPrefix(properties, 'milena.etcd.'),
    rolesOf: () => ['client'],
    isBetweenNodes: false,
    hasOtherNodes: () => false,
    peers: () => etcdEndpoints(config.get('milena.etcd.endpoints')).filter(({ isTls }) => isTls),
    advertisedHost: () => undefined,
    allowsSubjectChange: true,
    allowsAlternativeNameChange: true,
  })
  certificates.set('etcd', tls.expiresAtMs)
  const timer = every(host.timers, RENEWAL_CHECK_MS, () => void tls.renew(startup?.waitingFor ? 'waiting' : 'running'))
  shutdownHooks.push(() => timer.cancel())
  return tls.clientOptions
}
