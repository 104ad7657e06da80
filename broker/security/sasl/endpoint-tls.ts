// HTTPS to an identity provider with the ssl.* options of a JAAS entry, as for a private authority or a client
// certificate. Changed stores are used from the first request that succeeds with them. Source: JaasOptionsUtils.

import type { Host } from '../../../host/host.ts'
import type { HttpReply, OutgoingRequest } from '../../../host/http.ts'
import { NetworkError } from '../../../host/network.ts'
import { HANDSHAKE_FAILED, type TlsClientOptions } from '../../../host/tls.ts'
import { loadClientOptions, type TlsHost } from '../tls/load-options.ts'
import { TlsConfigError, underPrefix } from '../tls/settings.ts'

/** Strangers can cause requests for the key set, and decoding a store may block the broker for a moment. */
const RELOAD_INTERVAL_MS = 60_000

/** The result rejects with NetworkError. */
export function senderWithTls(
  host: TlsHost & Pick<Host, 'http' | 'logger'>,
  options: ReadonlyMap<string, string>,
): (request: OutgoingRequest) => Promise<HttpReply> {
  const settings = underPrefix((key) => options.get(key), '')
  let proven: TlsClientOptions | null = null
  let reloadAtMs = 0
  return async (request) => {
    if (proven !== null && host.clock.monotonic() < reloadAtMs) return host.http.send({ ...request, tls: proven })
    reloadAtMs = host.clock.monotonic() + RELOAD_INTERVAL_MS
    try {
      const tls = await loadClientOptions(host, settings)
      const reply = await host.http.send({ ...request, tls })
      proven = tls
      return reply
    } catch (error) {
      if (!(error instanceof TlsConfigError || error instanceof NetworkError)) throw error
      if (proven === null) {
        throw error instanceof NetworkError ? error : new NetworkError(HANDSHAKE_FAILED, `JAAS option ${error.message}`)
      }
      const reply = await host.http.send({ ...request, tls: proven })
      host.logger.error('the TLS renewal failed; the previous settings stay', { peer: 'OAuth', reason: error.message })
      return reply
    }
  }
}
