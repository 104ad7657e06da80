// TLS towards etcd, from the properties milena.etcd.ssl.*. Loaded only for https endpoints.

import { every } from '../../host/scheduling/every.ts'
import type { TlsClientOptions } from '../../host/tls.ts'
import { OutageLog } from '../metadata/outage-log.ts'
import { loadClientOptions } from '../security/tls/load-options.ts'
import { TlsConfigError, underPrefix } from '../security/tls/settings.ts'
import type { NodeContext } from './home.ts'

/** How often the stores are read again, so that new connections use a renewed certificate. */
const RELOAD_MS = 60_000

/** Rejects with TlsConfigError. */
export async function openEtcdTls({ properties, hostOf, shutdownHooks }: NodeContext): Promise<() => TlsClientOptions> {
  const host = hostOf('network')
  const load = () => loadClientOptions(host, underPrefix(properties, 'milena.etcd.'))
  const outage = new OutageLog(host, {
    failing: 'the TLS stores for etcd cannot be read; the previous ones stay in use',
    recovered: 'the TLS stores for etcd are read again',
  })
  let options = await load()
  const reload = async () => {
    try {
      options = await load()
      outage.succeeded()
    } catch (error) {
      if (!(error instanceof TlsConfigError)) throw error
      outage.failed(error.message)
    }
  }
  const timer = every(host.timers, RELOAD_MS, () => void reload())
  shutdownHooks.push(() => timer.cancel())
  return () => options
}
