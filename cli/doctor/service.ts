// Examines whether the REST API can be reached. It does not log in.

import type { TlsClientOptions } from '../../host/tls.ts'
import type { Diagnosis } from './finding.ts'
import { probe } from './probe.ts'
import { diagnoseConnection, diagnoseTls } from './transport.ts'

/** null if nothing is wrong. */
export async function diagnoseService(
  url: URL,
  own: TlsClientOptions | undefined,
  timeoutMs: number,
): Promise<Diagnosis | null> {
  const isHttps = url.protocol === 'https:'
  const address = { host: url.hostname.replace(/^\[|\]$/g, ''), port: Number(url.port || (isHttps ? 443 : 80)) }
  const found = await probe(address, own, timeoutMs)
  const { tls, protocol, connectError } = found
  const unreachable = diagnoseConnection(address, found)
  if (unreachable !== null) {
    const remedy = 'Start the broker with --service HOST:PORT, or correct the URL. Apache Kafka has no REST API.'
    return connectError === 'ECONNREFUSED' ? { ...unreachable, remedy } : unreachable
  }
  if (protocol === 'kafka' || (protocol !== 'http' && tls === null)) {
    const message = `${url.host} is ${protocol === 'kafka' ? 'a Kafka listener, and ' : ''}not an HTTP server`
    return { cause: 'wrong-protocol', message, remedy: "Use the URL that the broker's log gives at its start." }
  }
  if (isHttps === (tls === null)) {
    const scheme = isHttps ? 'http' : 'https'
    const message = `the server ${isHttps ? 'does not use' : 'uses'} TLS`
    return {
      cause: isHttps ? 'tls-not-used' : 'tls-required',
      message,
      remedy: `Use --service ${scheme}://${url.host}.`,
    }
  }
  return tls === null ? null : diagnoseTls(address, tls, protocol !== 'http', own)
}
