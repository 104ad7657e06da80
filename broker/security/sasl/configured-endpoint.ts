// The endpoint of an OAuth identity provider that Kafka's sasl.* properties name.

import { Endpoint, type EndpointHost, type EndpointOptions } from '../../../client/connection/sasl/endpoint.ts'
import type { Host } from '../../../host/host.ts'
import type { OutgoingRequest } from '../../../host/http.ts'
import type { SaslSettings } from './settings.ts'

/** For each of sasl.login.connect.timeout.ms and sasl.login.read.timeout.ms, which Kafka leaves unlimited. */
const DEFAULT_TIMEOUT_MS = 5000

export type ProviderHost = EndpointHost & Pick<Host, 'clock' | 'logger' | 'network'>

/** `options` are those of a JAAS entry. */
export const hasTlsOptions = (options: ReadonlyMap<string, string>): boolean =>
  [...options.keys()].some((name) => name.startsWith('ssl.'))

/** `options` are those of the JAAS entry. @throws {ListenerError} */
export function configuredEndpoint(
  host: ProviderHost,
  settings: SaslSettings,
  key: 'sasl.oauthbearer.jwks.endpoint.url' | 'sasl.oauthbearer.token.endpoint.url',
  options: ReadonlyMap<string, string> = new Map(),
): Endpoint {
  const text = settings.get(key)
  if (!text) throw settings.error(`OAUTHBEARER needs ${settings.fullKeyOf(key)}; unsecured tokens are not supported`)
  const url = URL.parse(text)
  const isLocalFile = url?.protocol === 'file:' && url.host === '' && !/%(2f|5c|(?![0-9a-f]{2}))/i.test(url.pathname)
  if (url === null || !(isLocalFile || /^https?:$/.test(url.protocol)) || url.username + url.password !== '') {
    throw settings.error(`${settings.keyOf(key)} must be an https, http or file:/// URL, without a user or password`)
  }
  const timeoutMs =
    Math.max(0, settings.get('sasl.login.connect.timeout.ms') || DEFAULT_TIMEOUT_MS) +
    Math.max(0, settings.get('sasl.login.read.timeout.ms') || DEFAULT_TIMEOUT_MS)
  let sender: EndpointOptions['sendWithTls']
  const sendWithTls = async (request: OutgoingRequest) => {
    const { senderWithTls } = await import('./endpoint-tls.ts')
    sender ??= senderWithTls(host, options)
    return sender(request)
  }
  return new Endpoint(host, url, { timeoutMs, ...(hasTlsOptions(options) && { sendWithTls }) })
}
