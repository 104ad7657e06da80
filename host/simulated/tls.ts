// The outcome of a TLS handshake between simulated machines. Nothing is encrypted, but who may connect is decided as on
// a real network: by the protocol on both sides, the versions, the certificate chains and the host name. Validity
// periods and cipher suites are not checked.

import { X509Certificate } from 'node:crypto'
import { endsInAnchor } from '../certificate-chain.ts'
import { namesHost } from '../server-names.ts'
import type { TlsClientOptions, TlsOptions, TlsServerOptions } from '../tls.ts'

export type Handshake =
  | { readonly failure: string }
  | { readonly failure: null; readonly clientCertificate: Uint8Array | null; readonly serverCertificate: Uint8Array }

const parsed = new WeakMap<readonly string[], X509Certificate[]>()
/** By the peer's options and then by one's own: a simulation opens thousands of connections with the same pair. */
const verdicts = new WeakMap<TlsOptions, WeakMap<TlsOptions, boolean>>()

function parse(certificates: readonly string[]): X509Certificate[] {
  const result = parsed.get(certificates) ?? certificates.map((pem) => new X509Certificate(pem))
  parsed.set(certificates, result)
  return result
}

const chainOf = ({ identities }: TlsOptions) => parse(identities[0]?.chain ?? [])

function isTrusted(peer: TlsOptions, own: TlsOptions): boolean {
  const known = verdicts.get(peer) ?? new WeakMap<TlsOptions, boolean>()
  verdicts.set(peer, known)
  const verdict = known.get(own) ?? endsInAnchor(chainOf(peer), parse(own.trusted ?? []))
  known.set(own, verdict)
  return verdict
}

export function handshake(host: string, client: TlsClientOptions, server: TlsServerOptions | undefined): Handshake {
  if (server === undefined) return { failure: 'the peer closed the connection; does its listener use TLS?' }
  if (client.minVersion > server.maxVersion || server.minVersion > client.maxVersion) {
    return { failure: 'unsupported protocol' }
  }
  const [certificate] = chainOf(server)
  if (certificate === undefined || !isTrusted(server, client))
    return { failure: "the server's certificate is not valid" }
  if (client.verifiesHostName && !namesHost(certificate, host)) {
    return { failure: `the server's certificate does not name ${host}` }
  }
  const own = server.clientAuth === 'none' ? undefined : chainOf(client)[0]
  if (own === undefined && server.clientAuth === 'required') return { failure: 'peer did not return a certificate' }
  if (own !== undefined && !isTrusted(client, server)) return { failure: "the client's certificate is not valid" }
  return { failure: null, clientCertificate: own?.raw ?? null, serverCertificate: certificate.raw }
}
