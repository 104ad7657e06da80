// How a WireClient secures its connections.

import type { TlsClientOptions } from '../../host/tls.ts'
import type { ClientHost } from '../kafka-client.ts'
import type { PeerSecurity } from './peer-security.ts'
import type { SaslClient } from './sasl-login.ts'

export type SaslLogin =
  | {
      readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512'
      readonly user: string
      readonly password: string
      /** The user is the id of a delegation token, and the password its HMAC in base64. */
      readonly isToken?: boolean
    }
  | {
      readonly mechanism: 'OAUTHBEARER'
      readonly token: string
      /** Each has the form `name=value`. */
      readonly extensions?: readonly string[]
    }

export interface WireSecurity {
  /** Absent: no TLS. The defaults are the authorities that Node.js trusts, a verified host name and TLS 1.2 or 1.3. */
  readonly tls?: Partial<TlsClientOptions> | undefined
  /** In place of `tls.trusted`, for authorities that change while the client lives. In PEM. */
  readonly currentTrust?: (() => string) | undefined
  /** Absent: no SASL. A SaslClient is for the other ways to log in, such as a token endpoint. */
  readonly sasl?: SaslLogin | SaslClient | undefined
}

export const withTlsDefaults = (tls: Partial<TlsClientOptions>): TlsClientOptions => ({
  identities: tls.identities ?? [],
  trusted: tls.trusted ?? null,
  minVersion: tls.minVersion ?? 'TLSv1.2',
  maxVersion: tls.maxVersion ?? 'TLSv1.3',
  ciphers: tls.ciphers ?? null,
  verifiesHostName: tls.verifiesHostName ?? true,
})

export function peerSecurity(host: ClientHost, { tls, currentTrust, sasl }: WireSecurity): PeerSecurity {
  let options = withTlsDefaults(tls ?? {})
  const currentOptions = () => {
    const trusted = currentTrust?.()
    if (trusted !== undefined && trusted !== options.trusted?.[0]) options = { ...options, trusted: [trusted] }
    return options
  }
  return {
    tls: tls && currentOptions,
    sasl: sasl === undefined || 'begin' in sasl ? sasl : lazySaslClient(host, sasl),
  }
}

/** The mechanisms load at the first login, so that a client without SASL starts sooner. */
export function lazySaslClient(host: ClientHost, login: SaslLogin): SaslClient {
  let client: Promise<SaslClient> | undefined
  return {
    mechanism: login.mechanism,
    async *begin() {
      client ??= saslClient(host, login)
      yield* (await client).begin()
    },
  }
}

async function saslClient(host: ClientHost, login: SaslLogin): Promise<SaslClient> {
  const { oauthBearerClient, plainClient, scramClient } = await import('./sasl/client.ts')
  const { SCRAM_HASHES } = await import('./sasl/scram-keys.ts')
  if (login.mechanism === 'OAUTHBEARER') return oauthBearerClient(async () => login.token, login.extensions)
  const hash = SCRAM_HASHES.find(({ name }) => name === login.mechanism)
  return hash === undefined ? plainClient(login) : scramClient(host, hash, login)
}
